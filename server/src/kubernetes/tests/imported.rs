//! Tests the link to an existing cluster that was imported with a kubeconfig.

use muster_kubeadm::{
    import_compatibility::Lookup,
    rbac::{self, CsrApproval},
};
use muster_secrets::pki::{
    ClientTerms, ClusterPki, PkiFile, certificates_to_pem, file, issue_for_link, key_to_pem,
    kubeconfig::{ClusterLogin, KubeconfigCredentials},
};
use muster_secrets::seal::SecretBytes;
use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId,
    record::{BootstrapTokenState, LinkCondition},
};

use super::{
    fake_api_server::{BINDINGS, CLUSTER_BINDINGS, FakeApiServer, Fault, NODES, SECRETS},
    fixture::{World, mk_imported, mk_pki, node, until},
    kubeconfig_handlers::{ADMINS, CONFIG_MAPS, TOKEN, USERS, kubeadm_config},
    start,
};
use crate::{clock::now_ms, clusters::set_credentials, kubernetes::survey};

fn text(pki: &ClusterPki, name: &str) -> String {
    pki.files.get(name).map(PkiFile::expose).unwrap().to_owned()
}

fn mk_kubeconfig(pki: &ClusterPki, port: u16, login: KubeconfigCredentials) -> ClusterLogin {
    ClusterLogin { server: format!("127.0.0.1:{port}"), ca: text(pki, file::CA_CRT), login }
}

/// Returns a client certificate login for a member of `group`.
fn certified(pki: &ClusterPki, group: &str) -> KubeconfigCredentials {
    let terms = ClientTerms { user: "ann", group };
    let key = text(pki, file::CA_KEY);
    let identity = issue_for_link(&text(pki, file::CA_CRT), key.as_bytes(), terms, now_ms()).unwrap();
    let chain = certificates_to_pem(&identity.chain);
    let key = key_to_pem(&SecretBytes::from(identity.key.secret_der()));
    KubeconfigCredentials::Certificate { chain, key: key.into() }
}

fn token(text: &str) -> KubeconfigCredentials {
    KubeconfigCredentials::Token(text.to_owned().into())
}

fn patches(fake_api: &FakeApiServer) -> usize {
    fake_api.calls().iter().filter(|call| call.starts_with("PATCH")).count()
}

#[tokio::test]
async fn new_worker_can_join_an_imported_cluster() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let kubeconfig = mk_kubeconfig(&pki, fake_api.port, certified(&pki, ADMINS));
    let world = World::imported(&pki, &kubeconfig, "").await;
    world.until_condition(LinkCondition::Connected).await;
    let names = [fake_api.names(CLUSTER_BINDINGS), fake_api.names(BINDINGS)].concat();
    assert_eq!(names.len(), 9, "{names:?}");
    assert!(names.iter().all(|name| name.starts_with("muster:") && !name.contains("autoapprove")), "{names:?}");
    let (id, token) = world.worker("machine-w1", "w1").await;
    world.joins(&id, &token).await;
    assert!(fake_api.get(SECRETS, &format!("bootstrap-token-{token}")).is_some());
    fake_api.put(NODES, node("w1", "True"));
    world.has_joined(&id).await;
    world.until_token(&token, BootstrapTokenState::Deleted).await;
    // After a reconnect, the link does not rewrite bindings that are already correct.
    assert_eq!(patches(&fake_api), 10);
    fake_api.fault(Fault::Status(503));
    world.until_condition(LinkCondition::Failing).await;
    fake_api.fault(Fault::None);
    world.until_condition(LinkCondition::Connected).await;
    assert_eq!(patches(&fake_api), 10);
    world.stop().await;
}

#[tokio::test]
async fn control_plane_rbac_is_not_installed_in_a_cluster_that_only_workers_may_join() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let kubeconfig = mk_kubeconfig(&pki, fake_api.port, token(TOKEN));
    let world = World::imported(&pki, &kubeconfig, "no keys").await;
    world.until_condition(LinkCondition::Connected).await;
    assert_eq!(fake_api.names(CLUSTER_BINDINGS), ["muster:worker:get-nodes", "muster:worker:kubelet-bootstrap"]);
    world.stop().await;
}

#[tokio::test]
async fn error_suggests_applying_the_rbac_manually_if_muster_is_forbidden_to_install_it() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let kubeconfig = mk_kubeconfig(&pki, fake_api.port, certified(&pki, USERS));
    let world = World::imported(&pki, &kubeconfig, "no keys").await;
    world.until_condition(LinkCondition::Forbidden).await;
    let link = world.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.clone().unwrap());
    assert!(link.message.contains("muster cluster rbac prod"), "{}", link.message);
    for object in rbac::rights("prod", false, CsrApproval::Muster).unwrap() {
        let collection = if object["kind"] == "RoleBinding" { BINDINGS } else { CLUSTER_BINDINGS };
        fake_api.put(collection, object);
    }
    world.until_condition(LinkCondition::Connected).await;
    world.stop().await;
}

