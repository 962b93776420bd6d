//! Tests the three-way merge and drift detection. The uploaded documents are from kubeadm 1.34.

use super::{equivalence::equivalent, *};

fn change(previous: &Value, desired: &Value) -> ConfigMapChange {
    ConfigMapChange { previous: vec![previous.clone()], desired: desired.clone(), overwrite: false }
}

/// Applies `change`, and checks that its result is accurate and that it is idempotent.
fn applied(change: &ConfigMapChange, live: &Value) -> Value {
    let mut result = live.clone();
    let has_changed = change.apply(&mut result);
    assert_eq!(has_changed, result != *live);
    assert!(!change.apply(&mut result.clone()), "{result}");
    result
}

fn args(flags: &[(&str, &str)]) -> Value {
    let list: Vec<Value> = flags.iter().map(|(name, value)| json!({ "name": name, "value": value })).collect();
    json!({ "apiServer": { "extraArgs": list } })
}

fn described(component: Component, live: &Value, fields: &Value) -> Vec<String> {
    drift(component, live, fields).iter().map(ToString::to_string).collect()
}

#[test]
fn default_authorization_modes_that_kubeadm_uploads_are_no_drift() {
    let count = |modes: &str, fields: &Value| {
        let live = json!({ "apiServer": { "extraArgs": { "authorization-mode": modes } } });
        described(Component::KubeadmConfig, &live, fields).iter().filter(|it| it.contains("authorization-mode")).count()
    };
    assert_eq!([count("Node,RBAC", &Value::Null), count("AlwaysAllow", &Value::Null)], [0, 1]);
    // The API server refuses to start with both flags.
    assert_eq!(count("Node,RBAC", &args(&[("authorization-config", "/etc/a")])), 1);
}

#[test]
fn values_are_equivalent_if_kubeadm_rewrites_one_to_the_other() {
    let same = json!([
        ["1m", "1m0s"], ["90s", "1m30s"], ["1024Mi", "1Gi"], [1000, "1k"], ["0.5", "500m"], [5.0, 5], ["0s", null],
        ["", null], [[], null], [{ "a": {} }, null], [[{ "a": "1h" }], [{ "a": "60m", "b": null }]],
    ]);
    let different = json!([
        [false, null], [0, null], ["0", null], ["1.1", "1.10"], ["1G", "1Gi"], ["1m", "1s"], [[1, 2], [2, 1]],
        [true, "true"], [{ "a": 1 }, { "a": 1, "b": false }],
    ]);
    for (pairs, expected) in [(same, true), (different, false)] {
        for pair in pairs.as_array().unwrap() {
            assert_eq!([equivalent(&pair[0], &pair[1]), equivalent(&pair[1], &pair[0])], [expected; 2], "{pair}");
        }
    }
}

#[test]
fn normalizing_sorts_flags_by_name_and_drops_empty_fields() {
    let map = json!({ "apiServer": { "extraArgs": { "v": 2, "profiling": false }, "certSANs": [] }, "dns": {} });
    assert_eq!(normalize(map), args(&[("profiling", "false"), ("v", "2")]));
    assert_eq!(normalize(args(&[("i", "z"), ("a", ""), ("i", "b")])), args(&[("a", ""), ("i", "z"), ("i", "b")]));
    assert_eq!(normalize(json!({ "etcd": { "local": { "extraArgs": {}, "imageTag": null } } })), Value::Null);
}

#[test]
fn config_map_merge_changes_only_the_fields_that_changed_in_the_cluster_file() {
    let previous = json!({ "maxPods": 100, "podPidsLimit": 1, "evictionHard": { "memory.available": "1Gi" } });
    let desired = json!({ "maxPods": 200, "podPidsLimit": 1, "failSwapOn": false });
    let live = json!({
        "maxPods": 100,
        "podPidsLimit": 7,
        "evictionHard": { "memory.available": "1Gi", "nodefs.available": "5%" },
    });
    assert_eq!(
        applied(&change(&previous, &desired), &live),
        json!({ "maxPods": 200, "podPidsLimit": 7, "failSwapOn": false, "evictionHard": { "nodefs.available": "5%" } })
    );
    assert_eq!(applied(&change(&previous, &desired), &previous), desired, "an emptied parent is removed");
    assert_eq!(applied(&ConfigMapChange::default(), &live), live);
}

#[test]
fn config_map_merge_keeps_equivalent_values_and_replaces_ordinary_lists_entirely() {
    let live = json!({ "syncFrequency": "1m0s", "clusterDNS": ["a", "manual"] });
    let desired = json!({ "syncFrequency": "60s", "clusterDNS": ["b"] });
    let result = applied(&change(&json!({ "clusterDNS": ["a"] }), &desired), &live);
    assert_eq!(result, json!({ "syncFrequency": "1m0s", "clusterDNS": ["b"] }));
}

#[test]
fn merge_replaces_all_values_of_a_flag_in_order_and_keeps_manual_flags() {
    let previous = args(&[("issuer", "a"), ("old", "1")]);
    let desired = args(&[("issuer", "z"), ("issuer", "a"), ("new", "")]);
    let live = args(&[("issuer", "a"), ("manual", "1"), ("issuer", "b"), ("old", "1")]);
    let expected = args(&[("issuer", "z"), ("issuer", "a"), ("manual", "1"), ("new", "")]);
    assert_eq!(applied(&change(&previous, &desired), &live), expected);
}

#[test]
fn merge_writes_flags_as_a_map_for_older_kubeadm_versions() {
    let live = json!({ "apiVersion": "kubeadm.k8s.io/v1beta3", "apiServer": { "extraArgs": { "manual": "1" } } });
    let result = applied(&change(&Value::Null, &args(&[("v", "2")])), &live);
    assert_eq!(result["apiServer"]["extraArgs"], json!({ "manual": "1", "v": "2" }));
}

