//! Regression tests based on real users' clusters and cluster files. Each runs an operation and
//! checks the messages that the user sees.

use muster_kubeadm::{cluster_configuration::ClusterConfiguration, import_compatibility::Lookup};
use muster_secrets::pki::ClusterPki;
use muster_state::record::Cluster;
use serde_json::{Value, json};

use super::{bare, mk_files, mk_found, mk_kubeconfig, mk_pki, roles};
use crate::clusters::import::*;
use crate::clusters::{api::apply, spec};
use crate::{
    clusters::api::apply::ApplyClusterParams,
    context::{testing::TestServer, urls::UrlSettings},
};

fn request() -> Request {
    Request {
        caller: "ann".into(),
        id: uuid::Uuid::new_v4().to_string(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    }
}

/// Imports a cluster and returns its record, with all warnings and notes.
async fn import(
    test_server: &TestServer,
    pki: &ClusterPki,
    spec: ClusterSpec,
    found: Survey,
) -> Result<(Cluster, String), String> {
    let import = Import { spec, files: mk_files(pki), kubeconfig: Some(mk_kubeconfig(pki, "abc")), found: Some(found) };
    let (id, notes) = run(&test_server.server, request(), import).await.map_err(|error| error.to_string())?;
    let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
    let message = [spec::warnings(&cluster, 0), notes].concat().join("\n");
    Ok((cluster, message))
}

/// Applies `spec` and returns the notes or the error message.
async fn apply_spec(test_server: &TestServer, spec: &Value, dry_run: bool) -> Result<String, String> {
    let params = ApplyClusterParams {
        spec: ClusterSpec::from_json(&spec.to_string()).unwrap(),
        dry_run,
        ..ApplyClusterParams::default()
    };
    let applied = apply::run(&test_server.server, request(), params).await;
    applied.map(|applied| applied.notes.join("\n")).map_err(|error| error.to_string())
}

fn mk_file(pool: Value) -> Value {
    let kubernetes = json!({ "version": "v1.34.3", "endpoint": "192.0.2.11:6443", "podSubnet": "198.19.0.0/16" });
    json!({ "name": "prod", "kubernetes": kubernetes, "pools": [pool] })
}

#[tokio::test]
async fn apply_rejects_node_name_longer_than_63_characters() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let name = "worker-01a346cae00e2fcda.rack-17.row-4.hall-b.datacentre-north.site.example";
    let named = |name: &str| mk_file(json!({ "name": "w", "role": "worker", "nodes": [{ "name": name }] }));
    for exists in [false, true] {
        for dry_run in [true, false] {
            let refused = apply_spec(&test_server, &named(name), dry_run).await.unwrap_err();
            assert!(refused.starts_with("spec.pools[0].nodes[0].name: ") && refused.contains("allows 63"), "{refused}");
        }
        // `muster node import` updates an existing cluster, so cover that case too.
        apply_spec(&test_server, &named(&"n".repeat(63)), exists).await.unwrap();
    }
    test_server.stop().await;
}

#[tokio::test]
async fn apply_warns_when_pod_subnet_is_too_small() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let mut file = mk_file(json!({ "name": "w", "role": "worker", "count": 403 }));
    let has_warning = |notes: String| notes.contains("has addresses for 256 nodes, not for 403");
    assert!(has_warning(apply_spec(&test_server, &file, true).await.unwrap()));
    apply_spec(&test_server, &file, false).await.unwrap();
    assert!(has_warning(apply_spec(&test_server, &file, false).await.unwrap()));
    file["kubeadm"] =
        json!({ "cluster": { "controllerManager": { "extraArgs": { "allocate-node-cidrs": "false" } } } });
    assert_eq!(apply_spec(&test_server, &file, false).await.unwrap(), "");
    test_server.stop().await;
}

#[tokio::test]
async fn apply_rejects_a_node_specific_address_in_cluster_wide_extra_args() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let mut file = mk_file(json!({ "name": "c", "role": "control-plane" }));
    file["kubeadm"]["cluster"] = json!({
        "apiServer": { "extraArgs": { "advertise-address": "192.0.2.12" } },
        "etcd": { "local": { "extraArgs": { "listen-client-urls": "https://127.0.0.1:2379,https://192.0.2.12:2379" } } },
    });
    let refused = apply_spec(&test_server, &file, false).await.unwrap_err();
    for flag in ["advertise-address", "listen-client-urls"] {
        assert!(refused.contains(&format!("extraArgs.{flag}: it differs from node to node")), "{refused}");
    }
    assert!(test_server.server.store.read(|state| state.clusters.is_empty()));
    test_server.stop().await;
}