#[tokio::test]
async fn conflicting_role_binding_is_reported_and_not_modified() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let mut other = rbac::rights("prod", false, CsrApproval::Muster).unwrap().remove(0);
    other["roleRef"]["name"] = "cluster-admin".into();
    fake_api.put(CLUSTER_BINDINGS, other);
    let world = World::imported(&pki, &mk_kubeconfig(&pki, fake_api.port, token(TOKEN)), "no keys").await;
    world.until_condition(LinkCondition::Failing).await;
    let link = world.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.clone().unwrap());
    assert!(link.message.contains("binds another role"), "{}", link.message);
    world.stop().await;
}

#[tokio::test]
async fn api_connection_recovers_after_expired_credentials_are_replaced() {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::imported(&pki, &mk_kubeconfig(&pki, fake_api.port, token("expired")), "").await;
    world.until_condition(LinkCondition::Unauthorized).await;
    let request = muster_state::Request {
        caller: "ann".into(),
        id: "r1".into(),
        digest: muster_state::Digest([1; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    let better = mk_kubeconfig(&pki, fake_api.port, certified(&pki, ADMINS));
    set_credentials::run(&world.server, request, &ClusterId::from(CLUSTER), &better).await.unwrap();
    world.until_condition(LinkCondition::Connected).await;
    let calls = fake_api.calls().len();
    let request = muster_state::Request {
        caller: "ann".into(),
        id: "r2".into(),
        digest: muster_state::Digest([2; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    let other = mk_kubeconfig(&pki, fake_api.port, token(TOKEN));
    set_credentials::run(&world.server, request, &ClusterId::from(CLUSTER), &other).await.unwrap();
    // A connected link also switches to the new credentials and starts a new watch.
    until("another watch", async || {
        let calls = fake_api.calls()[calls..].to_vec();
        let lists = format!("GET {NODES} ");
        if calls.iter().any(|call| call.starts_with(&lists)) { Ok(()) } else { Err(calls) }
    })
    .await;
    world.until_condition(LinkCondition::Connected).await;
    world.stop().await;
}

#[tokio::test]
async fn import_reads_kubeadm_config_from_the_cluster_or_reports_why_it_cannot() {
    let (pki, other) = (mk_pki(), mk_pki());
    let fake_api = FakeApiServer::start(&pki).await;
    let admin = mk_kubeconfig(&pki, fake_api.port, token(TOKEN));
    assert_eq!(survey(&admin).await.unwrap().configuration, Lookup::Absent, "kubeadm has not made it");
    fake_api.put(CONFIG_MAPS, kubeadm_config("192.0.2.11:6443"));
    let found = survey(&admin).await.unwrap().configuration.as_found().cloned().unwrap();
    assert_eq!((found.kubernetes_version.as_str(), found.endpoint().unwrap().as_str()), ("v1.36.2", "192.0.2.11:6443"));
    let untrusted = mk_kubeconfig(&pki, fake_api.port, certified(&pki, "strangers"));
    assert_eq!(survey(&untrusted).await.unwrap().configuration, Lookup::Hidden, "it may not be read");
    let refused = survey(&mk_kubeconfig(&pki, fake_api.port, token("canary"))).await.unwrap_err();
    assert!(refused.contains("401") && !refused.contains("canary"), "{refused}");
    let calls = fake_api.calls().len();
    let refused = survey(&mk_kubeconfig(&other, fake_api.port, token(TOKEN))).await.unwrap_err();
    assert!(refused.contains("certificate"), "{refused}");
    assert_eq!(fake_api.calls().len(), calls, "an untrusted server must receive no requests");
    let refused = survey(&mk_kubeconfig(&pki, 1, token(TOKEN))).await.unwrap_err();
    assert!(refused.contains("127.0.0.1"), "{refused}");
}

#[tokio::test]
async fn hanging_cluster_does_not_delay_other_clusters() {
    let ((_fake_api, mut world), pki) = (start().await, mk_pki());
    let silent = FakeApiServer::start(&pki).await;
    silent.fault(Fault::Silent);
    // Its ID sorts first, so its task is started first.
    let id = ClusterId::from("00000000-0000-4000-8000-000000000001");
    let mut create = mk_imported(&world.server, id.clone(), &pki, &mk_kubeconfig(&pki, silent.port, token(TOKEN)), "");
    create.spec.name = "silent".into();
    world.server.store.propose(create).await.unwrap();
    world.reconnect().await;
    until("a request", async || if silent.calls().is_empty() { Err(()) } else { Ok(()) }).await;
    let (_, token) = world.worker("machine-w1", "w1").await;
    world.until_token(&token, BootstrapTokenState::Present).await;
    assert_eq!(world.state(|state| state.clusters[&id].link.clone()), None, "its first request has not timed out yet");
    world.stop().await;
}
