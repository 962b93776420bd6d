//! Regression tests with values from real-world bug reports. The comment above each case quotes the
//! error of the Kubernetes 1.34.3 component.

use serde_json::{Value, json};

use super::*;
use crate::testing;
use crate::{cluster_spec, subnets};

/// Builds a spec from `yaml`, with a default version and endpoint.
fn spec(yaml: &str) -> ClusterSpec {
    let mut tree: Value = serde_saphyr::from_str(&format!("{{ {yaml} }}")).unwrap();
    tree["name"] = "prod".into();
    for (field, default_value) in [("version", "v1.34.3"), ("endpoint", "k8s.prod:6443")] {
        if tree["kubernetes"][field].is_null() {
            tree["kubernetes"][field] = default_value.into();
        }
    }
    let spec = ClusterSpec::from_json(&tree.to_string()).unwrap();
    assert_eq!(cluster_spec::faults(&spec), [], "each value is valid on its own: {yaml}");
    spec
}

fn networks(pods: &str, services: &str) -> String {
    format!("kubernetes: {{ podSubnet: '{pods}', serviceSubnet: '{services}' }}")
}

fn flags(program: &str, flags: &str) -> String {
    format!("kubeadm: {{ cluster: {{ {program}: {{ extraArgs: {{ {flags} }} }} }} }}")
}

fn manager(pods: &str, services: &str, own: &str) -> String {
    format!("{}, {}", networks(pods, services), flags("controllerManager", own))
}

fn kubelet(fields: &str) -> String {
    format!("kubeadm: {{ kubelet: {{ {fields} }} }}")
}

fn control_planes(nodes: &str) -> String {
    format!("pools: [{{ name: c, role: control-plane, nodes: [{nodes}] }}]")
}

/// Asserts that each spec is rejected in a field whose path has the given suffix.
fn assert_refused(cases: &[(String, &str)]) {
    for (yaml, field) in cases {
        let refused = refusals(&spec(yaml), None);
        assert!(refused.iter().any(|fault| fault.field.ends_with(field)), "{yaml}: {refused:#?}");
    }
}

const V4: &str = "10.244.0.0/16";
const BOTH: &str = "10.244.0.0/16,fd00::/56";

#[test]
fn invalid_controller_manager_flags_are_rejected() {
    assert_refused(&[
        // usage of --node-cidr-mask-size is not allowed with dual-stack clusters
        (manager(BOTH, "", "node-cidr-mask-size: 24"), "mask-size"),
        // usage of --node-cidr-mask-size-ipv4 … is not allowed if --node-cidr-mask-size is set
        (manager(V4, "", "node-cidr-mask-size: 24, node-cidr-mask-size-ipv4: 24"), "mask-size"),
        // usage of --node-cidr-mask-size-ipv6 is not allowed for a single-stack IPv4 cluster
        (manager(V4, "", "node-cidr-mask-size-ipv6: 64"), "ipv6"),
        (manager("fd00::/56", "fd01::/112", "node-cidr-mask-size-ipv4: 24"), "ipv4"),
        // mask size of cluster CIDR must be less than or equal to --node-cidr-mask-size
        (manager(V4, "", "node-cidr-mask-size: 12"), "mask-size"),
        // New CIDR set failed; the node CIDR size is too big
        (manager("fd00::/56", "fd01::/112", "node-cidr-mask-size: 80"), "mask-size"),
        // invalid CIDR[0]: <nil>
        (manager("", "", "allocate-node-cidrs: true"), "allocate-node-cidrs"),
        // panic: leaseDuration must be greater than renewDeadline
        (flags("controllerManager", "leader-elect-renew-deadline: 30s"), "extraArgs"),
        // cloud provider "aws" was specified, but built-in cloud providers are disabled
        (flags("controllerManager", "cloud-provider: aws"), "cloud-provider"),
        // unknown flag: --pod-eviction-timeout
        (flags("controllerManager", "pod-eviction-timeout: 1m"), "pod-eviction-timeout"),
    ]);
}

