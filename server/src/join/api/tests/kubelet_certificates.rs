//! Tests of issuing kubelet client certificates.

use muster_state::{
    ClusterId, TokenId,
    command::{
        AdvanceTokens, ApproveNode, Enrol, EvaluatePreflight, GrantLock, Instruct, LockNode, ObserveNodes, Report,
        TokenStep,
    },
    facts::Preflight,
    record::{self, JobKind, LockKind},
    testing::{done, mk_approval, mk_enrol},
};
use x509_parser::parse_x509_certificate;

use super::*;
use crate::join::kubelet_certificate;
use crate::join::mint_token;

async fn approve(
    server: &Server,
    cluster: &ClusterId,
    machine: &Machine,
    (pool, name): (&str, &str),
    preflight: Preflight,
) -> NodeId {
    let store = &server.store;
    let node = store.propose(Enrol { csr: Bytes(machine.request()), ..mk_enrol(name, None) }).await.unwrap().node;
    let approval = store.read(|state| mk_approval(state, &node, pool, name));
    store.propose(ApproveNode { cluster: Some(cluster.clone()), ..approval }).await.unwrap();
    store.propose(RecordHello { preflight, ..hello(server, &node) }).await.unwrap();
    let revision = store.read(|state| state.nodes[&node].preflight_revision);
    store.propose(EvaluatePreflight { node: node.clone(), revision, problem: String::new() }).await.unwrap();
    node
}

/// Starts the join of worker `w1`, in a cluster whose control plane reports `signing_duration`.
async fn joining(server: &Server, machine: &Machine, signing_duration: &str) -> NodeId {
    let store = &server.store;
    let cluster = store.read(|state| state.cluster_named("prod").unwrap().id.clone());
    let preflight = Preflight { signing_duration: signing_duration.into(), ..Preflight::default() };
    let first = approve(server, &cluster, &Machine::new(), ("cp", "cp1"), preflight).await;
    store.propose(GrantLock { cluster: cluster.clone(), kind: LockKind::Init, node: first.clone() }).await.unwrap();
    let init = Instruct { node: first.clone(), steps: vec![JobKind::Init], token: None, certify_kubelet: false };
    let attempt = store.propose(init).await.unwrap();
    store.propose(Report { attempt, ..Report::new(first.clone(), "init".into(), done(None)) }).await.unwrap();
    let node = approve(server, &cluster, machine, ("worker", "w1"), Preflight::default()).await;
    let token: TokenId = mint_token::run(server, &cluster, record::Purpose::Node(node.clone()), 60_000).await.unwrap();
    for to in [TokenStep::Offered, TokenStep::Present] {
        store.propose(AdvanceTokens { cluster: cluster.clone(), tokens: vec![token.clone()], to }).await.unwrap();
    }
    let join =
        Instruct { node: node.clone(), steps: vec![JobKind::JoinWorker], token: Some(token), certify_kubelet: true };
    store.propose(join).await.unwrap();
    node
}

/// Builds a request whose CSR has another node's name.
fn request(server: &Server, node: &NodeId) -> KubeletCertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(rcgen::DnType::CommonName, "system:node:cp1");
    let csr = params
        .serialize_request(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
        .unwrap()
        .der()
        .to_vec();
    let key = server.store.read(|state| state.nodes[node].identity.key);
    KubeletCertificateParams { node: node.clone(), key, attempt: 1, csr: Bytes(csr) }
}

fn audited(server: &Server) -> usize {
    server.store.read(|state| state.audit.latest.iter().filter(|it| it.action == "IssueKubeletCertificate").count())
}

#[tokio::test]
async fn kubelet_certificate_names_the_node_and_is_valid_for_at_most_one_year() {
    for (flag, hours) in [("", 365 * 24), ("2h", 2), ("87600h", 365 * 24)] {
        let (test_server, machine) = (fleet_with_a_token().await, Machine::new());
        let server = &test_server.server;
        let node = joining(server, &machine, flag).await;
        let der = kubelet_certificate::issue(server, request(server, &node)).await.unwrap();
        let (_, certificate) = parse_x509_certificate(&der.0).unwrap();
        assert_eq!(certificate.subject().to_string(), "CN=system:node:w1, O=system:nodes");
        assert!(certificate.subject_alternative_name().unwrap().is_none() && !certificate.is_ca());
        let left = certificate.validity().time_to_expiration().unwrap().whole_seconds();
        assert!((hours * 3600 - 600..=hours * 3600).contains(&left), "{flag}: {left} s");
        assert_eq!(audited(server), 1);
        test_server.stop().await;
    }
}

#[tokio::test]
async fn unauthorized_or_excessive_kubelet_certificate_requests_are_rejected() {
    let (test_server, machine) = (fleet_with_a_token().await, Machine::new());
    let server = &test_server.server;
    let node = joining(server, &machine, "").await;
    let forged =
        kubelet_certificate::issue(server, KubeletCertificateParams { key: Digest([9; 32]), ..request(server, &node) })
            .await;
    assert!(matches!(forged, Err(SignError::Refused(Refusal::NotFound { .. }))), "{forged:?}");
    let stale =
        kubelet_certificate::issue(server, KubeletCertificateParams { attempt: 2, ..request(server, &node) }).await;
    assert!(matches!(stale, Err(SignError::Refused(Refusal::WrongPhase { .. }))), "{stale:?}");
    assert_eq!(audited(server), 0);
    for _ in 0..3 {
        kubelet_certificate::issue(server, request(server, &node)).await.unwrap();
    }
    let fourth = kubelet_certificate::issue(server, request(server, &node)).await;
    assert!(matches!(fourth, Err(SignError::Refused(Refusal::Full { .. }))), "{fourth:?}");
    server.store.propose(LockNode { node: node.clone(), reason: String::new() }).await.unwrap();
    let locked = kubelet_certificate::issue(server, request(server, &node)).await;
    assert!(matches!(locked, Err(SignError::Refused(Refusal::Locked(_)))), "{locked:?}");
    test_server.stop().await;
}

#[tokio::test]
async fn kubelet_certificate_is_refused_if_a_ready_node_already_has_the_name() {
    let (test_server, machine) = (fleet_with_a_token().await, Machine::new());
    let server = &test_server.server;
    let node = joining(server, &machine, "").await;
    let cluster = server.store.read(|state| state.cluster_named("prod").unwrap().id.clone());
    let other =
        record::ApiNode { uid: "u".into(), ready: true, message: String::new(), kubelet_version: String::new() };
    let nodes = [("w1".to_owned().try_into().unwrap(), Some(other))].into();
    server.store.propose(ObserveNodes { cluster, nodes }).await.unwrap();
    let refused = kubelet_certificate::issue(server, request(server, &node)).await;
    assert!(matches!(refused, Err(SignError::Refused(Refusal::Exists { .. }))), "{refused:?}");
    test_server.stop().await;
}