#[tokio::test]
async fn imported_kubespray_cluster_allows_only_workers_to_join() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/vectors/kubeadm-files/kubespray-cluster.yaml");
    let found = ClusterConfiguration::parse(&std::fs::read_to_string(path).unwrap()).unwrap();
    let (cluster, message) = import(&test_server, &mk_pki(), bare(), found.into()).await.unwrap();
    assert_eq!(roles(&cluster.spec), [Role::ControlPlane, Role::Worker]);
    assert!(cluster.workers_only.contains("certificatesDir is /etc/kubernetes/ssl"), "{message}");
    assert!(message.contains("etcd.external.certFile in kubeadm-config: it contains one node's name"), "{message}");
    // Workers' kubelets must still find the CA after applying a cluster file that omits the flag.
    let mut file = mk_file(json!({ "name": "worker", "role": "worker", "count": 2 }));
    file["kubernetes"] = json!({ "version": "v1.36.2", "endpoint": "192.0.2.11:6443" });
    apply_spec(&test_server, &file, false).await.unwrap();
    let join = test_server.server.store.read(|state| state.clusters[&cluster.id].spec.kubeadm.join.clone());
    let flag = json!([{ "name": "client-ca-file", "value": "/etc/kubernetes/pki/ca.crt" }]);
    assert_eq!(join["nodeRegistration"]["kubeletExtraArgs"], flag);
    test_server.stop().await;
}

#[tokio::test]
async fn applying_the_imported_spec_changes_nothing() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let whole = json!({ "apiServer": { "extraArgs": [{ "name": "profiling", "value": "false" }] } });
    let found = Survey {
        kubelet: Lookup::Found("maxPods: 200".into()),
        node_roles: Some(vec![("cp1".into(), Role::ControlPlane), ("w1".into(), Role::Worker)]),
        ..ClusterConfiguration { whole, ..mk_found("") }.into()
    };
    let (cluster, _) = import(&test_server, &mk_pki(), bare(), found).await.unwrap();
    let listed: Vec<_> = cluster.spec.named_nodes().map(|(pool, node)| (pool.role, node.name.as_str())).collect();
    assert_eq!(listed, [(Role::ControlPlane, "cp1"), (Role::Worker, "w1")]);
    assert_eq!(cluster.spec.kubeadm.kubelet, json!({ "maxPods": 200 }));
    let params = ApplyClusterParams { spec: cluster.spec.clone(), ..ApplyClusterParams::default() };
    let applied = apply::run(&test_server.server, request(), params).await.unwrap();
    assert_eq!(applied.outcome, apply::Outcome::Unchanged);
    test_server.stop().await;
}

#[tokio::test]
async fn import_fails_without_kubeadm_config_even_if_the_version_is_given() {
    let (test_server, pki) = (TestServer::start(UrlSettings::default()).await, mk_pki());
    let found = |configuration| Survey { version: "v1.34.3".into(), configuration, ..Survey::default() };
    let mut provided = bare();
    provided.kubernetes.version = "v1.34.3+rke2r1".into();
    for spec in [bare(), provided.clone()] {
        let refused = import(&test_server, &pki, spec, found(Lookup::Absent)).await.unwrap_err();
        assert!(refused.contains("kubeadm-config does not exist") && !refused.contains("can't read"), "{refused}");
    }
    assert!(import(&test_server, &pki, bare(), found(Lookup::Hidden)).await.unwrap_err().contains("can't read"));
    import(&test_server, &pki, provided, found(Lookup::Hidden)).await.unwrap();
    test_server.stop().await;
}

#[tokio::test]
async fn imported_cluster_allows_only_workers_to_join_if_kubeadm_config_has_an_outdated_version() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let written = ClusterConfiguration { kubernetes_version: "v1.33.1".into(), ..mk_found("192.0.2.11:6443") };
    let found = Survey { version: "v1.34.3".into(), ..written.into() };
    let (cluster, message) = import(&test_server, &mk_pki(), bare(), found).await.unwrap();
    assert_eq!(cluster.spec.kubernetes.version, "v1.34.3");
    assert!(message.contains("says v1.33.1") && message.contains("kubeadm upgrade apply"), "{message}");
    assert!(message.contains("only workers can be added"), "{message}");
    test_server.stop().await;
}

#[tokio::test]
async fn import_warns_if_a_ca_is_reused_for_another_purpose_or_cluster() {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let (pki, found) = (mk_pki(), || Survey::from(mk_found("192.0.2.11:6443")));
    assert_eq!(import(&test_server, &pki, bare(), found()).await.unwrap().1, "");
    let mut files = mk_files(&pki);
    for (from, copies) in [
        (file::CA_CRT, [file::FRONT_PROXY_CA_CRT, file::ETCD_CA_CRT]),
        (file::CA_KEY, [file::FRONT_PROXY_CA_KEY, file::ETCD_CA_KEY]),
    ] {
        let content = files.0[from].clone();
        files.0.extend(copies.map(|name| (name.to_owned(), content.clone())));
    }
    let mut spec = ClusterSpec { name: "other".into(), ..bare() };
    (spec.kubernetes.version, spec.kubernetes.endpoint) = ("v1.34.3".into(), "k8s.site.example:6443".into());
    let (id, notes) =
        run(&test_server.server, request(), Import { spec, files, kubeconfig: None, found: None }).await.unwrap();
    let message = test_server.server.store.read(|state| spec::warnings(&state.clusters[&id], 0)).join("\n");
    assert!(
        message.contains("act as the front proxy") && message.contains("including each kubelet, may read"),
        "{message}"
    );
    assert!(notes.concat().contains("cluster prod has the same CA"), "{notes:?}");
    test_server.stop().await;
}
