//! Runs `kubeadm config validate` on rendered files, using the real binary at
//! `$K8S_LAB/bin/kubeadm` (1.31 or later).
//!
//! That binary supports `v1beta4` and the deprecated `v1beta3`. `v1beta2` is covered by golden
//! files only.

use serde_json::{Map, Value};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::super::schema::{Field, KUBELET, PROXY_CONFIGURATION, Shape};
use super::super::{Discovery, JoinInputs, Rendered, init as init_file, join as join_file};
use super::fixtures::{init_for, join_control_plane_for, join_worker_for};
use crate::testing;
use crate::version::ConfigApi;

/// The Kubernetes minor version that the kubelet and kube-proxy schemas are taken from.
const COMPONENTS_MINOR: u32 = 36;
/// Schema fields that the kubeadm version used in end-to-end tests does not support.
const ADDED_AFTER_1_34: [&str; 2] = ["memoryReservationPolicy", "tlsCurvePreferences"];

/// A real kubeadm binary and its detected version.
pub(super) struct Kubeadm {
    program: PathBuf,
    pub(super) version: String,
    minor: u32,
    /// Whether the binary has `--allow-deprecated-api`. If so, it rejects `v1beta3` without that
    /// flag.
    has_deprecation_flag: bool,
}

pub(super) fn kubeadm() -> Kubeadm {
    #[expect(clippy::disallowed_methods, reason = "the kubeadm path depends on the test machine")]
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    let program = PathBuf::from(lab).join("bin/kubeadm");
    let stdout_of =
        |args: &[&str]| String::from_utf8(Command::new(&program).args(args).output().unwrap().stdout).unwrap();
    let version = stdout_of(&["version", "-o", "short"]).trim().to_owned();
    let minor = version.split('.').nth(1).unwrap().parse().unwrap();
    let has_deprecation_flag = stdout_of(&["config", "validate", "--help"]).contains("--allow-deprecated-api");
    Kubeadm { program, version, minor, has_deprecation_flag }
}

/// Runs `kubeadm config validate` on `text`, and returns kubeadm's stderr if validation fails.
pub(super) fn validate(kubeadm: &Kubeadm, directory: &Path, text: &str) -> Result<(), String> {
    let file = directory.join("config.yaml");
    std::fs::write(&file, text).unwrap();
    let output = Command::new(&kubeadm.program)
        .args(["config", "validate"])
        .args(kubeadm.has_deprecation_flag.then_some("--allow-deprecated-api"))
        .arg("--config")
        .arg(&file)
        .output()
        .unwrap();
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

/// Creates an empty discovery file, because kubeadm checks that it exists.
fn with_discovery_file(mut inputs: JoinInputs, directory: &Path) -> JoinInputs {
    let path = directory.join("discovery.conf");
    std::fs::write(&path, "").unwrap();
    inputs.discovery = Discovery::File { path: path.to_str().unwrap().to_owned() };
    inputs
}

fn assert_kubeadm_accepts(render: impl Fn(&str, ConfigApi, &Path) -> Rendered) {
    let kubeadm = kubeadm();
    let directory = tempfile::tempdir().unwrap();
    for api in [ConfigApi::V1Beta3, ConfigApi::V1Beta4] {
        let rendered = render(&kubeadm.version, api, directory.path());
        let verdict = validate(&kubeadm, directory.path(), rendered.file.expose());
        assert_eq!(verdict, Ok(()), "{api:?}:\n{}", rendered.file.expose());
    }
}

#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_accepts_init_config() {
    assert_kubeadm_accepts(|version, api, _| init_file::render_for(api, &init_for(version, api)).unwrap());
}

#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_accepts_worker_join_config() {
    assert_kubeadm_accepts(|version, api, directory| {
        let inputs = with_discovery_file(join_worker_for(version, api), directory);
        join_file::render_for(api, &inputs).unwrap()
    });
}

#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_accepts_control_plane_join_config() {
    assert_kubeadm_accepts(|version, api, _| {
        join_file::render_for(api, &join_control_plane_for(version, api)).unwrap()
    });
}

#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_rejects_unknown_field() {
    let kubeadm = kubeadm();
    let directory = tempfile::tempdir().unwrap();
    let inputs = join_control_plane_for(&kubeadm.version, ConfigApi::V1Beta4);
    let mut text = join_file::render_for(ConfigApi::V1Beta4, &inputs).unwrap().file.expose().to_owned();
    text.push_str("noSuchField: 1\n");
    let verdict = validate(&kubeadm, directory.path(), &text).unwrap_err();
    assert!(verdict.contains("noSuchField"), "{verdict}");
}

/// Builds a sample value for every field of an API version, to check that kubeadm recognises the
/// whole schema.
fn sample_all_fields(fields: &'static [Field], api: ConfigApi, minor: u32) -> Map<String, Value> {
    let known = fields.iter().filter(|field| field.from <= api && api <= field.until && field.since_minor <= minor);
    known.filter_map(|field| Some((field.name.to_owned(), sample(field, api, minor)?))).collect()
}

