//! Tests how manual changes are detected, redacted and preserved.

use serde_json::json;

use super::*;
use crate::configuration::{FileVersion, LocalSettings, Settings, config_map::drift};

fn pod(name: &str, flags: &[&str]) -> Value {
    let command: Vec<&str> = std::iter::once(name).chain(flags.iter().copied()).collect();
    json!({
        "metadata": { "name": name, "labels": { "component": name } },
        "spec": {
            "containers": [{
                "name": name,
                "command": command,
                "image": "registry.k8s.io/image:v1",
                "resources": { "requests": { "cpu": "250m" } },
                "volumeMounts": [],
            }],
            "volumes": [],
        },
    })
}

fn with_volume(mut pod: Value, name: &str, path: &str) -> Value {
    let mount = json!({ "name": name, "mountPath": path, "readOnly": true });
    let volume = json!({ "name": name, "hostPath": { "path": path, "type": "DirectoryOrCreate" } });
    pod["spec"]["containers"][0]["volumeMounts"].as_array_mut().unwrap().push(mount);
    pod["spec"]["volumes"].as_array_mut().unwrap().push(volume);
    pod
}

fn manifest(pod: &Value) -> Document {
    Document::of_manifest(Component::ApiServer, pod)
}

fn api_server(flags: &[&str]) -> Document {
    manifest(&pod("kube-apiserver", flags))
}

fn kubelet_changes(config: &Value) -> Vec<Difference> {
    Document::of_kubelet(config).changes_from(&Document::of_kubelet(&Value::Null))
}

fn lines(differences: &[Difference]) -> Vec<String> {
    differences.iter().map(ToString::to_string).collect()
}

fn with_cluster(cluster: Value) -> Settings {
    Settings { cluster, ..Settings::default() }
}

#[test]
fn flag_order_matters_only_among_the_values_of_one_flag() {
    let baseline = api_server(&["--a=1", "--b=true", "--c=x", "--c=y"]);
    assert_eq!(api_server(&["--c=x", "--b", "--c=y", "--a", "1"]), baseline);
    let changes = api_server(&["--b=true", "--c=y", "--c=x", "--d="]).changes_from(&baseline);
    assert_eq!(
        lines(&changes),
        ["kube-apiserver: --a was removed", "kube-apiserver: --c=y --c=x", "kube-apiserver: --d="]
    );
}

#[test]
fn etcd_manifests_are_equivalent_if_they_differ_only_in_details_that_kubeadm_generates() {
    let init = pod("etcd", &["--initial-cluster=a=https://a"]);
    let join = pod("etcd", &["--initial-cluster=a=https://a,b=https://b", "--initial-cluster-state=existing"]);
    let mut join = with_volume(join, "usr-share-ca-certificates", "/usr/share/ca-certificates");
    join["metadata"]["creationTimestamp"] = Value::Null;
    join["status"] = json!({});
    join["spec"]["containers"][0]["resources"]["requests"]["cpu"] = json!(0.25);
    assert_eq!(Document::of_manifest(Component::Etcd, &init), Document::of_manifest(Component::Etcd, &join));
}

#[test]
fn manifest_diff_reports_added_volumes_environment_variables_sidecars_and_labels() {
    let mut live = with_volume(pod("kube-apiserver", &[]), "audit", "/audit");
    live["metadata"]["labels"]["example.com/a"] = json!("b");
    live["spec"]["containers"][0]["env"] = json!([{ "name": "GOGC", "value": "canary" }]);
    live["spec"]["containers"].as_array_mut().unwrap().insert(0, json!({ "name": "kms", "args": ["canary"] }));
    assert_eq!(
        lines(&manifest(&live).changes_from(&api_server(&[]))),
        [
            "kube-apiserver: environment variable GOGC is [redacted]",
            r#"kube-apiserver: volume audit is {"hostPath":"/audit","mountPath":"/audit","name":"audit","pathType":"DirectoryOrCreate","readOnly":true}"#,
            r#"kube-apiserver: metadata.labels."example.com/a" is "b""#,
            "kube-apiserver: spec.containers.kms.args is [redacted]",
            r#"kube-apiserver: spec.containers.kms.name is "kms""#,
        ]
    );
    assert!(!format!("{:?}", manifest(&live)).contains("canary"));
}

