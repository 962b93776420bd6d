#[cfg(test)]
mod regressions;

use muster_kubeadm::cluster_configuration::{ClusterConfiguration, Networking};
use muster_secrets::pki::{ClusterPki, KeyAlgorithm, PkiFile, kubeconfig::KubeconfigCredentials};
use muster_state::record::{Credentials, CsrApproval, Kubernetes, Origin};
use muster_state::testing::mk_spec;

use super::*;
use crate::clusters::api::apply;
use crate::{
    clock::now_ms,
    clusters::{api::apply::ApplyClusterParams, set_credentials},
    context::{sealed_secret::Secret, testing::TestServer, urls::UrlSettings},
};

pub(super) fn mk_pki() -> ClusterPki {
    ClusterPki::generate(KeyAlgorithm::EcdsaP256, now_ms()).unwrap()
}

pub(super) fn mk_files(pki: &ClusterPki) -> PkiFiles {
    PkiFiles(pki.files.iter().map(|(name, file)| ((*name).to_owned(), file.expose().as_bytes().to_vec())).collect())
}

pub(super) fn mk_kubeconfig(pki: &ClusterPki, token: &str) -> ClusterLogin {
    let ca = pki.files.get(file::CA_CRT).map(PkiFile::expose).unwrap().to_owned();
    ClusterLogin { server: "192.0.2.11:6443".into(), ca, login: KubeconfigCredentials::Token(token.to_owned().into()) }
}

pub(super) fn mk_found(endpoint: &str) -> ClusterConfiguration {
    let networking = Networking { pod_subnet: "198.19.0.0/16".into(), ..Networking::default() };
    ClusterConfiguration {
        kubernetes_version: "v1.36.2".into(),
        control_plane_endpoint: endpoint.into(),
        networking,
        ..ClusterConfiguration::default()
    }
}

pub(super) fn bare() -> ClusterSpec {
    with(|_| ())
}

fn with(write: fn(&mut Kubernetes)) -> ClusterSpec {
    let mut kubernetes = Kubernetes::default();
    write(&mut kubernetes);
    ClusterSpec { kubernetes, pools: Vec::new(), ..mk_spec() }
}

fn settled(spec: ClusterSpec, found: Option<&ClusterConfiguration>) -> Result<ClusterSpec, String> {
    let mut spec = spec;
    let found = found.cloned().map(Survey::from).unwrap_or_default();
    merge_cluster_config(&mut spec, &mk_kubeconfig(&mk_pki(), "abc"), &found).map_err(|error| error.to_string())?;
    Ok(spec)
}

#[test]
fn import_fills_omitted_spec_fields_with_values_from_the_running_cluster() {
    let spec = settled(bare(), Some(&mk_found("k8s.example.org"))).unwrap();
    assert_eq!(
        (spec.kubernetes.version.as_str(), spec.kubernetes.endpoint.as_str()),
        ("v1.36.2", "k8s.example.org:6443")
    );
    assert_eq!(spec.kubernetes.pod_subnet, "198.19.0.0/16");
    let without = settled(bare(), Some(&mk_found(""))).unwrap();
    assert_eq!(without.kubernetes.endpoint, "192.0.2.11:6443", "falls back to the kubeconfig's endpoint");
    let written = with(|own| own.version = "v1.36.2".into());
    assert_eq!(settled(written, None).unwrap().kubernetes.endpoint, "192.0.2.11:6443");
    assert!(settled(bare(), None).unwrap_err().contains("kubeadm-config"));
}

#[test]
fn import_copies_supported_feature_gates_from_the_cluster_into_the_spec() {
    let whole =
        serde_json::json!({ "featureGates": { "ControlPlaneKubeletLocalMode": false, "EtcdLearnerMode": true } });
    let found = ClusterConfiguration { kubernetes_version: "v1.34.3".into(), whole, ..mk_found("k8s:6443") };
    let mut spec = bare();
    spec.kubeadm.cluster = serde_json::json!({ "imageRepository": "registry.example" });
    assert!(settled(spec, Some(&found)).unwrap_err().contains("is read from the cluster"));
    let settled = settled(bare(), Some(&found)).unwrap().kubeadm.cluster;
    let gates = serde_json::json!({ "ControlPlaneKubeletLocalMode": false });
    assert_eq!(settled, serde_json::json!({ "featureGates": gates }));
}