#[test]
fn invalid_api_server_and_etcd_flags_are_rejected() {
    let api = |own| flags("apiServer", own);
    let etcd = |own| format!("kubeadm: {{ cluster: {{ etcd: {{ local: {{ extraArgs: {{ {own} }} }} }} }} }}");
    assert_refused(&[
        // service IP family "fd00::/112" must match public address family "192.0.2.11"
        (networks("", "fd00::/112") + ", " + &control_planes("{ name: a, address: 192.0.2.11 }"), "address"),
        // oidc-issuer-url and oidc-client-id must be specified together
        (api("oidc-issuer-url: 'https://a'"), "oidc-client-id"),
        // URL scheme must be https
        (api("oidc-issuer-url: 'http://a', oidc-client-id: a"), "oidc-issuer-url"),
        // authentication-config file and oidc-* flags are mutually exclusive
        (api("oidc-client-id: a, authentication-config: /etc/kubernetes/pki/a"), "authentication-config"),
        // --authorization-config can not be specified when --authorization-mode or … are defined
        (api("authorization-config: /etc/kubernetes/pki/a, authorization-mode: Node"), "authorization-config"),
        // authorization-mode Webhook's authorization config file not passed
        (api("authorization-mode: 'Node,Webhook'"), "authorization-mode"),
        // [NodeRestriction] in enable-admission-plugins and disable-admission-plugins overlapped
        (api("disable-admission-plugins: NodeRestriction"), "disable-admission-plugins"),
        // enable-admission-plugins plugin "PodSecurityPolicy" is unknown
        (api("enable-admission-plugins: 'NodeRestriction,PodSecurityPolicy'"), "enable-admission-plugins"),
        // loading audit policy file: … no such file or directory
        (api("audit-policy-file: /etc/kubernetes/audit.yaml"), "audit-policy-file"),
        // end port cannot be less than start port
        (api("service-node-port-range: 32767-30000"), "service-node-port-range"),
        // unknown flag: --cloud-provider
        (api("cloud-provider: external"), "cloud-provider"),
        // --election-timeout[1000ms] should be at least as 5 times as --heartbeat-interval[500ms]
        (etcd("heartbeat-interval: 500"), "extraArgs"),
        // --election-timeout[60000ms] is too long
        (etcd("election-timeout: 60000"), "extraArgs"),
        // metadata.labels: Invalid value: "…": must be no more than 63 characters
        (control_planes(&format!("{{ name: {}.bcd }}", "a".repeat(60))), "name"),
    ]);
}

#[test]
fn invalid_kubelet_settings_are_rejected() {
    let flag = |own| format!("kubeadm: {{ join: {{ nodeRegistration: {{ kubeletExtraArgs: {{ {own} }} }} }} }}");
    assert_refused(&[
        // imageGCLowThresholdPercent 80 must be less than imageGCHighThresholdPercent 80
        (kubelet("imageGCHighThresholdPercent: 80"), "Percent"),
        // imageMaximumGCAge 1m0s must be greater than imageMinimumGCAge 2m0s
        (kubelet("imageMaximumGCAge: 1m"), "Age"),
        // shutdownGracePeriodCriticalPods {1m0s} must be <= shutdownGracePeriod {30s}
        (kubelet("shutdownGracePeriod: 30s, shutdownGracePeriodCriticalPods: 60s"), "Pods"),
        // systemReservedCgroup must be specified when "system-reserved" … included in …
        (kubelet("enforceNodeAllocatable: [pods, system-reserved]"), "Allocatable"),
        // maxParallelImagePulls cannot be larger than 1 unless SerializeImagePulls is set to false
        (kubelet("maxParallelImagePulls: 5, serializeImagePulls: true"), "Pulls"),
        // can't use reservedSystemCPUs with systemReservedCgroup or kubeReservedCgroup
        (kubelet("reservedSystemCPUs: '0', systemReservedCgroup: /a"), "CPUs"),
        // containerLogMaxFiles must be greater than 1
        (kubelet("containerLogMaxFiles: 1"), "Files"),
        // cgroupsPerQOS must be set to true when "pods" contained in enforceNodeAllocatable
        (kubelet("cgroupsPerQOS: false"), "QOS"),
        // systemCgroups was specified and cgroupRoot was not specified
        (kubelet("systemCgroups: /a"), "Cgroups"),
        // memorySwap.swapBehavior "UnlimitedSwap" must be one of: "", "LimitedSwap" or "NoSwap"
        (kubelet("memorySwap: { swapBehavior: UnlimitedSwap }"), "swapBehavior"),
        // grace period must be specified for the soft eviction threshold memory.available
        (kubelet("evictionSoft: { memory.available: 1Gi }"), "evictionSoft"),
        // [cpumanager] unable to determine reserved CPU resources for static policy
        (kubelet("cpuManagerPolicy: static"), "Policy"),
        // the total amount "0" of type "memory" is not equal to the value "100Mi" determined by …
        (kubelet("memoryManagerPolicy: Static"), "Policy"),
        // quantities must match the regular expression …
        (kubelet("kubeReserved: { memory: 1GB }"), "kubeReserved"),
        // unknown 'kubernetes.io' or 'k8s.io' labels specified with --node-labels
        (flag("node-labels: node-role.kubernetes.io/worker="), "node-labels"),
        // unknown flag: --container-runtime
        (flag("container-runtime: remote"), "container-runtime"),
    ]);
}

