//! Tests user-supplied text: cluster specs must not contain secrets, and anonymous support bundles
//! must not contain names or reasons.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result, bail};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{ApplyClusterRequest, ClusterSpec, CreateClusterRequest, ImportClusterRequest, PkiFile};
use muster_tests::Server;
use muster_tests::raw::{Applicant, EnrolmentOutcome, Listener, connect, user};
use muster_tests::repository::root;
use serde_json::json;

const FILE: &str = "apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes: { version: v1.34.3, endpoint: 'k8s.prod:6443' }
  keyAlgorithm: ECDSA-P256
  pools:
    - name: worker
      role: worker
      match: { labels: { site: inner-site } }
      nodes: [{ name: n1, providerID: 'metal3://inner-host', match: { serial: inner-0101, hostname: inner-name } }]
";

#[tokio::test(flavor = "multi_thread")]
async fn server_rejects_spec_with_secret_without_echoing_it() -> Result<()> {
    let server = Server::bootstrap()?;
    let client = AdminClient::new(connect(&server, Listener::Users, Some(user(&server)?)).await?);
    let spec = json!({
        "name": "prod",
        "kubernetes": { "version": "v1.34.3", "endpoint": "k8s.prod:6443" },
        "kubeadm": { "cluster": { "apiServer": { "extraArgs": { "basic-auth-secret": "hunter2" } } } },
    });
    let spec = || serde_json::from_value::<ClusterSpec>(spec.clone()).ok();
    let pki = vec![PkiFile {
        name: "ca.crt".into(),
        content: fs::read(root().join("tests/vectors/cluster-rsa/pki/ca.crt"))?,
    }];
    let apply = ApplyClusterRequest { request_id: "a".into(), spec: spec(), ..Default::default() };
    let create = CreateClusterRequest { request_id: "b".into(), spec: spec(), addons: None };
    let import = ImportClusterRequest { request_id: "c".into(), spec: spec(), pki, ..Default::default() };
    for refused in [
        client.clusters().apply_cluster(apply).await.err(),
        client.clusters().create_cluster(create).await.err(),
        client.clusters().import_cluster(import).await.err(),
    ] {
        let message = refused.context("it was accepted")?.message().to_owned();
        assert!(
            message.contains("extraArgs.basic-auth-secret") && message.contains("a file in spec.files"),
            "{message}"
        );
        assert!(!message.contains("hunter2"), "{message}");
    }
    let found = Command::new("grep").args(["-rl", "hunter2"]).args([server.data_dir(), server.log_file()]).output()?;
    assert!(found.stdout.is_empty(), "{found:?}");
    Ok(())
}

#[test]
fn cli_reports_the_line_number_of_a_secret_without_printing_the_secret() -> Result<()> {
    let file =
        format!("{FILE}  kubeadm: {{ kubelet: {{ staticPodURL: 'https://ann:hunter2@pods', maxPods: many }} }}\n");
    let output = Server::bootstrap()?.muster_with(&["cluster", "apply", "-f", "-"], &file)?;
    assert!(
        output.code == 3 && output.stderr.contains(":12:") && output.stderr.contains("looks like a secret"),
        "{output:?}"
    );
    assert!(!output.stderr.contains("hunter2"), "{output:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn anonymous_support_bundle_omits_inventory_details_and_reasons_entered_by_users() -> Result<()> {
    let server = Server::bootstrap()?;
    for name in ["prod", "gone"] {
        let output = server.muster_with(&["cluster", "apply", "-f", "-"], &FILE.replace("prod", name))?;
        assert_eq!(output.code, 0, "{output:?}");
    }
    server.done(&["cluster", "delete", "gone", "--yes", "--reason", "inner customer has left"])?;
    server.done(&["token", "create", "--pool", "worker", "--selector", "asset=inner-asset"])?;
    for action in ["deny", "lock", "remove"] {
        let machine = Applicant::new(&format!("to-{action}"))?;
        let EnrolmentOutcome::Pending(pending) = machine.enrol(&server, "").await? else { bail!("it does not wait") };
        let reason = format!("inner Ann: \"{action} it\"; password=hunter2 (inner room)");
        server.done(&["node", action, &pending.node_id, "--yes", "--reason", &reason])?;
        machine.enrol(&server, "").await?;
    }
    let [file, log] = [server.home().join("a.tar.gz"), server.log_file()].map(|path| path.display().to_string());
    server.done(&["support", &file, "--anonymous", "--log-file", &log])?;
    let text = String::from_utf8(Command::new("tar").args(["-xzOf", &file]).output()?.stdout)?;
    let left: Vec<&str> = text.lines().filter(|line| line.contains("inner")).collect();
    assert!(left.is_empty() && text.contains("NodeDenied") && text.contains("reason-1"), "{left:#?}");
    Ok(())
}
