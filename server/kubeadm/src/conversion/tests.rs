use std::sync::LazyLock;

use muster_model::{
    Pool,
    configuration::config_map::Flag,
    conversion::{EtcdLayout, KubeletLayout},
};
use serde_json::json;

use super::*;

static ADDRESSES: LazyLock<Vec<String>> = LazyLock::new(|| (11..15).map(|host| format!("192.0.2.{host}")).collect());
static LOCAL_PROXY: LazyLock<[String; 1]> = LazyLock::new(|| ["localhost:6443".to_owned()]);
const NAMES: [&str; 4] = ["n1", "n2", "n3", "n4"];
const WORKER: usize = 3;

fn flag(name: &str, value: &str) -> Flag {
    Flag { name: name.to_owned(), value: value.to_owned() }
}

/// Returns the spec that an import gives a cluster with Kubespray's defaults and encrypted Secrets.
fn spec() -> ClusterSpec {
    let mut spec = ClusterSpec { name: "old".to_owned(), pools: Pool::one_per_role(), ..ClusterSpec::default() };
    (spec.kubernetes.version, spec.kubernetes.endpoint) = ("v1.33.4".to_owned(), "192.0.2.11:6443".to_owned());
    let endpoints = Vec::from_iter(ADDRESSES[..WORKER].iter().map(|address| format!("https://{address}:2379")));
    spec.kubeadm.cluster = json!({
        "etcd": { "external": { "endpoints": endpoints } },
        "apiServer": { "extraArgs": [flag("encryption-provider-config", "/etc/kubernetes/ssl/secrets.yaml")] },
    });
    let flags = [flag("client-ca-file", "/etc/kubernetes/pki/ca.crt")];
    spec.kubeadm.join = json!({ "nodeRegistration": { "kubeletExtraArgs": flags } });
    spec
}

fn layouts() -> [Layout; 4] {
    [0, 1, 2, WORKER].map(|at| {
        let configuration = json!({
            "maxPods": 110,
            "authentication": { "x509": { "clientCAFile": "/etc/kubernetes/ssl/ca.crt" } },
            "kubeReserved": { "cpu": if at == WORKER { "100m" } else { "200m" } },
        });
        let flags = vec![flag("v", "2"), flag("node-ip", &ADDRESSES[at])];
        let etcd = EtcdLayout {
            version: "3.5.26".to_owned(),
            data_directory: "/var/lib/etcd".to_owned(),
            flags: vec![flag("election-timeout", "5000")],
            ..EtcdLayout::default()
        };
        Layout {
            pki_directory: "/etc/kubernetes/ssl".to_owned(),
            kubelet: Some(Box::new(KubeletLayout { configuration: configuration.to_string(), flags })),
            etcd: (at != WORKER).then(|| Box::new(etcd)),
            obstacles: Vec::new(),
        }
    })
}

fn convert_with(spec: &ClusterSpec, layouts: &[Layout; 4], options: Options<'_>) -> Converted {
    let nodes = [0, 1, 2, WORKER].map(|at| {
        let role = if at == WORKER { Role::Worker } else { Role::ControlPlane };
        ReportedNode {
            name: NAMES[at],
            pool: &spec.pools.iter().find(|pool| pool.role == role).unwrap().name,
            role,
            addresses: &ADDRESSES[at..=at],
            api_endpoints: &LOCAL_PROXY[..usize::from(at == WORKER)],
            layout: &layouts[at],
        }
    });
    convert(spec, &nodes, options)
}

fn with_load_balancer() -> Options<'static> {
    Options { endpoint: "api.example.org:6443", ..Options::default() }
}

