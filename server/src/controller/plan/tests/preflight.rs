//! Tests that preflight checks use the settings of the node's cluster.

use muster_model::{
    Requirements,
    requirements::{NOT_CHECKED, Stage},
};
use muster_state::{facts::Finding, record::Origin};
use serde_json::json;

use super::*;
use crate::join::{instruction, payload::NodeSettings};

fn requirements(world: &mut World, name: &str) -> Requirements {
    let id = world.node(name).id.clone();
    world.state.nodes.get_mut(&id).expect("the node").simulated = false;
    instruction::for_node(&world.state, &id).and_then(|current| current.requirements).expect("requirements")
}

#[test]
fn init_does_not_start_until_preflight_has_checked_the_cluster_settings() {
    let mut world = World::new("v1.34.3", 1, 0);
    let mut report_findings = |findings: Vec<Finding>| {
        let node = world.state.nodes.values_mut().next().expect("a node");
        node.preflight.as_mut().expect("a report").findings = findings;
        world.reconcile();
        world.node("cp0").steps.len()
    };
    assert_eq!(report_findings(vec![Finding { check: NOT_CHECKED.into(), ..Finding::default() }]), 0);
    assert_eq!(report_findings(Vec::new()), 2);
}

#[test]
fn preflight_requirements_are_derived_from_the_kubeadm_settings_of_each_node() {
    let mut world = World::new("v1.34.3", 1, 1);
    let usual = requirements(&mut world, "cp0");
    assert_eq!((usual.etcd_dir.as_str(), usual.api_port, usual.refuses_swap), ("/var/lib/etcd", 6443, true));
    assert!(usual.volume_plugin_dir.starts_with("/usr/libexec/") && !usual.forwarding_is_optional);

    let fields = &mut world.state.clusters.get_mut(&world.cluster).expect("the cluster").spec.kubeadm;
    fields.init = json!({"nodeRegistration": {"ignorePreflightErrors": ["NumCPU"]}});
    fields.join = json!({"nodeRegistration": {"criSocket": "unix:///run/crio/crio.sock"}});
    fields.kubelet = json!({"failSwapOn": false, "resolvConf": "/etc/resolv.k8s"});
    let volume = |path: &str, kind: &str| json!({"hostPath": path, "pathType": kind});
    fields.cluster = json!({
        "etcd": {"local": {"dataDir": "/data/etcd"}},
        "controllerManager": {"extraArgs": [{"name": "flex-volume-plugin-dir", "value": "/opt/plugins"}]},
        "apiServer": {"extraVolumes": [
            volume("/etc/audit.yaml", "File"),
            volume("/var/log/audit", "DirectoryOrCreate"),
            volume("/etc/kubernetes/admin.conf", "File"),
        ]},
    });
    let first = requirements(&mut world, "cp0");
    assert_eq!((first.etcd_dir.as_str(), first.volume_plugin_dir.as_str()), ("/data/etcd", "/opt/plugins"));
    assert!(first.ignores("numcpu") && first.cri_socket.is_empty() && !first.refuses_swap);
    assert_eq!(first.paths, ["/etc/resolv.k8s", "/etc/audit.yaml"]);
    let worker = requirements(&mut world, "w0");
    assert_eq!((worker.cri_socket.as_str(), worker.etcd_dir.as_str()), ("/run/crio/crio.sock", ""));
    assert_eq!(worker.kubelet_flags["hostname-override"], "w0");
    assert!(worker.forwarding_is_optional && worker.ignored.is_empty());
}

