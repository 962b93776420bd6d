//! Checks kubelet settings against each other and against the cluster's networks. All kubelets of a
//! cluster or pool share these settings, so one mistake affects many nodes.

use std::net::IpAddr;

use muster_model::{ClusterSpec, KubeadmFields, labelling::kubelet_may_set};
use serde_json::Value;

use super::{Findings, Severity, networks::Networks};
use crate::{
    config::{DEFAULT_CERTIFICATES_DIR, go_duration},
    flags::{Flags, KUBELETS},
    subnets,
    version::KubernetesVersion,
};

/// The kubelet's default of `maxPods`.
const DEFAULT_MAX_PODS: u64 = 110;
/// The 0-based index of the DNS Service's address in the first Service subnet, as assigned by
/// kubeadm.
const DNS_ADDRESS_INDEX: usize = 10;
/// Where kubeadm writes the control plane's static Pods.
const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// The first Kubernetes minor version whose kubelet does not support the swap behavior
/// `UnlimitedSwap`.
const NO_UNLIMITED_SWAP: u32 = 30;

/// The kubelet's configuration fields, and the flags that override them.
struct Settings<'a> {
    fields: &'a Value,
    flags: [Flags; 2],
}

impl<'a> Settings<'a> {
    fn of(fields: &'a KubeadmFields) -> Self {
        Self { fields: &fields.kubelet, flags: KUBELETS.map(|section| Flags::for_component(fields, section)) }
    }

    fn flag(&self, name: &str) -> Option<&str> {
        self.flags.iter().rev().find_map(|flags| flags.get(name))
    }

    fn is_set(&self, field: &str, flag: &str) -> bool {
        self.fields[field].as_str().is_some_and(|text| !text.is_empty()) || self.flag(flag).is_some()
    }

    fn number(&self, field: &str, flag: &str, default_value: u64) -> u64 {
        self.flag(flag).and_then(|value| value.parse().ok()).or(self.fields[field].as_u64()).unwrap_or(default_value)
    }

    /// Returns a duration field of the kubelet configuration in seconds, or `default_value` if the
    /// field is unset or zero. kubeadm prints unset durations as zero.
    fn seconds(&self, field: &str, default_value: f64) -> f64 {
        let written = self.fields[field].as_str().and_then(go_duration);
        written.filter(|time| !time.is_zero()).map_or(default_value, |time| time.as_secs_f64())
    }
}

pub(super) fn check(spec: &ClusterSpec, found: &mut Findings) {
    let settings = Settings::of(&spec.kubeadm);
    let mut refuse = |is_wrong: bool, field: &str, problem: &str| {
        if is_wrong {
            found.refuse(&format!("kubelet.{field}"), problem);
        }
    };
    limits(&settings, &mut refuse);
    reservations(&settings, &mut refuse);
    let is_new = KubernetesVersion::parse(&spec.kubernetes.version).is_ok_and(|it| it.minor() >= NO_UNLIMITED_SWAP);
    let is_unlimited = settings.fields["memorySwap"]["swapBehavior"] == "UnlimitedSwap";
    refuse(is_new && is_unlimited, "memorySwap.swapBehavior", "must be NoSwap or LimitedSwap since Kubernetes 1.30");
    for flags in &settings.flags {
        let keys = flags.get("node-labels").into_iter().flat_map(|list| list.split(','));
        for key in keys.filter_map(|pair| pair.split('=').next()).filter(|key| !kubelet_may_set(key)) {
            let problem = format!("the kubelet fails to start with the label {key}: set it in a pool's labels instead");
            found.refuse(&flags.path_of("node-labels"), problem);
        }
    }
    check_kubeadm_assumptions(&settings, found);
    check_network_settings(spec, &settings, found);
}