/// All components start with these values, but Pods then have no network or a join fails late.
#[test]
fn settings_that_break_networking_or_joins_are_rejected() {
    assert_refused(&[
        (networks("10.0.0.0/8", ""), "podSubnet"),
        (networks("10.96.0.0/16", ""), "podSubnet"),
        (networks("fd00::/56", ""), "podSubnet"),
        ("kubernetes: { endpoint: '192.168.1.10:6443', podSubnet: 192.168.0.0/16 }".into(), "endpoint"),
        (control_planes("{ name: a, address: 10.100.0.11 }"), "address"),
        (control_planes("{ name: a, address: 127.0.1.1 }"), "address"),
        (control_planes("{ name: a, providerID: 'm://1' }, { name: b, providerID: 'm://1' }"), "providerID"),
        ("pools: [{ name: w, role: worker, labels: { kubernetes.io/hostname: w1 } }]".into(), "labels"),
        (flags("apiServer", "secure-port: 8443"), "secure-port"),
        (flags("apiServer", "service-cluster-ip-range: 10.32.0.0/24"), "ip-range"),
    ]);
}

#[test]
fn questionable_settings_that_may_be_intentional_cause_a_warning_instead_of_an_error() {
    let two = control_planes("{ name: a, address: 192.0.2.11 }, { name: b }");
    for (yaml, expected) in [
        (networks("fd00::/56,10.244.0.0/16", "10.96.0.0/12,fd01::/112"), "same order"),
        (networks(V4, "10.96.0.0/12,fd01::/112"), "has no IPv6 subnet"),
        (networks(V4, "10.32.0.0/16") + ", " + &kubelet("clusterDNS: [10.96.0.10]"), "DNS is 10.32.0.10"),
        (networks("", "fd01::/112") + ", " + &kubelet("clusterDNS: [10.96.0.10]"), "DNS is fd01::a"),
        (networks(V4, "") + ", " + &kubelet("maxPods: 500"), "addresses for 253"),
        (manager(V4, "", "node-cidr-mask-size: 26"), "allows 110 Pods"),
        (manager(V4, "", "cluster-cidr: 10.245.0.0/16"), "is not the Pod subnet"),
        (kubelet("clusterDomain: site.example"), "DNS serves cluster.local"),
        (format!("kubernetes: {{ endpoint: '192.0.2.11:6443' }}, {two}"), "points only to a:"),
        ("kubernetes: { endpoint: 'localhost:6443' }".into(), "is a node-local address"),
        ("kubernetes: { version: v1.34.3+fips.1 }".into(), "imageRepository"),
        (format!("{two}, {}", kubelet("tlsCertFile: /etc/ssl/a.pem")), "one node's name"),
    ] {
        let spec = spec(&yaml);
        assert_eq!(refusals(&spec, None), [], "{yaml}");
        assert!(format_faults(&warnings(&spec)).concat().contains(expected), "{yaml}: {:#?}", warnings(&spec));
    }
}