#[test]
fn preflight_uses_the_kubelet_settings_of_the_pool_and_does_not_require_files_that_muster_will_write() {
    let mut world = World::new("v1.34.3", 1, 1);
    let spec = &mut world.state.clusters.get_mut(&world.cluster).expect("the cluster").spec;
    let volume = |path: &str, kind: &str| json!({"hostPath": path, "pathType": kind});
    let volumes = [volume("/etc/kubernetes/audit", "Directory"), volume("/etc/kubernetes/audit.yaml", "File")];
    spec.kubeadm.cluster = json!({"apiServer": {"extraVolumes": volumes}});
    spec.kubeadm.join = json!({"patches": {"directory": "/etc/kubernetes/patches"}});
    let files = json!([{"path": "/etc/kubernetes/audit/policy.yaml", "source": "policy.yaml"}]);
    spec.files = serde_json::from_value(files).expect("valid files");
    spec.pools.iter_mut().for_each(|pool| pool.kubelet = json!({"failSwapOn": false}));
    let first = requirements(&mut world, "cp0");
    assert_eq!(first.paths, ["/etc/kubernetes/audit.yaml"]);
    assert!(!first.refuses_swap);
    assert_eq!(requirements(&mut world, "w0").paths, [""; 0]);
}

/// Marks the node as not simulated and sets its addresses.
fn set_addresses(world: &mut World, name: &str, addresses: &[&str]) {
    let id = world.node(name).id.clone();
    let node = world.state.nodes.get_mut(&id).expect("the node");
    node.simulated = false;
    node.facts.addresses = addresses.iter().map(|address| (*address).to_owned()).collect();
}

/// Evaluates the node's preflight report again and returns its findings.
fn findings(world: &mut World, name: &str) -> String {
    let id = world.node(name).id.clone();
    world.state.nodes.get_mut(&id).expect("the node").preflight_judged = 0;
    world.reconcile();
    let report = world.node(name).preflight.as_ref().expect("a report");
    report.findings.iter().map(|finding| finding.message.as_str()).collect()
}

fn spec_of(world: &mut World) -> &mut ClusterSpec {
    &mut world.state.clusters.get_mut(&world.cluster).expect("the cluster").spec
}

#[test]
fn node_address_in_pod_subnet_blocks_join() {
    let mut world = World::new("v1.34.3", 1, 1);
    spec_of(&mut world).kubernetes.pod_subnet = "192.168.0.0/16".into();
    set_addresses(&mut world, "cp0", &["192.168.50.10"]);
    set_addresses(&mut world, "w0", &["192.168.50.11"]);
    let reported = findings(&mut world, "cp0");
    assert!(reported.contains("192.168.50.10 lies in the Pod subnet 192.168.0.0/16"), "{reported}");
    assert!(world.node("cp0").steps.is_empty() && !world.node("w0").preflight_passed);

    spec_of(&mut world).kubeadm.join = json!({"nodeRegistration": {"ignorePreflightErrors": ["NodeAddress"]}});
    assert_eq!(findings(&mut world, "w0"), "");
    spec_of(&mut world).kubernetes.pod_subnet = "10.244.0.0/16".into();
    assert_eq!(findings(&mut world, "cp0"), "");
    assert_eq!(world.node("cp0").steps.len(), 2);
}

#[test]
fn control_planes_with_the_same_nat_address_fail_preflight() {
    let mut world = World::new("v1.34.3", 2, 0);
    set_addresses(&mut world, "cp0", &["10.0.2.15", "192.168.56.11"]);
    set_addresses(&mut world, "cp1", &["10.0.2.15", "192.168.56.12"]);
    let reported = findings(&mut world, "cp1");
    assert!(reported.contains("10.0.2.15, and cp0 has") && reported.contains("192.168.56.12"), "{reported}");
    assert!(world.node("cp0").steps.is_empty() && world.node("cp1").steps.is_empty());

    spec_of(&mut world).pools[0].nodes[1].address = "192.168.56.12".into();
    assert_eq!(findings(&mut world, "cp1"), "");
    assert!(!world.node("cp0").preflight_passed);
}

#[test]
fn first_control_plane_fails_preflight_if_a_worker_has_the_same_nat_address() {
    let mut world = World::new("v1.34.3", 1, 1);
    set_addresses(&mut world, "cp0", &["10.0.2.15", "192.168.56.11"]);
    set_addresses(&mut world, "w0", &["10.0.2.15", "192.168.56.21"]);
    assert!(findings(&mut world, "cp0").contains("10.0.2.15, and w0 has"));
}

