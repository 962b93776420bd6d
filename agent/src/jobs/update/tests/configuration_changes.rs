//! Tests for configuration changes, local changes and the drift report.

use muster_model::configuration::config_map::{ConfigMapChange, Flag};
use muster_model::configuration::encryption::Key;
use muster_model::configuration::{
    APPLIED_PATH, CHANGE_PATH, ConfigurationChange, DEFAULT_PATCHES, NodeConfiguration, POOL_PATCH, Part,
};
use muster_model::maintenance::upgrade::CLEARED_KEYS_VALID_MS;
use serde_json::json;
use zeroize::Zeroizing;

use super::scripted::mk_certificate;
use super::*;
use crate::host::static_pods::API;
use crate::instruction::PayloadFile;
use crate::jobs::update::transaction::PREVIOUS;
use crate::preflight::Preflight;

pub(super) const POLICY: &str = "/etc/kubernetes/files/policy.yaml";
pub(super) const KEYS: &str = "/etc/kubernetes/files/keys.yaml";

/// One generation of a node's configuration.
#[derive(Clone, Default)]
pub(super) struct Generation {
    pub(super) number: u64,
    /// The `ClusterConfiguration` fields.
    pub(super) cluster: Value,
    /// The pool's kubelet settings.
    pub(super) pool: Value,
    pub(super) kubelet_flags: Vec<Flag>,
    /// The path and content of each managed file of the control plane.
    pub(super) files: Vec<(&'static str, String)>,
    pub(super) overwrite_drift: bool,
    pub(super) cleared_keys: Vec<Key>,
    pub(super) force: bool,
    pub(super) probe: bool,
}

impl Generation {
    /// Creates a generation that sets one API server flag and mounts the managed files.
    pub(super) fn with_flag(number: u64, name: &str, value: &str) -> Self {
        let volume =
            json!({ "name": "files", "hostPath": "/etc/kubernetes/files", "mountPath": "/etc/kubernetes/files" });
        let cluster =
            json!({ "apiServer": { "extraArgs": [{ "name": name, "value": value }], "extraVolumes": [volume] } });
        Self { number, cluster, ..Self::default() }
    }

    pub(super) fn with_audit(number: u64, policy: &str) -> Self {
        Self { files: vec![(POLICY, policy.to_owned())], ..Self::with_flag(number, "audit-policy-file", POLICY) }
    }

    pub(super) fn with_keys(number: u64, providers: &[&str]) -> Self {
        Self { files: vec![(KEYS, mk_keys(providers))], ..Self::with_flag(number, "encryption-provider-config", KEYS) }
    }