#[test]
fn consistent_settings_produce_no_warnings() {
    let audit = "extraArgs: { audit-policy-file: /etc/a/p.yaml }, extraVolumes: [{ name: a, mountPath: /etc/a }]";
    for yaml in [
        networks(BOTH, "10.96.0.0/12,fd01::/112"),
        networks(BOTH, ""),
        manager("10.0.0.0/12", "", "node-cidr-mask-size: 22"),
        manager("10.244.0.0/24", "", "allocate-node-cidrs: false, node-cidr-mask-size-ipv6: 64"),
        format!("kubeadm: {{ cluster: {{ apiServer: {{ {audit} }} }} }}"),
        kubelet("clusterDNS: [169.254.20.10], cpuManagerPolicy: static, kubeReserved: { cpu: 500m }"),
        "kubeadm: { cluster: { dns: { disabled: true } }, kubelet: { clusterDNS: [10.96.0.3] } }".to_owned(),
        flags("apiServer", "cloud-provider: external") + ", kubernetes: { version: v1.32.0 }",
    ] {
        assert_eq!(warnings(&spec(&yaml)), [], "{yaml}");
    }
    let defaults = crate::kubeadm_file::read(&testing::text("config/init-defaults-kubelet.yaml")).unwrap();
    assert_eq!(warnings(&defaults.spec), [], "what kubeadm prints as its defaults");
}

#[test]
fn address_of_a_single_node_is_rejected_in_settings_shared_by_all_nodes() {
    let locations = [
        ("cluster.apiServer.extraArgs.advertise-address", "HOST"),
        ("cluster.apiServer.extraArgs.bind-address", "HOST"),
        ("cluster.controllerManager.extraArgs.bind-address", "HOST"),
        ("cluster.scheduler.extraArgs.bind-address", "HOST"),
        ("cluster.etcd.local.extraArgs.listen-client-urls", "https://127.0.0.1:2379,https://PAIR"),
        ("cluster.etcd.local.extraArgs.listen-metrics-urls", "http://PAIR"),
        ("join.nodeRegistration.kubeletExtraArgs.address", "HOST"),
        ("kubelet.address", "HOST"),
        ("proxy.bindAddress", "HOST"),
        ("proxy.metricsBindAddress", "PAIR"),
    ];
    let own = ["192.0.2.11", "2001:db8::11", "cp1.site.example"].map(|host| (host, true));
    let shared = ["0.0.0.0", "::", "127.0.0.1", "::1", "localhost", "$(HOST_IP)"].map(|host| (host, false));
    for (path, form) in locations {
        for (host, is_refused) in own.into_iter().chain(shared) {
            let pair = if host.contains(':') { format!("[{host}]:2379") } else { format!("{host}:2379") };
            let value = json!(form.replace("HOST", host).replace("PAIR", &pair));
            let tree = path.rsplit('.').fold(value, |inner, name| json!({ name: inner }));
            let refused = format_faults(&refusals(&spec(&format!("kubeadm: {tree}")), None)).concat();
            let expected = format!("spec.kubeadm.{path}: it differs from node to node");
            assert!(
                refused.starts_with(&expected) == is_refused && refused.is_empty() != is_refused,
                "{tree}: {refused}"
            );
        }
    }
}

#[test]
fn spec_change_for_a_running_cluster_is_rejected_only_if_it_adds_errors() {
    let old = networks("10.0.0.0/8", "") + ", " + &flags("apiServer", "bind-address: 192.0.2.11");
    let running = spec(&old);
    assert_eq!(refusals(&running, None).len(), 2);
    let more = spec(&format!("{old}, {}", control_planes("{ name: a, address: 10.0.0.5 }")));
    assert_eq!((refusals(&more, Some(&running)), warnings(&more).len()), (vec![], 3));
    let worse = spec(&old.replace("bind-address", "advertise-address"));
    assert_eq!(refusals(&worse, Some(&running)).len(), 1);
}

#[test]
fn ip_family_mismatch_error_names_the_control_plane_address_and_the_service_subnet() {
    let yaml = networks("", "fd00::/112") + ", " + &control_planes("{ name: a, address: 192.0.2.11 }");
    let expected = format!("{:?}", refusals(&spec(&yaml), None));
    assert!(expected.contains("a has 192.0.2.11") && expected.contains("service subnet, fd00::/112"), "{expected}");
}

#[test]
fn maximum_node_count_is_derived_from_the_node_cidr_flags() {
    let expected = |own| subnets::node_cidr_shortage(&spec(&manager(V4, "", own)), 100).unwrap_or_default();
    assert!(expected("node-cidr-mask-size: 22").contains("for 64 nodes"));
    assert!(expected("node-cidr-mask-size-ipv4: 22").contains("for 64 nodes"));
    assert!(expected("cluster-cidr: 10.244.0.0/20").contains("for 16 nodes"));
    assert_eq!(expected("node-cidr-mask-size: 22, allocate-node-cidrs: false"), "");
}