fn limits(settings: &Settings<'_>, refuse: &mut impl FnMut(bool, &str, &str)) {
    let fields = settings.fields;
    refuse(
        settings.number("imageGCLowThresholdPercent", "image-gc-low-threshold", 80)
            >= settings.number("imageGCHighThresholdPercent", "image-gc-high-threshold", 85),
        "imageGCHighThresholdPercent",
        "must be higher than imageGCLowThresholdPercent (the defaults are 85 for high and 80 for low)",
    );
    refuse(
        settings.seconds("imageMaximumGCAge", f64::MAX) <= settings.seconds("imageMinimumGCAge", 120.0),
        "imageMaximumGCAge",
        "must be longer than imageMinimumGCAge (2m unless set)",
    );
    refuse(
        settings.seconds("shutdownGracePeriodCriticalPods", 0.0) > settings.seconds("shutdownGracePeriod", 0.0),
        "shutdownGracePeriodCriticalPods",
        "is a part of shutdownGracePeriod, and must not be longer",
    );
    refuse(
        fields["maxParallelImagePulls"].as_u64() > Some(1) && fields["serializeImagePulls"] == true,
        "maxParallelImagePulls",
        "needs serializeImagePulls: false",
    );
    let files = settings.number("containerLogMaxFiles", "container-log-max-files", 5);
    refuse(files < 2, "containerLogMaxFiles", "must be at least 2");
    for signal in fields["evictionSoft"].as_object().into_iter().flat_map(serde_json::Map::keys) {
        refuse(
            fields["evictionSoftGracePeriod"][signal].is_null()
                && settings.flag("eviction-soft-grace-period").is_none(),
            "evictionSoft",
            &format!("{signal} needs an entry in evictionSoftGracePeriod"),
        );
    }
}

fn reservations(settings: &Settings<'_>, refuse: &mut impl FnMut(bool, &str, &str)) {
    let fields = settings.fields;
    let enforced = fields["enforceNodeAllocatable"].as_array();
    let has_cpus = settings.is_set("reservedSystemCPUs", "reserved-cpus");
    let mut reserves_cpu = has_cpus;
    for (field, flag) in [("systemReserved", "system-reserved"), ("kubeReserved", "kube-reserved")] {
        let has_group = settings.is_set(&format!("{field}Cgroup"), &format!("{flag}-cgroup"));
        let is_enforced = enforced.is_some_and(|list| list.iter().any(|name| name == flag));
        refuse(is_enforced && !has_group, "enforceNodeAllocatable", &format!("{flag} needs {field}Cgroup"));
        refuse(has_cpus && has_group, "reservedSystemCPUs", &format!("can't be combined with {field}Cgroup"));
        reserves_cpu |= !fields[field]["cpu"].is_null() || settings.flag(flag).is_some();
        let mut amounts = fields[field].as_object().into_iter().flatten().filter_map(|(_, amount)| amount.as_str());
        refuse(amounts.any(|amount| amount.ends_with(['B', 'b', '%'])), field, "takes amounts such as 500m or 1Gi");
    }
    refuse(
        (fields["cpuManagerPolicy"] == "static" || settings.flag("cpu-manager-policy") == Some("static"))
            && !reserves_cpu,
        "cpuManagerPolicy",
        "the static policy needs reservedSystemCPUs, or cpu in kubeReserved or systemReserved",
    );
    refuse(
        fields["memoryManagerPolicy"] == "Static"
            && fields["reservedMemory"].is_null()
            && settings.flag("reserved-memory").is_none(),
        "memoryManagerPolicy",
        "Static needs reservedMemory",
    );
    let is_enforcing = enforced.is_none_or(|list| list.iter().any(|name| name != "none"));
    refuse(
        fields["cgroupsPerQOS"] == false && is_enforcing && settings.flag("enforce-node-allocatable").is_none(),
        "cgroupsPerQOS",
        "can be false only with enforceNodeAllocatable: [none]",
    );
    refuse(
        settings.is_set("systemCgroups", "system-cgroups") && !settings.is_set("cgroupRoot", "cgroup-root"),
        "systemCgroups",
        "needs cgroupRoot",
    );
}

