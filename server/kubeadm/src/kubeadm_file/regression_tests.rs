//! Tests with real-world kubeadm configuration files.

use serde_json::{Value, json};

use super::*;
use crate::testing;

fn text(name: &str) -> String {
    testing::text(&format!("kubeadm-files/{name}.yaml"))
}

#[test]
fn real_world_files_convert_or_give_actionable_error() {
    for name in
        ["b-configmap", "c-one-nodes-addresses", "d-misplaced-endpoint", "e-join-and-init-together", "g-rootless"]
    {
        let mut spec = read(&text(name)).unwrap().spec;
        spec.name = "prod".into();
        if spec.kubernetes.endpoint.is_empty() {
            spec.kubernetes.endpoint = "k8s.site.example:6443".into();
        }
        assert_eq!([cluster_spec::faults(&spec), cross_field_validation::refusals(&spec, None)].concat(), [], "{name}");
        assert!(is_kubeadm_file(&text(name)), "{name}");
    }
    assert!(is_kubeadm_file(&text("a-flatcar")), "its first document is the kubelet's");
    assert!(read(&text("a-flatcar")).unwrap_err().to_string().contains("add kubernetesVersion"));
    assert!(
        read(&text("f-old-and-stable")).unwrap_err().to_string().contains("\"stable\" is not a Kubernetes version")
    );
    assert_eq!(read(&text("b-configmap")).unwrap().spec.kubernetes.endpoint, "198.51.100.10:9090");
}

#[test]
fn values_that_apply_to_only_one_node_are_left_out_of_the_converted_config() {
    let ConvertedConfig { spec, excluded, .. } = read(&text("c-one-nodes-addresses")).unwrap();
    assert_eq!(spec.kubeadm, KubeadmFields::default());
    assert_eq!(excluded.len(), 6, "{excluded:#?}");
    assert!(excluded.iter().all(|message| message.contains("it differs from node to node")), "{excluded:#?}");
    assert!(excluded[0].starts_with("init.localAPIEndpoint.advertiseAddress: "), "{excluded:#?}");
}

#[test]
fn kubeadm_config_maps_exported_with_kubectl_are_converted_to_a_cluster_spec() {
    let map = |key: &str, text: Value| json!({ "kind": "ConfigMap", "data": { key: text.to_string() } });
    let cluster = json!({ "kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.3+fips.1" });
    let kubelet = json!({ "kind": "KubeletConfiguration", "imageGCHighThresholdPercent": 70 });
    let list = json!({ "kind": "List", "items": [map("ClusterConfiguration", cluster), map("kubelet", kubelet)] });
    let ConvertedConfig { spec, warnings, .. } = read(&list.to_string()).unwrap();
    assert_eq!(spec.kubernetes.version, "v1.34.3+fips.1");
    assert!(warnings.iter().any(|message| message.starts_with("spec.kubeadm.kubelet.imageGCHigh")), "{warnings:#?}");
}
