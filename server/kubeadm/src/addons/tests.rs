use std::fmt::Write as _;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::ClusterSpec;
use serde_json::json;

use super::{
    object::{Action, Stage, is_deletable, take_over_fields},
    *,
};

const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { key: hunter2 }\n";

fn parse_with(parser: &mut Parser, name: &str, text: &str) -> Result<Parsed, String> {
    parser.parse(name, "net", [Ok(("cni.yaml".to_owned(), text.to_owned().into()))])
}

fn read(text: &str) -> Result<Objects, String> {
    parse_with(&mut Parser::default(), "cni", text).map(|parsed| parsed.objects)
}

fn mk_object(kind: &str, fields: Value) -> Value {
    let (version, kind) = kind.split_once(' ').unwrap();
    let mut object = json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "a" } });
    json_patch::merge(&mut object, &fields);
    object
}

fn mk_text(values: &[Value]) -> String {
    values.iter().map(|value| format!("{value}\n---\n")).collect()
}

fn mk_workload(kind: &str, pod: Value) -> Value {
    mk_object(&format!("apps/v1 {kind}"), json!({ "spec": { "template": { "spec": pod } } }))
}

fn one(value: Value) -> Object {
    read(&mk_text(&[value])).unwrap().get(0).unwrap()
}

fn mk_spec(pods: &str) -> ClusterSpec {
    let mut spec = ClusterSpec::default();
    (spec.kubernetes.pod_subnet, spec.kubernetes.endpoint) = (pods.into(), "[2001:db8::1]:6443".into());
    spec
}

#[test]
fn limit_on_values_applies_to_each_document() {
    let object = |count| format!("{SECRET}list: [{}]\n---\n", "1,".repeat(count));
    assert_eq!(read(&object(DOCUMENT_NODES_MAX / 2).repeat(2)).unwrap().count(), 2);
    let error = read(&object(DOCUMENT_NODES_MAX)).err().unwrap();
    assert!(error.contains("cni.yaml: the YAML document at line 5 exceeds the limit of 60000"), "{error}");
    let error = read(&"{kind: List, items: []}\n---\n".repeat(DOCUMENTS_MAX + 1)).err().unwrap();
    assert!(error.contains("limit of 1024 YAML documents"), "{error}");
}

#[test]
fn node_images_are_those_of_daemon_sets_for_all_linux_nodes() {
    let containers = json!([{ "image": "cni" }, { "image": "node" }, { "image": "local", "imagePullPolicy": "Never" }]);
    let linux = json!({ "kubernetes.io/os": "linux" });
    let objects = read(&mk_text(&[
        mk_workload(
            "DaemonSet",
            json!({ "nodeSelector": linux, "initContainers": [{ "image": "cni" }], "containers": containers }),
        ),
        mk_workload("DaemonSet", json!({ "nodeSelector": { "gpu": "true" }, "containers": [{ "image": "driver" }] })),
        mk_workload("Deployment", json!({ "containers": [{ "image": "operator" }] })),
    ]));
    assert_eq!(objects.unwrap().node_images(), ["cni", "node"]);
}

#[test]
fn images_are_those_of_all_workloads_that_may_run_on_the_architecture() {
    let pod = |image: &str, selector: Value| json!({ "nodeSelector": selector, "containers": [{ "image": image }] });
    let job = json!({ "spec": { "template": { "spec": pod("cron", Value::Null) } } });
    let objects = read(&mk_text(&[
        mk_object("v1 Pod", json!({ "spec": { "containers": [{ "image": "pod", "imagePullPolicy": "Always" }] } })),
        mk_workload("DaemonSet", pod("driver", json!({ "gpu": "true", "kubernetes.io/arch": "amd64" }))),
        mk_workload("DaemonSet", pod("arm", json!({ "kubernetes.io/arch": "arm64" }))),
        mk_workload("DaemonSet", pod("windows", json!({ "kubernetes.io/os": "windows" }))),
        mk_object("batch/v1 CronJob", json!({ "spec": { "jobTemplate": job } })),
    ]));
    let expected = [("pod", Some("Always")), ("driver", None), ("cron", None)];
    assert_eq!(
        objects.unwrap().images("amd64"),
        expected.map(|(image, policy)| (image.into(), policy.map(Into::into)))
    );
}