#[test]
fn running_settings_move_into_the_cluster_file_with_kubeadms_paths() {
    let converted = convert_with(&spec(), &layouts(), with_load_balancer());
    assert_eq!((&converted.obstacles, &converted.omissions), (&vec![], &vec![]));
    let KubeadmFields { cluster, kubelet, join, .. } = &converted.spec.kubeadm;
    let authentication = json!({ "x509": { "clientCAFile": "/etc/kubernetes/pki/ca.crt" } });
    assert_eq!(*kubelet, json!({ "maxPods": 110, "authentication": authentication }));
    for pool in &converted.spec.pools {
        let cpu = if pool.role == Role::Worker { "100m" } else { "200m" };
        assert_eq!(pool.kubelet, json!({ "kubeReserved": { "cpu": cpu } }));
    }
    assert_eq!(join["nodeRegistration"]["kubeletExtraArgs"], json!([flag("v", "2")]));
    assert_eq!(cluster["etcd"], json!({ "local": { "extraArgs": [flag("election-timeout", "5000")] } }));
    assert_eq!(cluster["apiServer"]["extraArgs"][0]["value"], "/etc/kubernetes/pki/secrets.yaml");
    assert_eq!(converted.layout.etcd.unwrap().tag, "3.5.26-0");
    assert!(["localhost:6443", "127.0.0.1:6443"].iter().all(|it| converted.local_addresses.contains(*it)));
}

#[test]
fn several_control_planes_are_not_left_behind_the_address_of_one() {
    let obstacles = convert_with(&spec(), &layouts(), Options::default()).obstacles;
    assert!(obstacles.len() == 1 && obstacles[0].contains("every node would depend on n1"), "{obstacles:?}");
    let converted = convert_with(&spec(), &layouts(), Options { virtual_ip: "192.0.2.10", ..Options::default() });
    assert!(converted.obstacles.is_empty(), "{:?}", converted.obstacles);
}

#[test]
fn setting_of_one_node_reaches_no_other() {
    let mut layouts = layouts();
    layouts[1].kubelet.as_mut().unwrap().configuration = json!({ "readOnlyPort": 10255 }).to_string();
    layouts[2].etcd.as_mut().unwrap().flags.push(flag("quota-backend-bytes", "1"));
    layouts[WORKER].kubelet.as_mut().unwrap().flags.push(flag("anonymous-auth", "true"));
    let converted = convert_with(&spec(), &layouts, with_load_balancer());
    let [kubelets, members] = &converted.obstacles[..] else { panic!("{:?}", converted.obstacles) };
    assert!(kubelets.contains("the kubelets of n1 and n2"), "{kubelets}");
    assert!(members.contains("n1 and n3 differ in --quota-backend-bytes"), "{members}");
    assert_eq!(converted.spec.kubeadm.join["nodeRegistration"]["kubeletExtraArgs"], json!([flag("v", "2")]));
}

#[test]
fn etcd_with_machines_of_its_own_stays_external_and_the_rest_is_converted() {
    let mut elsewhere = spec();
    elsewhere.kubeadm.cluster["etcd"]["external"]["endpoints"][2] = "https://192.0.2.99:2379".into();
    for (spec, etcd_members) in [(elsewhere, 0), (spec(), 5)] {
        let converted = convert_with(&spec, &layouts(), Options { etcd_members, ..with_load_balancer() });
        assert!(converted.omissions[0].contains("machines of its own"), "{:?}", converted.omissions);
        assert!(converted.obstacles.is_empty() && converted.layout.etcd.is_none());
        assert!(converted.spec.has_external_etcd() && converted.spec.kubeadm.kubelet["maxPods"] == 110);
    }
}

#[test]
fn etcd_image_is_pinned_only_on_request_and_only_at_the_running_version() {
    let with_image = |etcd_image| convert_with(&spec(), &layouts(), Options { etcd_image, ..with_load_balancer() });
    let local = with_image("quay.io/coreos/etcd:v3.5.26").spec.kubeadm.cluster["etcd"]["local"].take();
    assert_eq!((&local["imageRepository"], &local["imageTag"]), (&json!("quay.io/coreos"), &json!("v3.5.26")));
    assert!(with_image("quay.io/coreos/etcd:v3.6.5").obstacles[0].contains("etcd:v3.5.26"));
}