#[test]
fn local_change_is_reported_as_lost_only_if_the_new_manifest_does_not_include_it() {
    let baseline = api_server(&["--removed=1", "--upgraded=1"]);
    let live = api_server(&["--kept=1", "--lost=1", "--upgraded=1"]);
    let next = api_server(&["--kept=1", "--removed=1", "--upgraded=2", "--new=1"]);
    assert_eq!(
        lines(&live.dropped_by(&baseline, &next)),
        ["kube-apiserver: --lost=1", "kube-apiserver: --removed was removed"]
    );
}

#[test]
fn handwritten_kubelet_configuration_equals_the_output_of_kubeadm() {
    let rendered = json!({
        "kind": "KubeletConfiguration", "containerRuntimeEndpoint": "unix:///run/a", "syncFrequency": "1m0s",
        "fileCheckFrequency": "0s", "memorySwap": {},
        "logging": { "flushFrequency": 0, "verbosity": 0, "options": { "json": { "infoBufferSize": "0" } } },
    });
    assert_eq!(Document::of_kubelet(&rendered), Document::of_kubelet(&json!({ "syncFrequency": "60s" })));
    assert_eq!(kubelet_changes(&json!({ "failSwapOn": false, "healthzPort": 0, "resolvConf": "" })).len(), 3);
}

#[test]
fn values_that_may_be_secret_or_are_too_long_are_redacted() {
    let value = |flag: &str| api_server(&[flag]).changes_from(&api_server(&[])).remove(0).value.unwrap();
    let long = format!("--a={}", "x".repeat(VALUE_MAX + 1));
    for flag in
        ["--client-secret=x", "--api-key=/Ab/cd", "--url=https://u:p/q@h", "--a=b,password=c", "--a=b\nc", &long]
    {
        assert_eq!(value(flag), REDACTED, "{flag}");
    }
    for flag in [
        "--token-auth-file=/etc/kubernetes/tokens.csv",
        "--enable-bootstrap-token-auth=false",
        "--service-account-max-token-expiration=24h",
        "--authorization-mode=Node,RBAC",
        "--controllers=*,tokencleaner",
        "--oidc-issuer-url=https://login.example",
    ] {
        assert_eq!(value(flag), flag.split_once('=').unwrap().1);
    }
    let header = kubelet_changes(&json!({ "staticPodURLHeader": { "X-Auth": ["canary"] } }));
    assert_eq!(header[0].value.as_deref(), Some(REDACTED));
    let word = api_server(&["--password canary"]).changes_from(&api_server(&[]));
    assert!(!lines(&word).concat().contains("canary"));
}

#[test]
fn field_path_round_trips_through_joining_and_splitting() {
    let path = ["evictionHard", "memory.available", "", "a\"b", "1", "true"].map(str::to_owned);
    assert_eq!(split_path(&join_path(&path)), path);
}

#[test]
fn untrusted_file_name_cannot_inject_newlines_into_a_drift_report() {
    let difference = Difference::of_file("/a\nspec: {}\u{2028}");
    assert_eq!(difference.to_string(), r"file /a\nspec: {}\u{2028} was edited");
    assert_eq!(keep_lines([("", &difference)]).lines().count(), 1);
}