    /// Runs a job for this generation on a control plane node.
    pub(super) async fn run(&self, host: &Arc<Scripted>, kind: JobKind) -> Result<(), Failure> {
        let patch = (!self.pool.is_null()).then(|| (format!("{DEFAULT_PATCHES}/{POOL_PATCH}"), self.pool.to_string()));
        let part = Part { generation: self.number, digest: self.number.to_string(), ..Part::default() };
        let node = NodeConfiguration {
            node_name: "n1".to_owned(),
            host_generation: 0,
            endpoint: String::new(),
            control_plane: Part {
                files: self.files.iter().map(|(path, _)| (*path).to_owned()).collect(),
                ..part.clone()
            },
            kubelet: Part {
                patches: patch.as_ref().map(|_| DEFAULT_PATCHES.to_owned()).unwrap_or_default(),
                files: patch.iter().map(|(path, _)| path.clone()).collect(),
                flags: self.kubelet_flags.clone(),
                ..part
            },
        };
        let previous = vec![host.world().cluster.clone()];
        let cluster = ConfigMapChange { previous, desired: self.cluster.clone(), overwrite: false };
        let change = json!(ConfigurationChange { node, cluster, ..ConfigurationChange::default() }).to_string();
        let files = self.files.iter().map(|(path, content)| ((*path).to_owned(), content.clone()));
        let files = files.chain(patch).chain([(CHANGE_PATH.to_owned(), change)]).map(|(path, content)| PayloadFile {
            path,
            mode: 0o600,
            content: Zeroizing::new(content.into_bytes()),
            transient: false,
        });
        let payload = Payload { files: files.collect(), ..Payload::default() };
        let (generation, overwrite_drift) = (self.number, self.overwrite_drift);
        let cleared_keys = self.cleared_keys.clone();
        let target = Target {
            generation,
            overwrite_drift,
            cleared_keys,
            force: self.force,
            probe: self.probe,
            control_plane: true,
            ..Target::default()
        };
        Box::pin(execute_with(host, kind, &target, payload)).await
    }
}

pub(super) fn mk_keys(providers: &[&str]) -> String {
    let provider = |name: &&str| match *name {
        "identity" => json!({ "identity": {} }),
        _ => json!({ "secretbox": { "keys": [{ "name": name, "secret": format!("{}=", "A".repeat(43)) }] } }),
    };
    let resources =
        json!([{ "resources": ["secrets"], "providers": providers.iter().map(provider).collect::<Value>() }]);
    json!({ "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": resources })
        .to_string()
}

/// Creates a control plane node that has an applied configuration but no baseline.
pub(super) fn mk_adopted() -> (Arc<Scripted>, Target) {
    let (host, target) = mk_machine(true);
    let node = NodeConfiguration { node_name: "n1".to_owned(), ..NodeConfiguration::default() };
    host.world().write(APPLIED_PATH, &json!(node).to_string());
    (host, target)
}

/// Returns the preflight report of a newly started agent.
pub(super) async fn report(host: &Arc<Scripted>) -> Preflight {
    let kubeadm = Kubeadm::new(host.clone());
    kubeadm.drift.allow_rendering();
    Box::pin(kubeadm.preflight(JoinProgress { joined: true, begun: true })).await
}

fn set_command_by_hand(host: &Scripted, words: &[&str]) {
    let mut pod: Value = serde_json::from_str(&mk_manifest(API.name, OLD)).unwrap();
    pod["spec"]["containers"][0]["command"] = json!(words);
    host.world().write(&API.manifest(), &pod.to_string());
}

pub(super) fn take_signals(host: &Scripted) -> Vec<String> {
    let signals = calls(host, &["TERM", "systemctl stop"]);
    host.world().calls.clear();
    signals
}

#[tokio::test(start_paused = true)]
async fn configuration_change_restarts_only_the_pods_whose_manifest_or_mounted_file_differs() {
    let (host, _) = mk_adopted();
    let restart = ["systemctl stop kubelet", "TERM kube-apiserver"];
    let first = Generation::with_audit(1, "one");
    first.run(&host, PrepareUpdate).await.unwrap();
    assert!(!host.exists(POLICY) && take_signals(&host).is_empty());
    first.run(&host, UpdateControlPlane).await.unwrap();
    assert!(calls(&host, &["kubeadm upgrade", "certs"]).is_empty());
    assert_eq!(take_signals(&host), restart);
    Generation::with_audit(2, "two").run(&host, UpdateControlPlane).await.unwrap();
    assert_eq!(take_signals(&host), restart);
    Generation::with_audit(3, "two").run(&host, UpdateControlPlane).await.unwrap();
    assert!(take_signals(&host).is_empty());
    let seen = report(&host).await;
    assert_eq!((seen.generation, seen.control_plane_digest.as_str(), seen.kubelet_digest.as_str()), (3, "3", ""));
    assert_eq!((seen.drift.len(), seen.drift_error.as_str()), (0, ""));
    Generation { number: 4, ..Generation::default() }.run(&host, UpdateControlPlane).await.unwrap();
    assert!(!host.exists(POLICY));
    assert!(!host.world().files.keys().any(|path| path.contains("dryrun") || path.starts_with(render::WORK)));
}

#[tokio::test(start_paused = true)]
async fn patch_that_a_manual_upgrade_dropped_is_reported_as_drift_until_it_is_overwritten() {
    let (host, _) = mk_adopted();
    let generation = Generation { number: 1, pool: json!({ "maxPods": 50 }), ..Generation::default() };
    generation.run(&host, UpdateKubelet).await.unwrap();
    take_signals(&host);
    host.world().write("/usr/bin/kubeadm", NEW);
    PODS.iter().for_each(|pod| host.world().write(&pod.manifest(), &mk_manifest(pod.name, NEW)));
    host.world().write(SETTINGS, "{}");
    let drift = Vec::from_iter(report(&host).await.drift.iter().map(ToString::to_string));
    assert!(matches!(&drift[..], [only] if only.ends_with("maxPods was removed")), "{drift:?}");
    assert!(host.world().file(SETTINGS) == "{}" && take_signals(&host).is_empty());

    Generation { overwrite_drift: true, ..generation }.run(&host, UpdateKubelet).await.unwrap();
    assert!(host.world().file(SETTINGS).contains("\"maxPods\":50"));
    assert!(report(&host).await.drift.is_empty());
}

#[tokio::test(start_paused = true)]
async fn checkpoint_of_another_cpu_manager_policy_is_deleted_only_on_a_drained_node() {
    const CHECKPOINT: &str = "/var/lib/kubelet/cpu_manager_state";
    let (host, _) = mk_adopted();
    host.world().write(CHECKPOINT, r#"{"policyName":"none"}"#);
    host.world().write(SETTINGS, r#"{"cpuManagerPolicy":"static"}"#);
    let failure = Generation::with_audit(1, "one").run(&host, UpdateControlPlane).await.unwrap_err();
    assert!(failure.cause == Cause::LocalChanges && failure.message.contains(CHECKPOINT), "{failure:?}");
    assert!(host.exists(CHECKPOINT) && !host.exists(POLICY) && take_signals(&host).is_empty());

    host.world().write(SETTINGS, "{}");
    let generation = Generation { number: 2, pool: json!({ "cpuManagerPolicy": "static" }), ..Generation::default() };
    generation.run(&host, UpdateKubelet).await.unwrap();
    assert!(!host.exists(CHECKPOINT));
}

#[tokio::test(start_paused = true)]
async fn kubelet_change_applies_the_pool_patch_and_flags_without_restarting_static_pods() {
    let (host, _) = mk_adopted();
    host.world().write(KUBELET_FLAGS, "KUBELET_KUBEADM_ARGS=\"--node-ip=::1\"\n");
    let kubelet_flags = vec![Flag { name: "v".to_owned(), value: "4".to_owned() }];
    let first = Generation { number: 1, pool: json!({ "maxPods": 50 }), kubelet_flags, ..Generation::default() };
    first.run(&host, UpdateKubelet).await.unwrap();
    assert!(host.world().file(SETTINGS).contains("\"maxPods\":50"));
    assert_eq!(host.world().file(KUBELET_FLAGS), "KUBELET_KUBEADM_ARGS=\"--node-ip=::1 --v=4\"\n");
    assert_eq!(take_signals(&host), ["systemctl stop kubelet"]);
    Generation { number: 2, ..first }.run(&host, UpdateKubelet).await.unwrap();
    assert!(take_signals(&host).is_empty());
    Generation { number: 3, ..Generation::default() }.run(&host, UpdateKubelet).await.unwrap();
    assert!(
        !host.world().file(SETTINGS).contains("maxPods") && !host.exists(&format!("{DEFAULT_PATCHES}/{POOL_PATCH}"))
    );
    assert_eq!(host.world().file(KUBELET_FLAGS), "KUBELET_KUBEADM_ARGS=\"--node-ip=::1\"\n");
}

#[tokio::test(start_paused = true)]
async fn upgrade_fails_on_local_changes_unless_told_to_overwrite_them_and_then_backs_up_the_files() {
    let (host, target) = mk_adopted();
    set_command_by_hand(&host, &["--oidc-client-id=kubernetes"]);
    host.world().write(SETTINGS, "maxPods: 250");
    assert_eq!(report(&host).await.drift.len(), 2);
    for (kind, words) in
        [(PrepareUpdate, "--oidc-client-id"), (UpdateControlPlane, "--oidc"), (UpdateKubelet, "maxPods")]
    {
        let failure = execute(&host, kind, &target).await.unwrap_err();
        assert!(failure.cause == Cause::LocalChanges && failure.message.contains(words), "{failure:?}");
    }
    assert!(take_signals(&host).is_empty());
    execute(&host, UpdateControlPlane, &Target { overwrite_drift: true, ..target }).await.unwrap();
    for words in ["--oidc-client-id", "maxPods: 250"] {
        assert!(
            host.world().files.iter().any(|(path, text)| path.starts_with(PREVIOUS) && text.contains(words)),
            "{words}"
        );
    }
    assert!(report(&host).await.drift.is_empty());
}

#[tokio::test(start_paused = true)]
async fn manually_added_flag_stops_being_drift_without_a_restart_once_the_configuration_sets_it() {
    let (host, _) = mk_adopted();
    set_command_by_hand(&host, &[API.name, "--profiling=false"]);
    let cluster = json!({ "apiServer": { "extraArgs": [{ "name": "profiling", "value": "false" }] } });
    Generation { number: 1, cluster, ..Generation::default() }.run(&host, UpdateControlPlane).await.unwrap();
    assert!(take_signals(&host).is_empty() && report(&host).await.drift.is_empty());
}

#[tokio::test(start_paused = true)]
async fn file_that_was_written_or_edited_by_hand_is_replaced_only_if_told_to_overwrite() {
    let (host, _) = mk_adopted();
    host.world().write(POLICY, "older");
    let failure = Generation::with_audit(1, "one").run(&host, PrepareUpdate).await.unwrap_err();
    assert!(failure.cause == Cause::LocalChanges && failure.message.contains(POLICY), "{failure:?}");
    Generation { overwrite_drift: true, ..Generation::with_audit(1, "one") }
        .run(&host, UpdateControlPlane)
        .await
        .unwrap();
    assert!(host.world().files.iter().any(|(path, text)| path.starts_with(PREVIOUS) && text == "older"));
    host.world().write(POLICY, "edited");
    assert_eq!(report(&host).await.drift[0].name, POLICY);
    let failure = Generation::with_audit(2, "two").run(&host, PrepareUpdate).await.unwrap_err();
    assert!(failure.cause == Cause::LocalChanges && failure.message.contains(POLICY), "{failure:?}");
    Generation { overwrite_drift: true, ..Generation::with_audit(1, "one") }
        .run(&host, UpdateControlPlane)
        .await
        .unwrap();
    assert_eq!(host.world().file(POLICY), "one");
}

#[tokio::test(start_paused = true)]
async fn only_the_five_newest_backups_of_replaced_configuration_files_are_kept() {
    let (host, _) = mk_adopted();
    for number in 1..=8 {
        Generation::with_audit(number, &number.to_string()).run(&host, UpdateControlPlane).await.unwrap();
    }
    let world = host.world();
    let kept = world.files.iter().filter(|(path, _)| path.starts_with(PREVIOUS) && path.ends_with(POLICY));
    assert_eq!(Vec::from_iter(kept.map(|(_, text)| text.as_str())), ["3", "4", "5", "6", "7"]);
}

#[tokio::test(start_paused = true)]
async fn preparing_a_configuration_change_reports_settings_that_are_known_to_fail() {
    let volume = json!({ "name": "a", "hostPath": "/missing", "mountPath": "/a", "pathType": "File" });
    let cases = [
        (json!({ "apiServer": { "extraVolumes": [volume] } }), "mounts /missing, which does not exist"),
        (json!({ "apiServer": { "extraArgs": [{ "name": "a", "value": POLICY }] } }), "does not mount that file"),
        (json!({ "apiServer": { "certSANs": ["new.example"] } }), "ca.key is missing"),
        (json!({ "etcd": { "local": { "imageTag": "3.5.9-0" } } }), "only select a newer patch release"),
        (json!({ "etcd": { "local": { "imageTag": "3.6.5-0" } } }), "only select a newer patch release"),
        (json!({ "etcd": { "local": { "imageTag": "3.5.99-0" } } }), "r/etcd:3.5.99-0 can't be pulled"),
        (json!({ "featureGates": { "RootlessControlPlane": true } }), "cannot render the new configuration"),
    ];
    for (cluster, words) in cases {
        let (host, _) = mk_adopted();
        host.world().write("/etc/kubernetes/pki/apiserver.crt", &mk_certificate(&["kubernetes"]));
        host.world().refusal = Some(("PULL", "not found"));
        let failure =
            Generation { cluster, ..Generation::with_audit(1, "") }.run(&host, PrepareUpdate).await.unwrap_err();
        assert!(failure.message.contains(words), "{words}: {failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn certificate_gets_the_configured_sans_and_keeps_those_added_by_hand() {
    let (host, _) = mk_adopted();
    host.world().cluster = json!({ "apiServer": { "certSANs": ["old.example"] } });
    host.world()
        .write("/etc/kubernetes/pki/apiserver.crt", &mk_certificate(&["kubernetes", "old.example", "192.0.2.9"]));
    host.world().write("/etc/kubernetes/pki/ca.key", "CA key");
    let cluster = json!({ "apiServer": { "certSANs": ["New.example"] } });
    let first = Generation { number: 1, cluster, ..Generation::default() };
    first.run(&host, UpdateControlPlane).await.unwrap();
    assert!(host.world().file(render::CONFIG).contains(r#""certSANs":["192.0.2.9","kubernetes","new.example"]"#));
    assert_eq!(host.world().file("/etc/kubernetes/pki/apiserver.key"), "new key");
    assert_eq!(host.world().files.values().filter(|text| *text == "CA key").count(), 1);
    assert_eq!(take_signals(&host), ["systemctl stop kubelet", "TERM kube-apiserver"]);
    Generation { number: 2, ..first }.run(&host, UpdateControlPlane).await.unwrap();
    assert!(take_signals(&host).is_empty());
}

#[tokio::test(start_paused = true)]
async fn encryption_key_must_be_added_for_decryption_before_the_api_server_may_encrypt_with_it() {
    let (host, _) = mk_adopted();
    let failure = Generation::with_keys(1, &["a", "identity"]).run(&host, UpdateControlPlane).await.unwrap_err();
    assert!(failure.message.contains("would store data") && !failure.message.contains("AAAA"), "{failure:?}");
    for (number, providers) in [(2, &["identity", "a"][..]), (3, &["a", "identity"][..])] {
        Generation::with_keys(number, providers).run(&host, UpdateControlPlane).await.unwrap();
    }
    let keys = report(&host).await.encryption_keys;
    assert_eq!(Vec::from_iter(keys.iter().map(|key| key.provider.as_str())), ["secretbox", "identity"]);
}

#[tokio::test(start_paused = true)]
async fn update_removes_only_the_encryption_keys_that_its_job_lists_as_cleared() {
    let (host, _) = mk_adopted();
    for (number, providers) in [(1, ["identity", "a", "b"]), (2, ["b", "a", "identity"])] {
        Generation::with_keys(number, &providers).run(&host, UpdateControlPlane).await.unwrap();
    }
    let key = |provider: &str, name: &str| Key {
        resource: "secrets".to_owned(),
        provider: provider.to_owned(),
        name: name.to_owned(),
        except: Vec::new(),
    };
    let mut removal = Generation::with_keys(3, &["b"]);
    removal.run(&host, PrepareUpdate).await.unwrap();
    for cleared in [key("identity", ""), key("secretbox", "a")] {
        let failure = removal.run(&host, UpdateControlPlane).await.unwrap_err();
        assert!(failure.message.contains(&cleared.to_string()), "{failure:?}");
        assert_eq!(host.world().file(KEYS), mk_keys(&["b", "a", "identity"]));
        removal.cleared_keys.push(cleared);
    }
    host.world().slow = Some(("phase", Duration::from_millis(CLEARED_KEYS_VALID_MS / 2)));
    let late = removal.run(&host, UpdateControlPlane).await.unwrap_err();
    assert!(late.message.contains("has expired"), "{late:?}");
    assert_eq!(host.world().file(KEYS), mk_keys(&["b", "a", "identity"]));
    host.world().slow = None;
    removal.run(&host, UpdateControlPlane).await.unwrap();
    assert_eq!(host.world().file(KEYS), mk_keys(&["b"]));
}

#[tokio::test(start_paused = true)]
async fn overwriting_drift_never_removes_an_encryption_key_that_was_added_by_hand() {
    let (host, target) = mk_adopted();
    host.world().write(KEYS, &mk_keys(&["a", "identity"]));
    set_command_by_hand(&host, &[&format!("--encryption-provider-config={KEYS}")]);
    let upgrade = execute(&host, UpdateControlPlane, &Target { overwrite_drift: true, ..target }).await;
    let other_keys = Generation { overwrite_drift: true, ..Generation::with_keys(1, &["identity", "b"]) };
    for failure in [upgrade.unwrap_err(), other_keys.run(&host, UpdateControlPlane).await.unwrap_err()] {
        assert!(failure.message.contains("could no longer read"), "{failure:?}");
    }
    assert!(take_signals(&host).is_empty());
}

#[tokio::test(start_paused = true)]
async fn failure_to_render_the_manifests_for_drift_detection_is_reported_and_retried() {
    let (host, _) = mk_adopted();
    host.world().refusal = Some(("init phase", "error: no"));
    let (kubeadm, joined) = (Kubeadm::new(host.clone()), JoinProgress { joined: true, begun: true });
    kubeadm.drift.allow_rendering();
    assert!(Box::pin(kubeadm.preflight(joined)).await.drift_error.starts_with("cannot render"));
    let stamp = kubeadm.stamp();
    sleep(Duration::from_secs(30)).await;
    assert_ne!(kubeadm.stamp(), stamp);
    host.world().refusal = None;
    assert_eq!(Box::pin(kubeadm.preflight(joined)).await.drift_error, "");
    host.world().calls.clear();
    Box::pin(kubeadm.preflight(joined)).await;
    assert!(calls(&host, &["init phase"]).is_empty(), "a current baseline is only compared");
}

#[tokio::test(start_paused = true)]
async fn configuration_cleanup_deletes_managed_files_and_backups_but_keeps_user_files() {
    let (host, _) = mk_adopted();
    host.world().write("/etc/kubernetes/files/own.yaml", "");
    Generation::with_audit(1, "one").run(&host, UpdateControlPlane).await.unwrap();
    configuration::remove(host.as_ref()).unwrap();
    assert!(!host.exists(POLICY) && host.exists("/etc/kubernetes/files/own.yaml"));
    assert!(!host.world().files.keys().any(|path| path.starts_with("/etc/kubernetes/muster/")));
}

#[tokio::test(start_paused = true)]
async fn drift_is_unknown_until_the_kubeadm_of_the_running_version_can_render_the_baseline() {
    let (host, _) = mk_adopted();
    host.world().write("/usr/bin/kubeadm", NEW);
    let seen = report(&host).await;
    assert!(seen.drift.is_empty() && seen.drift_error.ends_with(&format!("install kubeadm {OLD}")), "{seen:?}");
    host.world().write("/usr/bin/kubeadm", OLD);
    let seen = report(&host).await;
    assert_eq!((seen.drift.len(), seen.drift_error.as_str()), (0, ""));
}