#[test]
fn unexpanded_template_placeholder_in_a_flag_causes_a_warning() {
    for (value, is_left) in [("${ISSUER}", true), ("{{ issuer }}", true), ("<your-name>", true), ("$(NAME)", false)] {
        let found = warnings(&spec(&flags("apiServer", &format!("service-account-issuer: '{value}'"))));
        assert_eq!(found.iter().any(|fault| fault.problem.contains("placeholder")), is_left, "{value}");
    }
}

#[test]
fn malformed_flag_values_are_rejected() {
    assert_refused(&[
        (flags("apiServer", "audit-log-maxage: 30d"), "maxage"),
        (flags("apiServer", "event-ttl: 7d"), "event-ttl"),
        (flags("apiServer", "tls-min-version: '1.2'"), "tls-min-version"),
        (flags("apiServer", "feature-gates: One"), "feature-gates"),
        (flags("apiServer", "profiling=false: ''"), "profiling=false"),
        (flags("controllerManager", "cluster-signing-duration: 10y"), "duration"),
        ("kubeadm: { cluster: { etcd: { local: { extraArgs: { quota-backend-bytes: 8GB } } } } }".into(), "bytes"),
        (kubelet("cgroupDriver: Systemd"), "cgroupDriver"),
        (kubelet("evictionHard: { memory.available: 500MB }"), "evictionHard"),
        (kubelet("evictionHard: { memory.free: 500Mi }"), "evictionHard"),
        ("kubeadm: { proxy: { mode: IPVS } }".into(), "mode"),
    ]);
    let right = "audit-log-maxage: '30', event-ttl: 1h30m, feature-gates: 'A=true,B=false', audit-log-path: '-'";
    assert_eq!(warnings(&spec(&flags("apiServer", right))), []);
}

#[test]
fn settings_that_are_valid_but_likely_to_break_a_running_cluster_cause_a_warning() {
    for (yaml, value) in [
        (flags("apiServer", "authorization-mode: RBAC"), "RBAC"),
        (flags("apiServer", "bind-address: 127.0.0.1"), "127.0.0.1"),
        (flags("apiServer", "service-node-port-range: 80-32767"), "80-32767"),
        (flags("apiServer", "audit-log-path: /var/log/audit.log"), "/var/log/audit.log"),
        (flags("apiServer", "kubelet-certificate-authority: /etc/kubernetes/pki/ca.crt"), "serverTLSBootstrap"),
        (networks("172.168.0.0/16", ""), "172.168.0.0/16"),
        ("kubernetes: { endpoint: 'api.cluster.local:6443' }".into(), "cluster.local"),
        ("kubeadm: { cluster: { etcd: { external: { endpoints: ['http://192.0.2.31:2380'] } } } }".into(), ":2380"),
    ] {
        let spec = spec(&yaml);
        assert!(warnings(&spec).iter().any(|fault| fault.problem.contains(value)), "{yaml}");
        assert_eq!(refusals(&spec, None), [], "{yaml}");
    }
}

fn fields_with_findings(yaml: &str) -> Vec<String> {
    let fields = warnings(&spec(yaml)).into_iter().map(|fault| fault.field);
    fields.filter(|field| !field.starts_with("spec.kubernetes.")).collect()
}

#[test]
fn kubelet_settings_of_a_pool_are_checked_together_with_those_of_the_cluster() {
    let both = |cluster: &str, pool: &str| {
        format!("{}, pools: [{{ name: w, role: worker, kubelet: {{ {pool} }} }}]", kubelet(cluster))
    };
    assert_refused(&[
        (both("imageGCLowThresholdPercent: 70", "imageGCHighThresholdPercent: 60"), "imageGCHighThresholdPercent"),
        (both("", "address: 192.0.2.11"), "pools[0].kubelet.address"),
        (both("", "cgroupDriver: Systemd"), "pools[0].kubelet.cgroupDriver"),
    ]);
    assert_eq!(fields_with_findings(&both("kubeReserved: { cpu: '1' }", "cpuManagerPolicy: static")), [""; 0]);
    let inherited = fields_with_findings(&both("registerNode: false", "maxPods: 50"));
    assert_eq!(inherited, ["spec.kubeadm.kubelet.registerNode"]);
}