#[test]
fn manually_added_flag_or_volume_is_preserved_only_if_the_cluster_file_has_a_matching_entry() {
    let live = with_volume(pod("kube-apiserver", &["--a=1", "--a=2", "--secret=x"]), "audit", "/audit");
    let changes = manifest(&live).changes_from(&api_server(&[]));
    let kept = |cluster: Value| {
        let settings = with_cluster(cluster);
        changes.iter().map(|it| it.is_kept_by(&settings, "")).collect::<Vec<_>>()
    };
    let volume = json!({
        "name": "audit", "hostPath": "/audit", "mountPath": "/audit", "readOnly": true, "pathType": "DirectoryOrCreate",
    });
    let flags = json!([{ "name": "a", "value": 1 }, { "name": "a", "value": 2 }, { "name": "secret", "value": "y" }]);
    let fields = json!({ "extraArgs": flags, "extraVolumes": [volume] });
    assert_eq!(kept(json!({ "apiServer": fields })), [true; 3]);
    assert_eq!(kept(json!({ "scheduler": fields, "apiServer": { "extraArgs": { "a": "1" } } })), [false; 3]);
}

#[test]
fn manual_removal_of_a_flag_is_preserved_unless_the_cluster_file_sets_that_flag() {
    let removed = api_server(&[]).changes_from(&api_server(&["--a=1"])).remove(0);
    assert!(removed.is_kept_by(&Settings::default(), ""));
    assert!(!removed.is_kept_by(&with_cluster(json!({ "apiServer": { "extraArgs": { "a": "1" } } })), ""));
}

#[test]
fn kubelet_fields_of_a_pool_override_those_of_the_cluster() {
    let change = kubelet_changes(&json!({ "evictionHard": { "memory.available": "1Gi" } })).remove(0);
    let settings = Settings {
        kubelet: json!({ "evictionHard": { "memory.available": "1024Mi" } }),
        pools: [("large".to_owned(), json!({ "evictionHard": { "memory.available": "2Gi" } }))].into(),
        ..Settings::default()
    };
    assert!(change.is_kept_by(&settings, "small"));
    assert!(!change.is_kept_by(&settings, "large"));
}

#[test]
fn manual_edit_of_a_manifest_field_is_preserved_only_by_a_kubeadm_patch_for_that_component() {
    let mut live = pod("kube-apiserver", &[]);
    live["spec"]["priority"] = json!(1);
    let change = manifest(&live).changes_from(&api_server(&[])).remove(0);
    let with_patch = |name: &str| Settings {
        control_plane: LocalSettings { patches: "/p/".to_owned(), kubelet_flags: Vec::new() },
        files: vec![FileVersion { path: format!("/p/{name}"), mode: 0o600, pools: Vec::new(), content_hash: 1 }],
        ..Settings::default()
    };
    assert!(change.is_kept_by(&with_patch("kube-apiserver+json.yaml"), ""));
    assert!(!change.is_kept_by(&with_patch("etcd+json.yaml"), ""));
    assert!(keep_lines([("", &change)]).contains("a kubeadm patch named kube-apiserver+json.yaml"));
}

#[test]
fn suggested_cluster_file_snippet_merges_the_local_changes_of_all_nodes_and_config_maps() {
    let flags = api_server(&["--oidc-issuer-url=https://a", "--v=2"]).changes_from(&api_server(&[]));
    let conflict = api_server(&["--v=4"]).changes_from(&api_server(&[]));
    let kubelet = kubelet_changes(&json!({ "maxPods": 250, "evictionHard": { "memory.available": "1Gi" } }));
    let san = drift(Component::KubeadmConfig, &json!({ "apiServer": { "certSANs": ["k.example"] } }), &Value::Null);
    let proxy = drift(Component::ProxyConfig, &json!({ "mode": "ipvs" }), &json!({ "mode": "nftables" }));
    let all = [&flags, &flags, &conflict, &kubelet, &san, &proxy].into_iter().flatten();
    let expected = r#"# kube-apiserver: --v=4. This conflicts with the value below: choose one.
spec:
  kubeadm:
    cluster:
      apiServer:
        certSANs:
          - k.example
        extraArgs:
          - name: oidc-issuer-url
            value: "https://a"
          - name: v
            value: "2"
    proxy:
      mode: ipvs
  pools:
    - name: large
      kubelet:
        evictionHard:
          memory.available: "1Gi"
        maxPods: 250
"#;
    assert_eq!(keep_lines(all.map(|it| ("large", it))), expected);
    assert_eq!(keep_lines([]), "");
}
