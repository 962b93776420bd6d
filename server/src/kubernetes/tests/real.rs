//! Tests the link against a real API server and controller manager.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use muster_kubeadm::{jws, token::BootstrapToken};
use muster_state::record::{self as state, BootstrapTokenState, LinkCondition, Purpose};
use serde_json::{Value, json};

use super::fixture::{World, node, pkcs10, pki_of, until};
use crate::{
    kubernetes::access::{Identity, connect},
    maintenance::kubernetes::publish,
};

const PORT: u16 = 17_443;

/// A local Kubernetes control plane that runs until it is dropped.
pub(super) struct Lab {
    port: u16,
    bin: PathBuf,
    run: tempfile::TempDir,
}

#[expect(clippy::disallowed_methods, reason = "the lab directory comes from the environment")]
pub(super) fn lab_at(port: u16) -> Lab {
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    let run = tempfile::tempdir().unwrap();
    let lab = Lab { port, bin: PathBuf::from(lab).join("bin"), run };
    lab.script("control-plane.sh", &["link", &port.to_string()]);
    lab
}

impl Lab {
    fn script(&self, name: &str, arguments: &[&str]) {
        // Do not capture the output: the processes that the script starts would keep the pipe open.
        let mut command = Command::new("bash");
        command
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/lab").join(name))
            .args(arguments)
            .env("K8S_RUN", self.run.path())
            .env("K8S_ALGO", "ECDSA-P256");
        let exit_status = command.stdout(Stdio::null()).stderr(Stdio::null()).status().unwrap();
        assert!(exit_status.success(), "{name}");
    }

    pub(super) fn home(&self) -> PathBuf {
        self.run.path().join("link")
    }

