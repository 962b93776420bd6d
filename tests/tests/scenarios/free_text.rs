//! Tests that cluster specs cannot contain secrets.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{ApplyClusterRequest, ClusterSpec, CreateClusterRequest, ImportClusterRequest, PkiFile};
use muster_tests::Server;
use muster_tests::raw::{Listener, connect, user};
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
