//! Tests of which nodes may offer a tunnel.

use muster_proto::join::v1::{
    TunnelTarget, join_service_client::JoinServiceClient, join_service_server::JoinServiceServer,
};
use muster_secrets::pki::LeafParams;
use muster_state::{
    command::{AdvanceTokens, ApproveNode, Enrol, EvaluatePreflight, GrantLock, Instruct, LockNode, Report, TokenStep},
    record::{self, JobKind, LockKind},
    testing::{done, mk_approval, mk_enrol},
};
use muster_trust::Peer;
use tonic::Code;

use super::*;
use crate::{clock::now_ms, join::mint_token};

/// Approves a non-simulated machine into a pool, and returns its node id and TLS identity.
async fn admit(server: &Server, pool: &str, name: &str) -> (NodeId, Peer) {
    let identity = server.keys().unwrap().pki.issue(&LeafParams::node(name), now_ms()).unwrap();
    let (store, peer) = (&server.store, Peer::of_certificate(&identity.certified.chain[0]).unwrap());
    let key = Digest(*peer.spki_fingerprint.as_bytes());
    let node = store.propose(Enrol { key, ..mk_enrol(name, None) }).await.unwrap().node;
    let cluster = store.read(|state| state.cluster_named("prod").map(|cluster| cluster.id.clone()));
    store
        .propose(ApproveNode { cluster, key, ..store.read(|state| mk_approval(state, &node, pool, name)) })
        .await
        .unwrap();
    store.propose(RecordHello { simulated: false, ..hello(server, &node) }).await.unwrap();
    let revision = store.read(|state| state.nodes[&node].preflight_revision);
    store.propose(EvaluatePreflight { node: node.clone(), revision, problem: String::new() }).await.unwrap();
    (node, peer)
}

async fn join(server: &Server, node: &NodeId, step: JobKind, token: Option<muster_state::TokenId>) {
    let instruct = Instruct { node: node.clone(), steps: vec![step], token, certify_kubelet: false };
    let attempt = server.store.propose(instruct).await.unwrap();
    let report = Report { attempt, ..Report::new(node.clone(), step.step_id().into(), done(None)) };
    server.store.propose(report).await.unwrap();
    assert!(server.store.read(|state| state.nodes[node].has_joined()));
}

/// Calls `Tunnel` as `peer`, and returns the agent's end.
async fn offer(server: &Server, peer: &Peer) -> Result<Tunnel, Code> {
    let (sender, frames) = tunnel::channel();
    let mut request = tonic::Request::new(frames);
    request.extensions_mut().insert(Connection::new(([127, 0, 0, 1], 1).into(), Some(peer.clone())));
    let mut client = JoinServiceClient::new(JoinServiceServer::new(Join { server: Arc::new(server.clone()) }));
    Ok(Tunnel::new(sender, client.tunnel(request).await.map_err(|status| status.code())?.into_inner()))
}

#[tokio::test]
async fn tunnel_is_accepted_only_from_an_unlocked_node_that_is_a_joined_control_plane_or_serves_a_log() {
    let test_server = fleet_with_a_token().await;
    let (server, store) = (&test_server.server, &test_server.server.store);
    let is_refused = async |peer: &Peer| offer(server, peer).await.err() == Some(Code::FailedPrecondition);
    let cluster = store.read(|state| state.cluster_named("prod").unwrap().id.clone());
    let (plane, peer) = admit(server, "cp", "cp1").await;
    assert!(is_refused(&peer).await, "it has not joined");
    store.propose(GrantLock { cluster: cluster.clone(), kind: LockKind::Init, node: plane.clone() }).await.unwrap();
    join(server, &plane, JobKind::Init, None).await;

    let (worker, workers_peer) = admit(server, "worker", "w1").await;
    let token = mint_token::run(server, &cluster, record::Purpose::Node(worker.clone()), 60_000).await.unwrap();
    for to in [TokenStep::Offered, TokenStep::Present] {
        store.propose(AdvanceTokens { cluster: cluster.clone(), tokens: vec![token.clone()], to }).await.unwrap();
    }
    join(server, &worker, JobKind::JoinWorker, Some(token)).await;
    assert!(is_refused(&workers_peer).await, "it is a worker");
    let unit = muster_model::unit_log::Unit::Kubelet;
    store.propose(muster_state::command::ReadUnitLog { node: worker.clone(), unit }).await.unwrap();
    assert!(!is_refused(&workers_peer).await, "its log was requested");
    assert!(!store.read(|state| state.nodes[&worker].offers_tunnel()), "it is still no route to the cluster");
    store.propose(LockNode { node: worker.clone(), reason: String::new() }).await.unwrap();
    assert!(is_refused(&workers_peer).await, "the worker is locked");
    assert!(is_refused(&Peer { spiffe: peer.spiffe.clone(), ..workers_peer }).await, "it has another key");

    let mut agent = offer(server, &peer).await.unwrap();
    let mut claimed = server.sessions.claim_tunnel(&plane).await.unwrap();
    let (connection, _service) = tokio::io::duplex(16);
    let serving = tokio::spawn(async move {
        assert_eq!(agent.requested().await, Some(TunnelTarget::ApiServer));
        agent.answer(Ok(connection)).await;
    });
    claimed.open(TunnelTarget::ApiServer).await.unwrap();
    store.propose(LockNode { node: plane, reason: String::new() }).await.unwrap();
    timeout(Duration::from_secs(10), serving).await.expect("the lock ends the open tunnel").unwrap();
    assert!(is_refused(&peer).await, "it is locked");
    test_server.stop().await;
}