    /// Runs kubectl as an administrator, or with `token` if one is given.
    pub(super) fn kubectl(&self, token: Option<&str>, arguments: &[&str], input: &Value) -> Result<Value, String> {
        let mut command = Command::new(self.bin.join("kubectl"));
        match token {
            None => command.arg("--kubeconfig").arg(self.home().join("kube/super-admin.conf")),
            Some(token) => command
                .arg(format!("--server=https://127.0.0.1:{}", self.port))
                .arg(format!("--certificate-authority={}", self.home().join("pki/ca.crt").display()))
                .args(["--kubeconfig=/dev/null", &format!("--token={token}")]),
        };
        let file = self.run.path().join("input.json");
        std::fs::write(&file, input.to_string()).unwrap();
        let output = command.args(arguments).stdin(std::fs::File::open(&file).unwrap()).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.status.success() {
            Ok(serde_json::from_str(&text).unwrap_or(Value::String(text)))
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    pub(super) fn apply(&self, object: &Value) {
        self.kubectl(None, &["apply", "-f", "-"], object).unwrap();
    }

    /// Creates a CSR with a bootstrap token, as a kubelet does.
    pub(super) fn post(&self, token: &str, name: &str, pem: &str) -> Result<Value, String> {
        let mut csr = super::fixture::csr(name, &"abcdef".into(), pem);
        let spec = csr["spec"].as_object_mut().unwrap();
        spec.retain(|field, _| ["request", "signerName", "usages"].contains(&field.as_str()));
        self.kubectl(Some(token), &["create", "-f", "-", "-o", "json"], &csr)
    }

    pub(super) fn csr(&self, name: &str) -> Value {
        self.kubectl(None, &["get", "csr", name, "-o", "json"], &Value::Null).unwrap()
    }

    pub(super) async fn until_verdict(&self, name: &str, expected: &str) {
        until(name, async || {
            let seen = self.csr(name)["status"]["conditions"][0]["type"].clone();
            if seen == expected { Ok(()) } else { Err(seen) }
        })
        .await;
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.script("control-plane-stop.sh", &["link"]);
    }
}

pub(super) fn secrets(lab: &Lab) -> Vec<String> {
    let list = lab.kubectl(None, &["-n", "kube-system", "get", "secrets", "-o", "json"], &Value::Null).unwrap();
    let names = list["items"].as_array().unwrap().iter().filter_map(|item| item["metadata"]["name"].as_str());
    names.map(str::to_owned).collect()
}

pub(super) fn pki(lab: &Lab) -> muster_secrets::pki::ClusterPki {
    pki_of(Path::new(&lab.home().join("pki")))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn real_cluster_issues_certificate_only_to_token_holder() {
    let lab = lab_at(PORT);
    let mut world = World::start(&pki(&lab), &format!("127.0.0.1:{PORT}")).await;
    world.until_condition(LinkCondition::Connected).await;
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    let whole = world.full_token(&token);
    assert!(secrets(&lab).contains(&format!("bootstrap-token-{token}")));
    lab.post(&whole, "own", &pkcs10("system:node:w1", "system:nodes")).unwrap();
    lab.until_verdict("own", "Approved").await;
    until("a certificate", async || {
        let status = lab.csr("own")["status"].clone();
        if status["certificate"].is_string() { Ok(()) } else { Err(status) }
    })
    .await;
    lab.apply(&node("w1", "True"));
    let ready = json!({ "status": node("w1", "True")["status"] }).to_string();
    lab.kubectl(None, &["patch", "node", "w1", "--subresource=status", "--type=merge", "-p", &ready], &Value::Null)
        .unwrap();
    world.has_joined(&id).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    assert!(!secrets(&lab).contains(&format!("bootstrap-token-{token}")));
    until("the Node", async || if world.node(&id).api.is_some() { Ok(()) } else { Err(world.node(&id).message) }).await;
    let uid = lab.kubectl(None, &["get", "node", "w1", "-o", "json"], &Value::Null).unwrap()["metadata"]["uid"].clone();
    assert_eq!(uid, world.node(&id).api.unwrap().node.unwrap().uid);
    check_join_token_is_signed(&lab, &world).await;
    check_named_join_command_is_single_use(&lab, &world).await;
    attacks(&lab, &world).await;
    check_missing_token_is_detected(&lab, &mut world).await;
    check_dry_run_deletion(&lab);
    check_link_permissions(&lab, &world);
    world.stop().await;
}

/// Checks that a join command's token is signed by the time it is recorded as present.
async fn check_join_token_is_signed(lab: &Lab, world: &World) {
    let id = world.line(Purpose::JoinCommand(state::Role::Worker)).await;
    world.until_token(&id, BootstrapTokenState::Present).await;
    let map =
        lab.kubectl(None, &["-n", "kube-public", "get", "cm", "cluster-info", "-o", "json"], &Value::Null).unwrap();
    let token = BootstrapToken::parse(&world.full_token(&id)).unwrap();
    let data = |key: &str| map["data"][key].as_str().unwrap_or_default();
    assert!(jws::verify_detached(data(&jws::data_key(id.as_str())), data("kubeconfig"), &token));
}

/// Checks that a join command for a specific name gets one certificate automatically, and no second
/// one.
async fn check_named_join_command_is_single_use(lab: &Lab, world: &World) {
    let line = super::join_commands::print(world, Some("l1")).await.unwrap();
    let whole = world.full_token(&line.token);
    lab.post(&whole, "l1", &pkcs10("system:node:l1", "system:nodes")).unwrap();
    lab.until_verdict("l1", "Approved").await;
    lab.post(&whole, "l1-again", &pkcs10("system:node:l1", "system:nodes")).unwrap();
    lab.until_verdict("l1-again", "Denied").await;
    world.until_token(&line.token, BootstrapTokenState::Deleted).await;
    let taken = super::join_commands::print(world, Some("w1")).await.map(|_| ()).unwrap_err();
    assert!(taken.to_string().contains("w1"), "{taken}");
    lab.apply(&node("l2", "True"));
    let ready = json!({ "status": node("l2", "True")["status"] }).to_string();
    lab.kubectl(None, &["patch", "node", "l2", "--subresource=status", "--type=merge", "-p", &ready], &Value::Null)
        .unwrap();
    let line = super::join_commands::print(world, Some("l2")).await.unwrap();
    lab.post(&world.full_token(&line.token), "l2", &pkcs10("system:node:l2", "system:nodes")).unwrap();
    lab.until_verdict("l2", "Denied").await;
}

/// Checks that the link can use a dry-run deletion to test whether a Secret exists, without
/// deleting it.
fn check_dry_run_deletion(lab: &Lab) {
    let own = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "bootstrap.kubernetes.io/token",
        "metadata": { "name": "bootstrap-token-drydry", "namespace": "kube-system" },
        "stringData": {
            "token-id": "drydry", "token-secret": "0123456789abcdef", "expiration": "2099-01-01T00:00:00Z",
            "auth-extra-groups": "system:bootstrappers:muster:prod:worker", "usage-bootstrap-authentication": "true",
        },
    });
    let tried = |name: &str| {
        let link = ["--as=muster:server:1", "--as-group=muster:controller"];
        let args = [&["-n", "kube-system", "delete", "--dry-run=server", "secret", name], link.as_slice()].concat();
        lab.kubectl(None, &args, &Value::Null)
    };
    assert!(tried("bootstrap-token-drydry").unwrap_err().contains("NotFound"));
    lab.apply(&own);
    tried("bootstrap-token-drydry").unwrap();
    assert!(secrets(lab).contains(&"bootstrap-token-drydry".to_owned()), "it was tried only");
    let mut foreign = own.clone();
    foreign["stringData"]["auth-extra-groups"] = "system:bootstrappers:kubeadm:default-node-token".into();
    lab.apply(&foreign);
    assert!(tried("bootstrap-token-drydry").unwrap_err().contains("may change only bootstrap tokens"));
}

/// Checks that a token deleted from the cluster is detected after a reconnect.
async fn check_missing_token_is_detected(lab: &Lab, world: &mut World) {
    let id = world.line(Purpose::JoinCommand(state::Role::Worker)).await;
    world.until_token(&id, BootstrapTokenState::Present).await;
    let secret = format!("bootstrap-token-{id}");
    lab.kubectl(None, &["-n", "kube-system", "delete", "secret", &secret], &Value::Null).unwrap();
    world.reconnect().await;
    let differs = || world.state(|state| state.bootstrap_tokens[&id].differs);
    until("what is missing", async || match differs() {
        Some(state::TokenDifference::Missing) => Ok(()),
        other => Err(other),
    })
    .await;
}

/// Checks that CSRs made with a stolen token are denied, whether they arrive before or after the
/// machine's own CSR.
async fn attacks(lab: &Lab, world: &World) {
    for (name, subject, organization) in
        [("a1", "system:node:cp1", "system:nodes"), ("a2", "system:node:w1", "system:nodes")]
    {
        let (id, token) = world.worker(&format!("machine-{name}"), name).await;
        world.joins(&id, &token).await;
        lab.post(&world.full_token(&token), name, &pkcs10(subject, organization)).unwrap();
        lab.until_verdict(name, "Denied").await;
        assert!(lab.csr(name)["status"]["certificate"].is_null());
    }
    let (id, token) = world.worker("machine-a3", "a3").await;
    world.joins(&id, &token).await;
    let whole = world.full_token(&token);
    lab.post(&whole, "a3", &pkcs10("system:node:a3", "system:nodes")).unwrap();
    lab.until_verdict("a3", "Approved").await;
    lab.post(&whole, "a3-again", &pkcs10("system:node:a3", "system:nodes")).unwrap();
    lab.until_verdict("a3-again", "Denied").await;
    assert_eq!(world.node(&id).locked, None);
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    // A deleted token still authenticates for a few seconds. CSRs created in that time are also
    // denied.
    if lab.post(&whole, "a3-late", &pkcs10("system:node:a3", "system:nodes")).is_ok() {
        lab.until_verdict("a3-late", "Denied").await;
    }
}

/// Checks the limits of the link's permissions against the real API server.
fn check_link_permissions(lab: &Lab, world: &World) {
    let may = |verb: &str, what: &str| {
        let args =
            ["auth", "can-i", verb, what, "-n", "kube-system", "--as=muster:server:1", "--as-group=muster:controller"];
        lab.kubectl(None, &args, &Value::Null).is_ok()
    };
    for (verb, what) in [("get", "secrets"), ("list", "secrets"), ("watch", "secrets"), ("create", "pods")] {
        assert!(!may(verb, what), "{verb} {what}");
    }
    let may_public = |verb: &str, what: &str| {
        let args =
            ["auth", "can-i", verb, what, "-n", "kube-public", "--as=muster:server:1", "--as-group=muster:controller"];
        lab.kubectl(None, &args, &Value::Null).is_ok()
    };
    assert!(may_public("get", "configmaps/cluster-info") && !may_public("get", "configmaps/other"));
    assert!(!may_public("list", "configmaps") && !may_public("update", "configmaps/cluster-info"));
    assert!(may("create", "secrets") && may("list", "nodes") && may("patch", "nodes") && may("delete", "nodes"));
    let secret = |name: &str, kind: &str, group: &str| {
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": kind,
            "metadata": { "name": name, "namespace": "kube-system" },
            "stringData": {
                "token-id": "abcdef", "token-secret": "0123456789abcdef", "expiration": "2099-01-01T00:00:00Z",
                "usage-bootstrap-authentication": "true", "auth-extra-groups": group,
            },
        })
    };
    let create = |object: &Value| {
        let args = ["create", "-f", "-", "--as=muster:server:1", "--as-group=muster:controller"];
        lab.kubectl(None, &args, object)
    };
    let (token, own) = ("bootstrap.kubernetes.io/token", "system:bootstrappers:muster:prod:worker");
    let mut groupless = secret("bootstrap-token-abcdef", token, own);
    groupless["stringData"].as_object_mut().unwrap().remove("auth-extra-groups");
    for bad in [
        secret("anything", "Opaque", own),
        groupless.clone(),
        secret("bootstrap-token-abcdef", token, "system:bootstrappers:kubeadm:default-node-token"),
        secret("bootstrap-token-abcdef", token, "system:bootstrappers:muster:other:worker"),
    ] {
        let refused = create(&bad).unwrap_err();
        assert!(refused.contains("Muster may create only expiring bootstrap tokens"), "{refused}");
    }
    groupless["stringData"].as_object_mut().unwrap().remove("usage-bootstrap-authentication");
    groupless["metadata"]["name"] = "bootstrap-token-nothing".into();
    let delete = |name: &str| {
        let args =
            ["-n", "kube-system", "delete", "secret", name, "--as=muster:server:1", "--as-group=muster:controller"];
        lab.kubectl(None, &args, &Value::Null)
    };
    create(&groupless).unwrap();
    delete("kubeadm-certs").unwrap();
    create(&secret("kubeadm-certs", "Opaque", own)).unwrap();
    create(&secret("bootstrap-token-abcdef", token, own)).unwrap();
    lab.apply(&secret("bootstrap-token-fedcba", "Opaque", own));
    assert!(delete("bootstrap-token-fedcba").unwrap_err().contains("may change only bootstrap tokens"));
    for own in ["bootstrap-token-abcdef", "bootstrap-token-nothing", "kubeadm-certs"] {
        delete(own).unwrap();
    }
    assert_eq!(world.condition(), Some(LinkCondition::Connected));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn restart_of_kube_proxy_is_judged_by_the_pods_of_all_pages() {
    let lab = lab_at(PORT + 10);
    let world = World::start(&pki(&lab), &format!("127.0.0.1:{}", lab.port)).await;
    let client = connect(&world.server, &world.cluster(), Identity::Administrator("a test")).await.unwrap();
    let pod = |name: String, node: &str| {
        let labels = json!({ "k8s-app": "kube-proxy", "muster/rollout": "r1" });
        let spec =
            json!({ "nodeName": node, "serviceAccountName": "proxy", "containers": [{ "name": "c", "image": "i" }] });
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "labels": labels }, "spec": spec })
    };
    let kubectl =
        |words: &[&str], input: Value| lab.kubectl(None, &[&["-n", "kube-system"], words].concat(), &input).unwrap();
    lab.apply(&node("down", "False"));
    lab.apply(&node("up", "True"));
    kubectl(&["create", "serviceaccount", "proxy"], Value::Null);
    let items: Vec<Value> =
        (0..260).map(|it| pod(format!("first-{it}"), "down")).chain([pod("last".into(), "up")]).collect();
    kubectl(&["create", "--validate=false", "-f", "-"], json!({ "apiVersion": "v1", "kind": "List", "items": items }));
    let container = json!({ "name": "c", "image": "i", "imageID": "", "ready": true, "restartCount": 2 });
    let status = json!({ "status": { "conditions": [{ "type": "Ready", "status": "True" }], "containerStatuses": [container] } });
    kubectl(&["patch", "pod", "last", "--subresource=status", "--type=merge", "-p", &status.to_string()], Value::Null);

    let set =
        serde_json::from_value(json!({ "status": { "desiredNumberScheduled": 261, "numberAvailable": 1 } })).unwrap();
    assert!(publish::are_ready_nodes_updated(&client, "r1", &["down".into()], &set).await.unwrap());
    assert!(!publish::are_ready_nodes_updated(&client, "r2", &["down".into()], &set).await.unwrap());
    let crash = publish::crash(&client, "r1").await.unwrap().unwrap();
    assert!(crash.starts_with("Pod last on up crashed twice"), "{crash}");
    world.stop().await;
}