#[test]
fn api_server_flag_that_omits_a_value_which_kubeadm_sets_by_default_causes_a_warning() {
    for (own, count) in [
        ("enable-admission-plugins: AlwaysPullImages", 1),
        ("enable-admission-plugins: 'AlwaysPullImages,NodeRestriction'", 0),
        ("service-account-key-file: /etc/kubernetes/pki/other.pub", 1),
        ("service-account-key-file: /etc/kubernetes/pki/sa.pub", 0),
    ] {
        assert_eq!(fields_with_findings(&flags("apiServer", own)).len(), count, "{own}");
    }
}

#[test]
fn flags_that_kubernetes_1_37_removed_are_rejected() {
    let fields = "join: { nodeRegistration: { kubeletExtraArgs: { containerd: /run/a } } }, \
                  cluster: { etcd: { local: { extraArgs: { experimental-compact-hash-check-enabled: true } } } }";
    let refused = |version: &str| {
        refusals(&spec(&format!("kubernetes: {{ version: {version} }}, kubeadm: {{ {fields} }}")), None).len()
    };
    assert_eq!(["v1.36.2", "v1.37.0"].map(refused), [0, 2]);
}

fn refusals_by_version(fields: &str) -> [usize; 4] {
    ["v1.34.3", "v1.35.6", "v1.36.2", "v1.37.0"]
        .map(|version| refusals(&spec(&format!("kubernetes: {{ version: {version} }}, {fields}")), None).len())
}

#[test]
fn flag_is_rejected_only_for_its_component_and_from_the_version_that_removed_it() {
    let sandbox = "kubeadm: { init: { nodeRegistration: { kubeletExtraArgs: { pod-infra-container-image: a } } } }";
    assert_eq!(refusals_by_version(sandbox), [0, 1, 1, 1]);
    assert_eq!(refusals_by_version(&flags("controllerManager", "concurrent-service-syncs: 2")), [0, 0, 0, 1]);
    assert_eq!(refusals_by_version(&flags("scheduler", "concurrent-service-syncs: 2")), [0; 4]);
}

#[test]
fn pinned_etcd_is_checked_against_kubernetes_and_its_own_flags() {
    let etcd = |fields: &str| format!("kubeadm: {{ cluster: {{ etcd: {{ local: {{ {fields} }} }} }} }}");
    assert_eq!(refusals_by_version(&etcd("imageTag: 3.5.30-0")), [0, 0, 1, 1]);
    for (tag, refused) in [("3.7.1-0", 1), ("3.6.11-0", 0), ("custom", 0)] {
        let fields = format!("imageTag: {tag}, extraArgs: {{ experimental-compact-hash-check-enabled: true }}");
        assert_eq!(refusals_by_version(&etcd(&fields)), [refused; 4], "{tag}");
    }
}

#[test]
fn containerd_from_packages_causes_a_warning_from_kubernetes_1_38_on() {
    for (version, source, count) in [("v1.37.0", "packages", 0), ("v1.38.0", "packages", 1), ("v1.38.0", "bundle", 0)] {
        let pool = format!("{{ name: w, role: worker, install: {{ software: {source} }} }}");
        let spec = spec(&format!("kubernetes: {{ version: {version} }}, pools: [{pool}]"));
        let found = warnings(&spec).into_iter().filter(|it| it.field == "spec.pools[0].install.software");
        assert_eq!((found.count(), refusals(&spec, None)), (count, Vec::new()), "{version} {source}");
    }
}

#[test]
fn virtual_ip_is_refused_in_a_cluster_subnet_or_if_the_api_servers_do_not_listen_on_it() {
    let field = |address| format!("kubernetes: {{ virtualIP: {address} }}");
    let bound = format!("{}, {}", field("192.0.2.100"), flags("apiServer", "bind-address: 127.0.0.1"));
    assert_refused(&[(field("10.96.0.100"), "virtualIP"), (bound, "bind-address")]);
    assert_eq!(refusals(&spec(&field("192.0.2.100")), None), []);
}
