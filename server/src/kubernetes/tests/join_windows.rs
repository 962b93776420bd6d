//! Tests the lifecycle of `kubeadm-certs` during a join window, and public access to
//! `cluster-info`.

use muster_kubeadm::{
    certificate_key::CertificateKey,
    certs_secret::{EtcdTopology, open},
    discovery::CLUSTER_INFO_BINDING,
};
use muster_secrets::pki::file;
use muster_state::testing::CLUSTER;
use muster_state::{
    command::{GrantLock, UpdateCluster},
    record::{ClusterInfo, JobKind, LinkCondition, LockKind},
};

use super::{
    fake_api_server::{FakeApiServer, PUBLIC_BINDINGS, SECRETS},
    fixture::{World, until},
    start,
};
use crate::context::sealed_secret::Secret;
use crate::join::certs_secret;

const CERTIFICATES: &str = "kubeadm-certs";

fn key(world: &World) -> CertificateKey {
    let (id, sealed) = (CLUSTER.into(), world.cluster().certificate_key);
    let text = Secret::CertificateKey(&id).open_text(&world.server.keys().unwrap().sealer, &sealed).unwrap();
    CertificateKey::parse(&text).unwrap()
}

async fn until_gone(fake_api: &FakeApiServer) {
    until("the end of kubeadm-certs", async || {
        let names = fake_api.names(SECRETS);
        if names.iter().any(|name| name == CERTIFICATES) { Err(names) } else { Ok(()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kubeadm_certs_secret_is_deleted_and_certificate_key_is_rotated_after_a_control_plane_joins() {
    let (fake_api, world) = start().await;
    assert!(fake_api.names(SECRETS).is_empty(), "nobody needs it yet");
    let (id, token) = world.control_plane("machine-cp2", "cp2").await;
    until("kubeadm-certs", async || {
        if world.cluster().certificates_uploaded_ms == 0 { Err(fake_api.names(SECRETS)) } else { Ok(()) }
    })
    .await;
    let (secret, first_key) = (fake_api.get(SECRETS, CERTIFICATES).unwrap(), key(&world));
    let files = open(EtcdTopology::Stacked, &secret, &first_key).unwrap();
    assert_eq!(files.len(), EtcdTopology::Stacked.shared_files().len(), "complete");
    let pem = world.cluster().certificates.iter().find(|ca| ca.name == file::CA_CRT).unwrap().pem.clone();
    assert_eq!(files["ca.crt"].as_slice(), pem.as_bytes());
    let owner = format!("bootstrap-token-{}", certs_secret::owner_id(&CLUSTER.into()));
    let proxy = fake_api.get(SECRETS, &owner).unwrap();
    assert_eq!(secret["metadata"]["ownerReferences"][0]["uid"], proxy["metadata"]["uid"]);

    let steps = [JobKind::JoinPrepare, JobKind::JoinEtcd, JobKind::JoinFinish, JobKind::WaitReady];
    world.instruct(&id, &token, steps.to_vec()).await;
    world.has_done(&id, &steps[..1]).await;
    let grant = GrantLock { cluster: CLUSTER.into(), kind: LockKind::EtcdJoin, node: id.clone() };
    world.server.store.propose(grant).await.unwrap();
    world.has_done(&id, &steps[1..3]).await;
    until_gone(&fake_api).await;
    until("the end of its owner", async || {
        if fake_api.get(SECRETS, &owner).is_none() { Ok(()) } else { Err(fake_api.names(SECRETS)) }
    })
    .await;
    until("the record", async || {
        let cluster = world.cluster();
        if cluster.certificates_ending { Err(cluster.certificates_uploaded_ms) } else { Ok(()) }
    })
    .await;
    assert_eq!(world.cluster().certificates_uploaded_ms, 0);
    assert!(key(&world).expose().expose() != first_key.expose().expose());
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn public_access_to_cluster_info_is_reported_and_revoked_on_request() {
    let (fake_api, world) = start().await;
    let public = || world.cluster().link.and_then(|link| link.cluster_info_public);
    until("the public access status", async || if public() == Some(true) { Ok(()) } else { Err(public()) }).await;
    assert!(
        fake_api.get(PUBLIC_BINDINGS, CLUSTER_INFO_BINDING).is_some(),
        "it is kubeadm's, and stays until somebody asks"
    );
    let cluster = world.cluster();
    let mut spec = cluster.spec;
    spec.kubernetes.cluster_info = Some(ClusterInfo::Closed);
    let update = UpdateCluster::new(cluster.id, cluster.revision, spec);
    world.server.store.propose(update).await.unwrap();
    until("its end", async || if public() == Some(false) { Ok(()) } else { Err(public()) }).await;
    assert!(fake_api.get(PUBLIC_BINDINGS, CLUSTER_INFO_BINDING).is_none());
    assert_eq!(world.condition(), Some(LinkCondition::Connected));
    world.stop().await;
}