/// Warns if the kubelet's `staticPodPath`, `clientCAFile` or `registerNode` differs from the value
/// that kubeadm expects.
fn check_kubeadm_assumptions(settings: &Settings<'_>, found: &mut Findings) {
    let ca = format!("{DEFAULT_CERTIFICATES_DIR}/ca.crt");
    for (path, value, kubeadms) in [
        ("kubelet.staticPodPath", &settings.fields["staticPodPath"], MANIFESTS),
        ("kubelet.authentication.x509.clientCAFile", &settings.fields["authentication"]["x509"]["clientCAFile"], &ca),
    ] {
        if value.as_str().is_some_and(|own| !own.is_empty() && own.trim_end_matches('/') != kubeadms) {
            found.warn(path, format!("differs from {kubeadms}, which is the path that kubeadm uses"));
        }
    }
    if settings.fields["registerNode"] == false {
        found
            .warn("kubelet.registerNode", "is false, but kubeadm waits for the Node, so something else must create it");
    }
}

fn check_network_settings(spec: &ClusterSpec, settings: &Settings<'_>, found: &mut Findings) {
    let most = settings.number("maxPods", "max-pods", DEFAULT_MAX_PODS);
    for (subnet, mask) in subnets::node_cidr_masks(spec) {
        // Subtract the network, gateway and broadcast addresses.
        let capacity = (1_u64 << subnet.max_prefix_len().saturating_sub(mask).min(32)).saturating_sub(3);
        if capacity < most {
            let problem = format!(
                "a node allows {most} Pods, but its /{mask} of {subnet} has addresses for {capacity}: lower this \
                 value, or use larger node CIDRs (node-cidr-mask-size)"
            );
            found.warn("kubelet.maxPods", problem);
        }
    }
    let networking = &spec.kubeadm.cluster["networking"];
    let domain = networking["dnsDomain"].as_str().unwrap_or(&spec.kubernetes.dns_domain);
    let domain = if domain.is_empty() { "cluster.local" } else { domain };
    let own = settings.flag("cluster-domain").or(settings.fields["clusterDomain"].as_str());
    if own.is_some_and(|own| !own.is_empty() && own.trim_end_matches('.') != domain) {
        found.warn(
            "kubelet.clusterDomain",
            format!(
                "the cluster's DNS serves {domain}, so with this value Pods could \
            not resolve Service names"
            ),
        );
    }
    let listed = settings.fields["clusterDNS"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let own = settings.flag("cluster-dns").map_or_else(|| listed.collect(), |list| list.split(',').collect::<Vec<_>>());
    if let Some((severity, problem)) = cluster_dns_finding(spec, &own) {
        found.add(severity, "kubeadm.kubelet.clusterDNS", problem);
    }
}

fn cluster_dns_finding(spec: &ClusterSpec, servers: &[&str]) -> Option<(Severity, String)> {
    let services = Networks::of(spec).services;
    let first = services.first()?;
    // For IPv4, `hosts()` skips the network address.
    let kubeadms = first.hosts().nth(DNS_ADDRESS_INDEX - usize::from(first.addr().is_ipv4()))?;
    let Ok(servers) = servers.iter().map(|text| text.trim().parse()).collect::<Result<Vec<IpAddr>, _>>() else {
        return Some((Severity::Refused, "must be IP addresses".to_owned()));
    };
    // A node-local DNS cache uses a link-local address.
    let is_cache = |address: &IpAddr| matches!(address, IpAddr::V4(address) if address.is_link_local());
    let server = servers.first().filter(|_| !servers.iter().any(|it| *it == kubeadms || is_cache(it)))?;
    let is_service = services.iter().any(|it| it.contains(server));
    // A site's own DNS, such as Kubespray's, may have any Service address.
    if is_service && spec.kubeadm.cluster["dns"]["disabled"] == true {
        return None;
    }
    let section = if is_service { "is a different Service address" } else { "is not a Service address" };
    let problem = format!("{server} {section}: the cluster's DNS is {kubeadms}, in the service subnet {first}");
    Some((Severity::Warning, format!("{problem}; leave this out, and kubeadm sets it")))
}
