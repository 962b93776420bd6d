//! Checks that the YAML that Muster suggests for preserving manual changes is valid in a cluster
//! file.

use muster_model::configuration::{
    Settings,
    difference::{Component, Difference, Document, keep_lines},
};
use serde_json::{Value, json};

#[test]
fn suggested_cluster_file_snippet_parses_to_settings_that_preserve_the_local_changes() {
    let command =
        ["kube-apiserver", "--a=", "--b=no", "--c=1", "--c=a: b # c", "--d=-", "--e=\"\\\u{2028}é", "--f=1e3"];
    let pod =
        |command: &[&str]| json!({ "spec": { "containers": [{ "name": "kube-apiserver", "command": command }] } });
    let mut edited = pod(&command);
    edited["spec"]["containers"][0]["volumeMounts"] = json!([{ "name": "v", "mountPath": "/v", "readOnly": true }]);
    edited["spec"]["volumes"] = json!([{ "name": "v", "hostPath": { "path": "/host" } }]);
    let [edited, baseline] = [edited, pod(&command[..1])].map(|it| Document::of_manifest(Component::ApiServer, &it));
    let kubelet = Document::of_kubelet(&json!({
        "failSwapOn": false,
        "evictionHard": { "nodefs.available": "5%" },
        "reservedMemory": [{ "numaNode": 0, "limits": { "memory": "1Gi" } }],
    }));
    let mut changes = edited.changes_from(&baseline);
    changes.extend(kubelet.changes_from(&Document::of_kubelet(&Value::Null)));
    assert_eq!(changes.len(), 10);

    let file = Difference::of_file("/etc/kubernetes/audit.yaml");
    let yaml = keep_lines(changes.iter().chain([&file]).map(|change| ("large", change)));
    let parsed: Value = serde_saphyr::from_str(&yaml).unwrap();
    let settings = Settings {
        cluster: parsed["spec"]["kubeadm"]["cluster"].clone(),
        pools: [("large".to_owned(), parsed["spec"]["pools"][0]["kubelet"].clone())].into(),
        ..Settings::default()
    };
    assert_eq!(parsed["spec"]["pools"][0]["name"], "large");
    for change in &changes {
        assert!(change.is_kept_by(&settings, "large") && !change.is_kept_by(&Settings::default(), "large"), "{yaml}");
    }
}