fn sample(field: &Field, api: ConfigApi, minor: u32) -> Option<Value> {
    Some(match field.shape {
        Shape::Owned(_) | Shape::Open | Shape::Gates => return None,
        Shape::Checked(..) if field.name == "imagePullPolicy" => "Always".into(),
        Shape::Checked(..) if field.name == "imageRepository" => "registry.example.org/k8s".into(),
        Shape::Text if field.name == "timeAdded" => "2026-11-22T00:00:00Z".into(),
        Shape::Text if field.name == "serviceSubnet" => "10.96.0.0/12".into(),
        Shape::Text if field.name == "podSubnet" => "10.244.0.0/16".into(),
        Shape::Text if field.name == "dnsDomain" => "cluster.local".into(),
        Shape::Text if field.name == "criSocket" => "unix:///run/x.sock".into(),
        Shape::Text | Shape::Checked(..) => "/x".into(),
        Shape::Names => vec!["k8s.example.org"].into(),
        Shape::Port => 8443.into(),
        Shape::Number => 1.into(),
        Shape::TextMap => serde_json::json!({ "memory": "1Gi" }),
        Shape::Flag => true.into(),
        Shape::Duration => "5m0s".into(),
        Shape::Texts => vec!["https://192.0.2.1:2379"].into(),
        Shape::Union => vec!["preflight"].into(),
        Shape::Args(_) => serde_json::json!([{ "name": "v", "value": "1" }]),
        Shape::Tree(fields) => sample_all_fields(fields, api, minor).into(),
        Shape::Trees(fields) => Value::from(vec![Value::from(sample_all_fields(fields, api, minor))]),
    })
}

#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_recognises_every_schema_field() {
    let kubeadm = kubeadm();
    let directory = tempfile::tempdir().unwrap();
    for api in [ConfigApi::V1Beta3, ConfigApi::V1Beta4] {
        // Local and external etcd are mutually exclusive.
        for etcd in ["local", "external"] {
            let mut inputs = init_for(&kubeadm.version, api);
            inputs.extra.init = sample_all_fields(super::super::schema::INIT, api, kubeadm.minor).into();
            inputs.extra.cluster = sample_all_fields(super::super::schema::CLUSTER, api, kubeadm.minor).into();
            inputs.extra.cluster["etcd"].as_object_mut().unwrap().retain(|name, _| name == etcd);
            let rendered = init_file::render_for(api, &inputs).unwrap();
            assert_eq!(
                validate(&kubeadm, directory.path(), rendered.file.expose()),
                Ok(()),
                "{}",
                rendered.file.expose()
            );
        }
        let mut inputs = join_control_plane_for(&kubeadm.version, api);
        inputs.extra.join = sample_all_fields(super::super::schema::JOIN, api, kubeadm.minor).into();
        let rendered = join_file::render_for(api, &inputs).unwrap();
        assert_eq!(validate(&kubeadm, directory.path(), rendered.file.expose()), Ok(()), "{}", rendered.file.expose());
    }
}

/// Relies on kubeadm reporting unknown fields in component documents. Null is valid for every type
/// except durations. The kubelet's durations are the fields that kubeadm prints as `0s`, and
/// kube-proxy has one top-level duration.
#[test]
#[ignore = "e2e: needs kubeadm"]
fn real_kubeadm_recognises_all_kubelet_and_proxy_fields() {
    let kubeadm = kubeadm();
    let is_too_new = |name: &str| kubeadm.minor < COMPONENTS_MINOR && ADDED_AFTER_1_34.contains(&name);
    let directory = tempfile::tempdir().unwrap();
    let mut inputs = init_for(&kubeadm.version, ConfigApi::V1Beta4);
    (inputs.extra.kubelet, inputs.extra.proxy) = (Value::Null, Value::Null);
    let rendered = init_file::render_for(ConfigApi::V1Beta4, &inputs).unwrap();
    let defaults = testing::text("config/init-defaults-kubelet.yaml") + "\nconfigSyncPeriod: 0s\n";
    let document = |head: &str, fields: &[Field]| {
        let names = fields
            .iter()
            .map(|field| field.name)
            .filter(|name| !["apiVersion", "kind"].contains(name) && !is_too_new(name));
        let field = |name: &str| match defaults.contains(&format!("\n{name}: 0s\n")) {
            true => format!("{name}: 0s\n"),
            false => format!("{name}: null\n"),
        };
        format!("---\n{head}\n{}", names.map(field).collect::<String>())
    };
    let proxy =
        document("apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration", PROXY_CONFIGURATION);
    let kubelet = document("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration", KUBELET);
    let text = format!("{}{proxy}{kubelet}", rendered.file.expose());
    assert_eq!(validate(&kubeadm, directory.path(), &text), Ok(()));
    let verdict = validate(&kubeadm, directory.path(), &format!("{text}noSuchField: null\n")).unwrap_err();
    assert!(verdict.contains("noSuchField"), "{verdict}");
}