#[test]
fn control_plane_preflight_checks_the_external_etcd_endpoints_and_files_named_in_the_spec() {
    let mut world = World::new("v1.34.3", 1, 1);
    let flags = json!({"audit-policy-file": "/in/audit.yaml", "oidc-ca-file": "/etc/kubernetes/pki/oidc.crt"});
    spec_of(&mut world).kubeadm.cluster = json!({
        "apiServer": {"extraArgs": flags, "extraVolumes": [{"hostPath": "/srv/k8s/", "mountPath": "/in"}]},
        "etcd": {"external": {
            "endpoints": ["https://[2001:db8::31]:2379/"],
            "caFile": "/etc/ssl/etcd/ca.pem",
            "keyFile": "/etc/kubernetes/pki/apiserver-etcd-client.key",
        }},
    });
    let (first, worker) = (requirements(&mut world, "cp0"), requirements(&mut world, "w0"));
    assert_eq!(first.paths, ["/srv/k8s/audit.yaml", "/etc/kubernetes/pki/oidc.crt", "/etc/ssl/etcd/ca.pem"]);
    assert_eq!((first.stage, &first.etcd[..]), (Stage::First, &["[2001:db8::31]:2379".to_owned()][..]));
    assert_eq!((worker.stage, worker.etcd.len(), worker.paths.len()), (Stage::Waiting, 0, 0));
    assert!(worker.endpoint == spec_of(&mut world).kubernetes.endpoint && !worker.image_repository.is_empty());
}

#[test]
fn preflight_for_an_imported_cluster_does_not_assume_default_kubelet_settings() {
    let mut world = World::new("v1.34.3", 1, 1);
    world.state.clusters.get_mut(&world.cluster).expect("the cluster").origin = Origin::Imported;
    let unknown = requirements(&mut world, "w0");
    assert!(!unknown.refuses_swap && !unknown.systemd_cgroups && !unknown.cgroupfs);
    spec_of(&mut world).kubeadm.kubelet = json!({"failSwapOn": true, "cgroupDriver": "cgroupfs"});
    let known = requirements(&mut world, "w0");
    assert!(known.refuses_swap && known.cgroupfs && !known.systemd_cgroups);
}

#[test]
fn control_plane_preflight_checks_the_ports_of_the_existing_etcd_members() {
    let mut world = World::new("v1.34.3", 2, 1);
    set_addresses(&mut world, "cp0", &["192.0.2.11"]);
    set_addresses(&mut world, "cp1", &["192.0.2.12"]);
    world.reconcile();
    assert_eq!(requirements(&mut world, "cp1").etcd, [""; 0]);
    let id = world.node("cp0").id.clone();
    let steps = &mut world.state.nodes.get_mut(&id).expect("the node").steps;
    steps.iter_mut().for_each(|step| step.state = JobState::Done);
    assert_eq!(requirements(&mut world, "cp1").etcd, ["192.0.2.11:2379", "192.0.2.11:2380"]);
    assert!(requirements(&mut world, "w0").etcd.is_empty());
}

#[test]
fn control_plane_does_not_use_a_virtual_ip_as_its_node_ip() {
    let (one, two) = (&["192.0.2.19"][..], &["192.0.2.19", "192.0.2.100"][..]);
    let family = json!({"nodeRegistration": {"kubeletExtraArgs": [{"name": "node-ip", "value": "::"}]}});
    for (name, addresses, join, expected) in [
        ("cp0", two, json!(null), Some("192.0.2.19")),
        ("cp0", one, json!(null), None),
        ("cp0", &["2001:db8::19"][..], json!(null), Some("2001:db8::19")),
        ("cp0", two, family, None),
        ("w0", two, json!(null), None),
    ] {
        let mut world = World::new("v1.34.3", 1, 1);
        set_addresses(&mut world, name, addresses);
        let mut spec = world.state.clusters[&world.cluster].spec.clone();
        spec.kubeadm.join = join;
        let node = world.node(name);
        let placement = node.placement().expect("its place");
        let settings =
            NodeSettings { spec: &spec, pool: spec.pool(&placement.pool), name: &placement.name, machine: Some(node) };
        let flags = settings.own_inputs().kubelet_args;
        let current = flags.iter().find(|(flag, _)| flag == "node-ip").map(|(_, address)| address.as_str());
        assert_eq!(current, expected, "{name} with {addresses:?}");
    }
}