#[test]
fn spec_field_that_contradicts_the_cluster_is_rejected_and_the_error_shows_both_values() {
    let found = mk_found("192.0.2.11:6443");
    for spec in [
        with(|own| own.version = "v1.35.0".into()),
        with(|own| own.endpoint = "192.0.2.12:6443".into()),
        with(|own| own.pod_subnet = "10.244.0.0/16".into()),
    ] {
        let own = [&spec.kubernetes.version, &spec.kubernetes.endpoint, &spec.kubernetes.pod_subnet]
            .into_iter()
            .find(|own| !own.is_empty());
        let own = own.unwrap().clone();
        let message = settled(spec, Some(&found)).unwrap_err();
        let theirs = ["v1.36.2", "192.0.2.11:6443", "198.19.0.0/16"].iter().any(|theirs| message.contains(theirs));
        assert!(message.contains(&own) && theirs, "{message}");
    }
}

async fn import(
    pki: Option<&ClusterPki>,
    kubeconfig: ClusterLogin,
    found: ClusterConfiguration,
) -> Result<(TestServer, ClusterId), String> {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let files = pki.map(mk_files).unwrap_or_default();
    let import = Import { spec: bare(), files, kubeconfig: Some(kubeconfig), found: Some(found.into()) };
    let request = Request {
        caller: "ann".into(),
        id: "r1".into(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    match run(&test_server.server, request, import).await {
        Ok((id, _)) => Ok((test_server, id)),
        Err(error) => {
            test_server.stop().await;
            Err(error.to_string())
        }
    }
}

pub(super) fn roles(spec: &ClusterSpec) -> Vec<Role> {
    spec.pools.iter().map(|pool| pool.role).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_imported_with_only_a_kubeconfig_allows_only_workers_to_join() {
    let pki = mk_pki();
    let (test_server, id) = import(None, mk_kubeconfig(&pki, "abc"), mk_found("192.0.2.11:6443")).await.unwrap();
    let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
    assert_eq!((cluster.origin, cluster.initialised, cluster.keys.len()), (Origin::Imported, true, 0));
    assert_eq!(roles(&cluster.spec), [Role::ControlPlane, Role::Worker]);
    assert!(cluster.workers_only.contains("PKI"), "{}", cluster.workers_only);
    assert!(cluster.credentials.is_some());
    assert_eq!(cluster.spec.csr_approval(), CsrApproval::Muster);
    assert_eq!(cluster.certificates[0].pins.len(), 1);
    // The kubeconfig is sealed: the state has no plaintext, and only a voter can decrypt it.
    let state = test_server.server.store.read(|state| String::from_utf8(state.to_snapshot().unwrap()).unwrap());
    assert!(!state.contains("current-context"));
    let Credentials { secret, server, user, not_after_ms, .. } = cluster.credentials.unwrap();
    assert_eq!((server.as_str(), user.as_str(), not_after_ms), ("192.0.2.11:6443", "", None));
    let text = Secret::Credentials(&id).open_text(&test_server.server.keys().unwrap().sealer, &secret).unwrap();
    assert_eq!(ClusterLogin::parse(&text).unwrap(), mk_kubeconfig(&pki, "abc"));
    test_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_cluster_accepts_new_control_planes_only_if_it_has_a_control_plane_endpoint() {
    let pki = mk_pki();
    let kubeconfig = || mk_kubeconfig(&pki, "abc");
    let (test_server, id) = import(Some(&pki), kubeconfig(), mk_found("192.0.2.11:6443")).await.unwrap();
    let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
    assert_eq!((roles(&cluster.spec), cluster.workers_only.as_str()), (vec![Role::ControlPlane, Role::Worker], ""));
    assert_eq!(cluster.spec.pools[0].certificates, Certificates::Direct);
    test_server.stop().await;
    let (test_server, id) = import(Some(&pki), kubeconfig(), mk_found("")).await.unwrap();
    let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
    assert_eq!(roles(&cluster.spec), [Role::ControlPlane, Role::Worker]);
    let why = test_server.server.store.read(|state| state.why_control_planes_wait(&cluster)).unwrap().to_string();
    assert!(why.contains("no controlPlaneEndpoint") && cluster.workers_only.is_empty(), "{why}");
    test_server.stop().await;
    let refused = import(Some(&mk_pki()), kubeconfig(), mk_found("192.0.2.11:6443")).await.err().unwrap();
    assert!(refused.contains("different clusters"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn replacement_kubeconfig_is_rejected_if_it_belongs_to_another_cluster() {
    let pki = mk_pki();
    let (test_server, id) = import(None, mk_kubeconfig(&pki, "old"), mk_found("192.0.2.11:6443")).await.unwrap();
    let request = |id: &str| Request {
        caller: "ann".into(),
        id: id.into(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    let other = mk_kubeconfig(&mk_pki(), "new");
    let refused = set_credentials::run(&test_server.server, request("r2"), &id, &other).await.unwrap_err();
    assert!(refused.to_string().contains("another cluster"), "{refused}");
    set_credentials::run(&test_server.server, request("r3"), &id, &mk_kubeconfig(&pki, "new")).await.unwrap();
    let provided = test_server.server.store.read(|state| state.clusters[&id].credentials.clone().unwrap());
    assert_eq!(provided.secret.revision, 2);
    let keys = test_server.server.keys().unwrap();
    let text = Secret::Credentials(&id).open_text(&keys.sealer, &provided.secret).unwrap();
    assert_eq!(ClusterLogin::parse(&text).unwrap().login, KubeconfigCredentials::Token("new".to_owned().into()));
    test_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn applying_a_spec_to_an_imported_cluster_keeps_the_imported_values_of_omitted_fields() {
    let pki = mk_pki();
    let (test_server, id) = import(None, mk_kubeconfig(&pki, "abc"), mk_found("192.0.2.11:6443")).await.unwrap();
    let spec = || {
        let mut spec = with(|own| (own.version, own.endpoint) = ("v1.36.2".into(), "192.0.2.11:6443".into()));
        (spec.key_algorithm, spec.pools) = (None, pools());
        spec.pools[0].count = 7;
        spec
    };
    let request = |id: &str| Request {
        caller: "ann".into(),
        id: id.into(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    let params = |spec| ApplyClusterParams { spec, ..ApplyClusterParams::default() };
    apply::run(&test_server.server, request("r2"), params(spec())).await.unwrap();
    let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
    assert_eq!((cluster.spec.kubernetes.pod_subnet.as_str(), cluster.spec.pools[0].count), ("198.19.0.0/16", 7));
    assert!(cluster.credentials.is_some());
    let mut other = spec();
    other.kubernetes.pod_subnet = "10.244.0.0/16".into();
    assert!(apply::run(&test_server.server, request("r3"), params(other)).await.is_err());
    test_server.stop().await;
}

#[test]
fn cluster_imported_with_an_incomplete_pki_allows_only_workers_to_join() {
    let (pki, found) = (mk_pki(), Survey::from(mk_found("192.0.2.11:6443")));
    let is_for_workers =
        |files: &PkiFiles| !assess_control_plane_support(files, &found, &bare()).workers_only.is_empty();
    for name in [file::SA_KEY, file::FRONT_PROXY_CA_CRT, file::ETCD_CA_CRT] {
        let mut files = mk_files(&pki);
        files.0.remove(name);
        assert!(is_for_workers(&files), "{name}");
    }
    assert!(is_for_workers(&PkiFiles::default()) && !is_for_workers(&mk_files(&pki)));
}