#[test]
fn images_in_the_settings_of_an_operator_are_found() {
    let arguments = ["--engine=example/engine:v1.2", "https://example.org/a:1.2", "10.0.0.0/8", "cache/redis:6379"];
    let objects = read(&mk_text(&[
        mk_workload("Deployment", json!({ "containers": [{ "image": "example/operator:v1.2", "args": arguments }] })),
        mk_object("v1 ConfigMap", json!({ "data": { "settings": "driver: \"quay.example/csi/driver:v3.1\"\n" } })),
    ]));
    let found: Vec<String> = objects.unwrap().mentioned_images().iter().map(ToString::to_string).collect();
    assert_eq!(found, ["docker.io/example/engine:v1.2", "quay.example/csi/driver:v3.1"]);
}

#[test]
fn manifests_are_parsed_the_same_way_as_kubectl_parses_them() {
    let comments = "# a licence\n".repeat(200);
    let list = r#"{"kind":"List","items":[{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b"}}]}"#;
    let text =
        format!("{comments}---\n---\n{SECRET}{comments}mode: 0400\nword: '0400'\na: 1\na: 2\n---\n{list}\n---\n");
    let objects = read(&text).unwrap();
    let secret = objects.get(0).unwrap().value;
    assert_eq!([&secret["mode"], &secret["word"], &secret["a"]], [&json!(256), &json!("0400"), &json!(2)]);
    assert_eq!(objects.ids()[1].to_string(), "Pod net/b");
    assert!(Objects::unpack(&objects.pack().unwrap()).unwrap() == objects);
}