#[test]
fn node_ip_and_advertised_address_follow_the_families_and_the_subnets_of_the_pool() {
    let all = ["192.0.2.19", "2001:db8::19", "198.51.100.19"];
    for (name, subnets, node_ip, problem) in [
        ("w0", &[][..], "192.0.2.19,2001:db8::19", None),
        ("cp0", &[][..], "192.0.2.19,2001:db8::19", None),
        ("cp0", &["198.51.100.0/24"][..], "198.51.100.19,2001:db8::19", None),
        ("w0", &["2001:db8:7::/64"][..], "", Some("it has no IPv6 address in the nodeSubnets of pool w")),
    ] {
        let mut world = World::new("v1.34.3", 1, 1);
        set_addresses(&mut world, name, &all);
        let (mut cluster, mut node) = (world.state.clusters[&world.cluster].clone(), world.node(name).clone());
        node.simulated = false;
        cluster.spec.kubernetes.service_subnet = "10.96.0.0/16,fd00:96::/112".into();
        cluster
            .spec
            .pools
            .iter_mut()
            .for_each(|it| it.node_subnets = subnets.iter().map(ToString::to_string).collect());
        let found = crate::join::preflight::address_problem(&cluster, &node, std::iter::empty());
        assert_eq!(found.as_deref().and_then(|text| text.split(':').next()), problem);
        let (spec, pool, name) = (&cluster.spec, cluster.pool_of(&node), &node.placement().expect("its place").name);
        let settings = NodeSettings { spec, pool, name, machine: Some(&node) };
        let flags: BTreeMap<String, String> = settings.own_inputs().kubelet_args.into_iter().collect();
        assert_eq!(flags.get("node-ip").map_or("", String::as_str), node_ip);
        assert!(
            problem.is_some()
                || settings.local_api().advertise_address == node_ip.split(',').next().and_then(|it| it.parse().ok())
        );
    }
}

#[test]
fn machine_pulls_only_the_default_images_that_it_will_run() {
    let mut world = World::new("v1.34.3", 1, 1);
    assert_eq!(requirements(&mut world, "w0").components, ["pause", "kube-proxy"]);
    assert_eq!(requirements(&mut world, "cp0").components.len(), 7);
    spec_of(&mut world).kubeadm.cluster =
        serde_json::json!({ "proxy": { "disabled": true }, "etcd": { "local": { "imageTag": "3.6.6-0" } } });
    let expected = ["pause", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "coredns"];
    assert_eq!(requirements(&mut world, "cp0").components, expected);
    spec_of(&mut world).kubeadm.join = serde_json::json!({ "nodeRegistration": { "imagePullPolicy": "Never" } });
    assert!(requirements(&mut world, "w0").components.is_empty());
}

#[test]
fn init_waits_for_the_preflight_checks_of_the_node_that_has_the_endpoints_address() {
    let mut world = World::new("v1.34.3", 2, 0);
    let host = spec_of(&mut world).endpoint_host().to_owned();
    set_addresses(&mut world, "cp1", &[&host]);
    let mut report_findings = |findings: Vec<Finding>| {
        let node = world.state.nodes.get_mut(&NodeId::from("id-cp1")).expect("the node");
        node.preflight.as_mut().expect("a report").findings = findings;
        world.reconcile();
        ["cp0", "cp1"].map(|name| world.node(name).steps.len())
    };
    assert_eq!(report_findings(vec![Finding { check: NOT_CHECKED.into(), ..Finding::default() }]), [0, 0]);
    assert_eq!(report_findings(Vec::new()), [0, 2]);
}