#[test]
fn merge_treats_sans_as_a_set() {
    let sans = |names: &[&str]| json!({ "apiServer": { "certSANs": names } });
    let result = applied(&change(&sans(&["a", "b"]), &sans(&["c", "b"])), &sans(&["a", "manual", "b"]));
    assert_eq!(result, sans(&["manual", "b", "c"]));
    assert_eq!(applied(&change(&sans(&["a"]), &Value::Null), &sans(&["a", "manual"])), sans(&["manual"]));
}

#[test]
fn config_map_merge_removes_obsolete_fields_that_any_earlier_configuration_had_set() {
    let previous = vec![json!({ "a": 1 }), json!({ "b": 1, "c": 1 })];
    let change = ConfigMapChange { previous, desired: json!({ "a": 1, "c": { "d": 1 } }), overwrite: false };
    assert_eq!(applied(&change, &json!({ "b": 1, "c": 1 })), change.desired);
}

#[test]
fn cluster_configuration_as_uploaded_by_kubeadm_has_no_drift() {
    let fields = json!({
        "certificateValidityPeriod": "24h",
        "featureGates": { "EtcdLearnerMode": true },
        "dns": { "disabled": false },
        "apiServer": {
            "certSANs": ["b.example", "2001:DB8::1"],
            "extraArgs": { "v": 2, "e": "" },
            "extraEnvs": [{ "name": "A", "value": "" }, { "name": "B", "valueFrom": { "fieldRef": { "fieldPath": "p" } } }],
            "extraVolumes": [{ "name": "a", "hostPath": "/a", "mountPath": "/b", "readOnly": false }],
        },
    });
    let live = json!({
        "certificateValidityPeriod": "24h0m0s",
        "imageRepository": "registry.k8s.io",
        "dns": { "disabled": true },
        "etcd": { "local": { "dataDir": "/var/lib/etcd" } },
        "apiServer": {
            "certSANs": ["2001:db8::1", "b.example"],
            "extraArgs": [{ "name": "e", "value": "" }, { "name": "v", "value": "2" }],
            "extraEnvs": [
                { "name": "A" },
                { "name": "B", "valueFrom": { "fieldRef": { "apiVersion": "v1", "fieldPath": "p" } } },
            ],
            "extraVolumes": [{ "name": "a", "hostPath": "/a", "mountPath": "/b" }],
        },
    });
    assert_eq!(described(Component::KubeadmConfig, &live, &fields), [""; 0]);
}

#[test]
fn kubelet_configuration_as_uploaded_by_kubeadm_has_no_drift() {
    let fields = json!({
        "readOnlyPort": 0, "serverTLSBootstrap": false, "rotateCertificates": false, "cgroupDriver": "",
        "clusterDNS": [], "nodeStatusUpdateFrequency": "90s", "resolvConf": "/etc/dns",
        "logging": { "options": { "json": { "infoBufferSize": 1000 } } },
        "reservedMemory": [{ "numaNode": 0, "limits": { "memory": "1024Mi" } }],
    });
    let live = json!({
        "rotateCertificates": true, "cgroupDriver": "systemd", "nodeStatusUpdateFrequency": "1m30s",
        "syncFrequency": "0s", "logging": { "verbosity": 0, "options": { "json": { "infoBufferSize": "1k" } } },
        "reservedMemory": [{ "numaNode": 0, "limits": { "memory": "1Gi" } }],
    });
    assert_eq!(described(Component::KubeletConfig, &live, &fields), [""; 0]);
}

#[test]
fn manual_edits_are_reported_as_drift_and_reverted_only_in_overwrite_mode() {
    let fields = json!({ "imageRepository": "a", "apiServer": { "extraArgs": [{ "name": "v", "value": "2" }] } });
    let live = json!({ "imageRepository": "b", "clusterName": "c", "apiServer": {
        "extraArgs": [{ "name": "profiling", "value": "false" }],
        "certSANs": ["k.example"],
    } });
    assert_eq!(
        described(Component::KubeadmConfig, &live, &fields),
        [
            "kubeadm-config: k.example was added to apiServer.certSANs",
            "kubeadm-config: apiServer.extraArgs.profiling=false",
            "kubeadm-config: apiServer.extraArgs.v was removed",
            "kubeadm-config: imageRepository is \"b\"",
        ]
    );
    assert_eq!(applied(&change(&fields, &fields), &live), live);
    let mut expected = fields.clone();
    expected["clusterName"] = json!("c");
    assert_eq!(applied(&ConfigMapChange { overwrite: true, ..change(&fields, &fields) }, &live), expected);
}

#[test]
fn overwrite_mode_reverts_kubelet_feature_gates_that_the_cluster_file_sets_and_keeps_others() {
    let fields = json!({ "featureGates": { "A": false } });
    let live = json!({ "kind": "KubeletConfiguration", "featureGates": { "A": true, "B": true } });
    let result = applied(&ConfigMapChange { overwrite: true, ..change(&fields, &fields) }, &live);
    assert_eq!(result["featureGates"], json!({ "A": false, "B": true }));
}

#[test]
fn malformed_documents_do_not_cause_a_panic() {
    let documents = json!([null, 1, [1], { "apiServer": 1 }, { "apiServer": { "extraArgs": [1], "extraEnvs": [1] } }]);
    for live in documents.as_array().unwrap() {
        let desired = args(&[("v", "2")]);
        let result = applied(&ConfigMapChange { overwrite: true, ..change(&Value::Null, &desired) }, live);
        assert_eq!(drift(Component::KubeadmConfig, &result, &desired), []);
    }
}