#[test]
fn errors_give_the_file_and_position_but_do_not_quote_the_content() {
    for (text, why) in [
        (SECRET.replace("hunter2 }", "[hunter2 }"), "cni.yaml: it can't be read as YAML at line 4"),
        (SECRET.replace("hunter2", "[hunter2]"), "cni.yaml: object 1 is a Secret with a non-string value"),
        (format!("{SECRET}---\nhunter2"), "cni.yaml: object 2 has no apiVersion"),
        (SECRET.replace("name:", "generateName:"), "cni.yaml: object 1 has no metadata.name"),
        (SECRET.replace("name: a", "name: hunter2/status"), "cni.yaml: object 1 has an invalid metadata.name"),
        (SECRET.replace("v1", "v1/../hunter2"), "cni.yaml: object 1 has an invalid apiVersion"),
        (
            SECRET.replace("name: a", "name: a, namespace: hunter2/b"),
            "cni.yaml: object 1 has an invalid metadata.namespace",
        ),
        (SECRET.replace("hunter2", "'${MUSTER_HOST} hunter2'"), "${MUSTER_HOST} is not a placeholder"),
        ("# hunter2\n".to_owned(), "cni.yaml: it holds no Kubernetes object"),
    ] {
        let message = read(&text).err().unwrap();
        assert!(message.starts_with(&format!("add-on cni: {why}")) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn only_install_and_upgrade_hooks_are_kept_and_they_run_around_the_other_objects() {
    let hook = |events: &str| {
        let annotations = json!({ "helm.sh/hook": events, "helm.sh/hook-weight": "-5" });
        mk_object("batch/v1 Job", json!({ "metadata": { "annotations": annotations } }))
    };
    let never = ["pre-delete", "post-delete", "pre-rollback,post-rollback", "test", "test-success"].map(hook);
    let parsed = parse_with(&mut Parser::default(), "cni", &mk_text(&never)).unwrap();
    assert_eq!((parsed.objects.count(), parsed.skipped_hooks.len()), (0, never.len()));
    let both = one(hook("pre-delete, post-install, pre-upgrade"));
    assert_eq!([both.stage(Action::Install), both.stage(Action::Upgrade)], [Stage::PostHooks(-5), Stage::PreHooks(-5)]);
    let upgrade = one(hook("pre-upgrade"));
    assert!(upgrade.is_hook_job() && upgrade.is_created_by(Action::Upgrade) && !upgrade.is_created_by(Action::Install));
}

#[test]
fn secret_values_are_redacted_in_both_encodings() {
    let mut secret = read(SECRET).unwrap().get(0).unwrap();
    secret.normalise();
    assert_eq!(secret.value["data"]["key"], "aHVudGVyMg==");
    assert_eq!(secret.redact("not hunter2 or aHVudGVyMg=="), "not [redacted] or [redacted]");
}

#[test]
fn objects_of_the_wrong_shape_are_left_for_the_api_server_to_refuse() {
    let mut secret = one(mk_object(
        "v1 Secret",
        json!({ "type": 1, "stringData": { "a": "b" }, "metadata": { "annotations": [] } }),
    ));
    let mut set = one(mk_object("apps/v1 DaemonSet", json!({ "spec": "none", "metadata": { "labels": 1 } })));
    for object in [&mut secret, &mut set] {
        object.normalise();
        object.assign_to_release("a", "b");
        object.restart_with_endpoint("a:1");
    }
    assert_eq!([&secret.value["metadata"]["annotations"], &set.value["spec"]], [&json!([]), &json!("none")]);
}

#[test]
fn nothing_that_holds_data_or_belongs_to_kubeadm_is_deletable() {
    let claims = json!({ "spec": { "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Delete" } } });
    let kinds = ["v1 Namespace", "v1 PersistentVolume", "v1 PersistentVolumeClaim", "ceph.rook.io/v1 CephCluster"];
    let kinds = kinds
        .into_iter()
        .chain(["apiextensions.k8s.io/v1 CustomResourceDefinition", "gateway.networking.k8s.io/v1 Gateway"]);
    let protected = kinds.map(|kind| mk_object(kind, json!({}))).chain([
        mk_object("apps/v1 StatefulSet", claims),
        mk_object("v1 Secret", json!({ "metadata": { "annotations": { "helm.sh/resource-policy": "keep" } } })),
        mk_object("apps/v1 Deployment", json!({ "metadata": { "managedFields": [{ "manager": "kubeadm" }] } })),
    ]);
    for object in protected.map(one) {
        assert!(!is_deletable(&object.id, &object.value), "{}", object.id);
    }
    let set = one(mk_object("apps/v1 StatefulSet", json!({})));
    assert!(is_deletable(&set.id, &set.value));
}

#[test]
fn identity_of_a_cluster_scoped_object_does_not_depend_on_any_namespace() {
    let role = mk_object("rbac.authorization.k8s.io/v1 ClusterRole", json!({ "metadata": { "namespace": "other" } }));
    assert_eq!(one(role).id.to_string(), "ClusterRole a");
}

#[test]
fn fields_of_installers_are_taken_over_and_those_of_edits_are_not() {
    let entry = |manager: &str, operation: &str, fields: Value| json!({ "manager": manager, "operation": operation, "apiVersion": "v1", "fieldsV1": { "f:data": fields } });
    let edit = entry("kubectl-edit", "Update", json!({ "f:c": {} }));
    let entries =
        json!([entry("helm", "Update", json!({ "f:a": {} })), entry("muster", "Apply", json!({ "f:b": {} })), edit]);
    let merged = take_over_fields(&entries, "muster", &["helm"]).unwrap();
    assert_eq!(merged, [edit, entry("muster", "Apply", json!({ "f:a": {}, "f:b": {} }))]);
    assert_eq!(take_over_fields(&json!(merged), "muster", &["helm", "muster"]), None);
}

#[test]
fn placeholders_take_the_values_of_the_cluster() {
    let names = ["ENDPOINT", "ENDPOINT_HOST", "ENDPOINT_PORT", "POD_SUBNET", "POD_SUBNET_IPV4", "POD_SUBNET_IPV6"];
    let text = names.map(|name| format!("${{MUSTER_{name}}}")).join(" ") + " ${HOME}";
    let objects = read(&mk_text(&[mk_object("v1 ConfigMap", json!({ "data": { "a": text } }))])).unwrap();
    let resolve = |pods| objects.resolve(&mk_spec(pods), "[2001:db8::1]:6443").map(|it| it.get(0).unwrap().value);
    let expected = "[2001:db8::1]:6443 2001:db8::1 6443 10.0.0.0/16,fd00::/56 10.0.0.0/16 fd00::/56 ${HOME}";
    assert_eq!(resolve("10.0.0.0/16,fd00::/56").unwrap()["data"]["a"], expected);
    assert!(resolve("10.0.0.0/16").unwrap_err().starts_with("${MUSTER_POD_SUBNET_IPV6} has no value"));
}

#[test]
fn network_plugins_that_do_not_fit_the_cluster_get_a_warning() {
    let flannel = |network: &str| {
        mk_object("v1 ConfigMap", json!({ "data": { "net-conf.json": json!({ "Network": network }).to_string() } }))
    };
    let variables = json!([{ "name": "CALICO_IPV4POOL_CIDR", "value": "192.168.0.0/16" }]);
    let pools = json!({ "spec": { "calicoNetwork": { "ipPools": [{ "cidr": "192.168.0.0/16" }] } } });
    let cilium = mk_object("v1 ConfigMap", json!({ "data": { "cluster-pool-ipv4-cidr": "10.0.0.0/8" } }));
    let warning = |spec: &ClusterSpec, object: Value| {
        let parsed = parse_with(&mut Parser::default(), "cni", &mk_text(&[object])).unwrap();
        warnings::find(spec, &[parsed]).unwrap().concat()
    };
    let mut without_proxy = mk_spec("10.244.0.0/16");
    without_proxy.kubeadm.init = json!({ "skipPhases": ["addon/kube-proxy"] });
    let (default, other) = (mk_spec("10.244.0.0/16"), mk_spec("192.168.0.0/15"));
    let calico = mk_workload("DaemonSet", json!({ "containers": [{ "env": variables }] }));
    let operator = mk_object("operator.tigera.io/v1 Installation", pools);
    for (spec, object, expected) in [
        (&other, flannel("10.244.0.0/16"), "ConfigMap net/a uses 10.244.0.0/16 for Pods"),
        (&mk_spec(""), flannel("10.244.0.0/16"), "needs a Pod CIDR on each Node"),
        (&without_proxy, flannel("10.244.0.0/16"), "needs kube-proxy"),
        (&default, calico.clone(), "uses 192.168.0.0/16"),
        (&default, operator.clone(), "uses 192.168.0.0/16"),
        (&default, cilium, "uses 10.0.0.0/8"),
    ] {
        assert!(warning(spec, object).contains(expected), "{expected}");
    }
    for object in [flannel("${MUSTER_POD_SUBNET_IPV4}"), calico, operator] {
        assert_eq!(warning(&other, object), "");
    }
}

#[test]
fn object_in_two_addons_gets_a_warning_unless_it_is_a_namespace() {
    let text = format!("{SECRET}---\n{}", mk_object("v1 Namespace", json!({})));
    let both = ["one", "two"].map(|name| parse_with(&mut Parser::default(), name, &text).unwrap());
    let expected = "add-on two: add-on one also has Secret net/a, so the one that changed last wins";
    assert_eq!(warnings::find(&mk_spec(""), &both).unwrap(), [expected]);
}

#[test]
#[ignore = "e2e: slow"]
fn addons_are_accepted_up_to_the_size_limits_and_rejected_above_them() {
    let mut text = "apiVersion: v1\nkind: CustomResourceDefinition\nmetadata: { name: a }\n".to_owned();
    (0..40).for_each(|depth| writeln!(text, "{:depth$}properties:", "").unwrap());
    let description = "is described at some length here just as the fields of real definitions are described.";
    (0..9_000)
        .for_each(|at| writeln!(text, "{:40}f{at}: {{ type: string, description: {at} {description} }}", "").unwrap());
    assert!(text.len() > 1_400_000 && read(&text).is_ok());
    assert!(read(&"#".repeat(YAML_BYTES_MAX + 1)).err().unwrap().contains("more than 8192 KiB: split it"));
    assert!(read(&SECRET.replace("hunter2", &"a".repeat(JSON_BYTES_MAX))).err().unwrap().contains("KiB as JSON"));
    let noisy = |bytes| {
        let mut noise = vec![0; bytes];
        aws_lc_rs::rand::fill(&mut noise).unwrap();
        SECRET.replace("hunter2", &format!("'{}'", STANDARD.encode(noise)))
    };
    assert!(read(&noisy(SECRET_BYTES_MAX + 1)).err().unwrap().contains("it takes more than 512 KiB compressed"));
    let (mut parser, text) = (Parser::default(), noisy(400_000));
    let errors = ["a", "b", "c"].map(|name| parse_with(&mut parser, name, &text).err().unwrap_or_default());
    assert!(
        errors[1].is_empty() && errors[2].starts_with("the add-ons take more than 1024 KiB compressed"),
        "{errors:?}"
    );
}

#[test]
fn secret_whose_data_the_api_server_would_quote_is_refused() {
    for data in ["data: [CANARY]", "stringData: CANARY", "data: { key: [CANARY] }"] {
        let text = format!("{{ apiVersion: v1, kind: Secret, metadata: {{ name: a }}, {data} }}");
        let error = Parser::default().parse("a", "default", [Ok(("a.yaml".into(), text.into()))]).err().unwrap();
        assert!(error.contains("is a Secret") && !error.contains("CANARY"), "{error}");
    }
}
