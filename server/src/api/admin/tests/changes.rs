//! Tests of mutating RPCs: idempotency, error reasons and dry runs.

use muster_model::ClusterSpec;
use muster_proto::admin::services::*;
use muster_proto::admin::v1::{
    CreateClusterRequest, CreateJoinCommandRequest, CreateTokenRequest, GetStatusRequest, ImportClusterRequest,
    ListClustersRequest, ListLocksRequest, ListNodesRequest, ListTokensRequest, Node, PkiFile, RenewTokenRequest,
    RevokeTokenRequest,
};
use muster_state::testing::key_of;
use tonic::{Code, Request};

use super::harness::{AdminHarness, apply, approval, node_request, reason_code, spec};

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f7777-0000-4000-8000-000000000002";

#[tokio::test(flavor = "multi_thread")]
async fn applying_a_spec_creates_the_cluster_or_updates_it_if_the_spec_has_changed() {
    let served = AdminHarness::start().await;
    let applied = async |id: &str, spec, dry_run| {
        let answer = served.admin.apply_cluster(served.request(apply(id, spec, dry_run))).await;
        answer.map(|answer| answer.into_inner())
    };
    let dry = applied("r1", spec(), true).await.unwrap();
    assert_eq!((dry.outcome.as_str(), dry.cluster.unwrap().id.as_str()), ("created", ""));
    assert!(served.server().store.read(|state| state.clusters.is_empty()), "a dry run made a cluster");

    let created = applied("r2", spec(), false).await.unwrap();
    let cluster = created.cluster.unwrap();
    assert_eq!((created.outcome.as_str(), cluster.ca_pins.len(), cluster.revision), ("created", 1, 1));
    let again = applied("r2", spec(), false).await.unwrap();
    assert_eq!(again.cluster.unwrap().id, cluster.id, "a retry made another cluster");
    assert_eq!(applied("r3", spec(), false).await.unwrap().outcome, "unchanged");

    let mut changed = spec();
    changed.pools[1].count = 5;
    let dry = applied("r4", changed.clone(), true).await.unwrap();
    assert_eq!((dry.outcome.as_str(), dry.cluster.unwrap().revision), ("configured", 1));
    assert_eq!(dry.changes, ["spec.pools[worker].count: 2 → 5"]);
    let configured = applied("r5", changed, false).await.unwrap();
    assert_eq!((configured.outcome.as_str(), configured.cluster.unwrap().revision), ("configured", 2));

    for dry_run in [true, false] {
        let mut frozen = spec();
        frozen.key_algorithm = None;
        let refused = applied("r6", frozen, dry_run).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument);
        assert!(refused.message().starts_with("spec.keyAlgorithm: "), "{refused}");
        let mut unsupported = spec();
        unsupported.name = "other".into();
        unsupported.kubernetes.version = "v1.2.3".into();
        let refused = applied("r7", unsupported, dry_run).await.unwrap_err();
        assert!(refused.message().starts_with("spec.kubernetes.version: "), "{refused}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_id_can_be_reused_only_for_an_identical_request() {
    let served = AdminHarness::start().await;
    let create = async |spec: ClusterSpec| {
        let body = CreateClusterRequest { request_id: "r1".into(), spec: Some((&spec).into()), addons: None };
        served.admin.create_cluster(served.request(body)).await.map(|answer| answer.into_inner())
    };
    let first = create(spec()).await.unwrap();
    assert_eq!(create(spec()).await.unwrap().id, first.id);
    let mut other = spec();
    other.name = "other".into();
    let refused = create(other).await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::Aborted, "RequestReused"));
    let body = CreateClusterRequest { request_id: String::new(), spec: Some((&spec()).into()), addons: None };
    let refused = served.admin.create_cluster(served.request(body)).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().starts_with("request_id: is required"), "{refused}");
    let list = async |cluster: &str| {
        let body = ListClustersRequest { cluster: cluster.into(), ..Default::default() };
        served.admin.list_clusters(served.request(body)).await.unwrap().into_inner().items
    };
    assert_eq!(list("").await.len(), 1);
    assert_eq!(list(&first.id[..8]).await[0].id, first.id);
    assert!(list("other").await.is_empty());
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_of_invalid_pki_creates_no_cluster() {
    let served = AdminHarness::start().await;
    let pki = vec![PkiFile { name: "ca.crt".into(), content: b"no certificate".to_vec() }];
    let body =
        ImportClusterRequest { request_id: "r1".into(), spec: Some((&spec()).into()), pki, kubeconfig: String::new() };
    let refused = served.admin.import_cluster(served.request(body)).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().starts_with("pki: "), "{refused}");
    assert!(served.server().store.read(|state| state.clusters.is_empty()));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_of_valid_pki_creates_a_cluster_with_ca_pins() {
    let served = AdminHarness::start().await;
    let created =
        muster_secrets::pki::ClusterPki::generate(muster_secrets::pki::KeyAlgorithm::EcdsaP256, crate::clock::now_ms())
            .unwrap();
    let content = |file: &muster_secrets::pki::PkiFile| match file {
        muster_secrets::pki::PkiFile::Public(text) => text.clone().into_bytes(),
        muster_secrets::pki::PkiFile::Secret(key) => key.expose().as_bytes().to_vec(),
    };
    let pki =
        created.files.iter().map(|(name, file)| PkiFile { name: (*name).into(), content: content(file) }).collect();
    let body =
        ImportClusterRequest { request_id: "r1".into(), spec: Some((&spec()).into()), pki, kubeconfig: String::new() };
    let cluster = served.admin.import_cluster(served.request(body)).await.unwrap().into_inner();
    assert_eq!((cluster.origin.as_str(), cluster.initialised, cluster.ca_pins.len()), ("imported", true, 1));
    let locks = served.admin.list_locks(served.request(ListLocksRequest::default())).await.unwrap().into_inner().items;
    let kinds: Vec<_> = locks.iter().map(|lock| (lock.cluster.as_str(), lock.kind.as_str())).collect();
    assert_eq!(kinds, [("prod", "init"), ("prod", "etcd-join"), ("prod", "control-plane")]);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_can_be_approved_quarantined_released_from_quarantine_denied_and_removed() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap();
    served.enrol(A).await;
    let list = async |node: &str| {
        let body = ListNodesRequest { node: node.into(), ..ListNodesRequest::default() };
        served.admin.list_nodes(served.request(body)).await.unwrap().into_inner().items
    };
    let seen = list("6e0f3a51").await.remove(0);
    assert_eq!(seen.key_fingerprint, key_of(A).to_string());

    let stale = Node { facts_revision: seen.facts_revision + 1, ..seen.clone() };
    let refused = served.admin.approve_node(served.request(approval("r2", &stale, "cp-1"))).await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::Aborted, "FactsChanged"));
    let approved = served.admin.approve_node(served.request(approval("r3", &seen, "cp-1"))).await.unwrap().into_inner();
    assert_eq!(
        (approved.name.as_str(), approved.role.as_str(), approved.assurance.as_str()),
        ("cp-1", "control-plane", "Approved")
    );

    let locked = served.admin.lock_node(served.request(node_request("r4", "cp-1"))).await.unwrap().into_inner();
    assert!(locked.locked && locked.next == format!("muster node unlock {A}"), "{}", locked.next);
    let unlocked = served.admin.unlock_node(served.request(node_request("r5", "cp-1"))).await.unwrap().into_inner();
    assert!(!unlocked.locked);
    let refused = served.admin.retry_node(served.request(node_request("r6", "cp-1"))).await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::FailedPrecondition, "WrongPhase"));
    let refused = served.admin.deny_node(served.request(node_request("r7", "cp-1"))).await.unwrap_err();
    assert_eq!(reason_code(&refused), "WrongPhase");

    served.enrol(B).await;
    let denied = served.admin.deny_node(served.request(node_request("r8", B))).await.unwrap().into_inner();
    let message = format!("a test; if that was a mistake, `muster node remove {B}` lets it enrol again");
    assert_eq!((denied.phase().as_str_name(), denied.message), ("Denied", message));
    let removed = served.admin.forget_node(served.request(node_request("r9", A))).await.unwrap().into_inner();
    assert_eq!((removed.name.as_str(), removed.next.as_str()), ("cp-1", ""), "the node's last known state");
    assert!(list("cp-1").await.is_empty());
    let retried = served.admin.forget_node(served.request(node_request("r9", A))).await.unwrap().into_inner();
    assert_eq!(retried.id, A, "a retried removal succeeds after the node is gone");
    let refused = served.admin.forget_node(served.request(node_request("r10", A))).await.unwrap_err();
    assert_eq!(refused.code(), Code::NotFound);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_are_created_listed_renewed_and_revoked() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap();
    let body = CreateTokenRequest {
        request_id: "r2".into(),
        id: "abcd1234".into(),
        key_sha256: vec![9; 32],
        cluster: "prod".into(),
        pool: "worker".into(),
        ..CreateTokenRequest::default()
    };
    let created = served.admin.create_token(served.request(body)).await.unwrap().into_inner();
    assert_eq!((created.state().as_str_name(), created.uses, created.role.as_str()), ("Live", 1, "worker"));
    let list = async || {
        let body = ListTokensRequest { cluster: "prod".into(), ..Default::default() };
        served.admin.list_tokens(served.request(body)).await.unwrap().into_inner().items
    };
    let kinds: Vec<String> = list().await.into_iter().map(|token| token.kind).collect();
    assert_eq!(kinds, ["enrolment", "bootstrap"], "the second was made with the cluster");

    let renew = async |request_id: &str, id: &str| {
        let body = RenewTokenRequest { request_id: request_id.into(), id: id.into(), ttl_seconds: 7 * 24 * 3600 };
        served.admin.renew_token(served.request(body)).await.map(|answer| answer.into_inner())
    };
    let renewed = renew("r3", "abcd1234").await.unwrap();
    assert!(renewed.expires.unwrap().seconds > created.expires.unwrap().seconds);
    let bootstrap = list().await.remove(1).id;
    assert_eq!(renew("r4", &bootstrap).await.unwrap_err().code(), Code::FailedPrecondition);
    let body = RevokeTokenRequest { request_id: "r5".into(), id: "abcd1234".into() };
    assert_eq!(
        served.admin.revoke_token(served.request(body)).await.unwrap().into_inner().state().as_str_name(),
        "Revoked"
    );
    assert_eq!(reason_code(&renew("r6", "abcd1234").await.unwrap_err()), "TokenRevoked");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn join_command_is_refused_until_the_cluster_has_a_control_plane() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap();
    let body = CreateJoinCommandRequest { request_id: "r2".into(), ..CreateJoinCommandRequest::default() };
    let refused = served.admin.create_join_command(served.request(body)).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert!(refused.message().contains("no control plane yet"), "{refused}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_reports_servers_nodes_and_certificates() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap();
    served.enrol(A).await;
    served.approve(A, "cp-1").await;
    served.attach(A, 1).await;
    let status = served.admin.get_status(served.request(GetStatusRequest::default())).await.unwrap().into_inner();
    assert_eq!((status.server_id, status.leader_id, status.sealed, status.connected_agents), (1, 1, false, 1));
    assert!(status.applied_index > 0 && status.raft_term > 0 && status.root_pin.starts_with("sha256:"));
    assert_eq!(status.enrolment_urls, ["https://192.0.2.5:9443"]);
    let nodes: Vec<_> =
        status.nodes.iter().map(|line| (line.role.as_str(), line.phase().as_str_name(), line.count)).collect();
    assert_eq!(nodes, [("control-plane", "Preflight", 1)]);
    let names: Vec<&str> = status.certificates.iter().map(|certificate| certificate.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "fleet/root",
            "fleet/node",
            "fleet/server",
            "fleet/user",
            "prod/ca.crt",
            "prod/etcd/ca.crt",
            "prod/front-proxy-ca.crt"
        ]
    );
    assert!(status.certificates.iter().all(|certificate| certificate.not_after.is_some()));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rpcs_without_user_certificate_are_unauthenticated() {
    let served = AdminHarness::start().await;
    let admin = &served.admin;
    let codes = [
        admin.get_status(Request::new(GetStatusRequest::default())).await.err(),
        admin.list_clusters(Request::new(ListClustersRequest::default())).await.err(),
        admin.list_nodes(Request::new(ListNodesRequest::default())).await.err(),
        admin.watch(Request::new(muster_proto::admin::v1::WatchRequest::default())).await.err(),
        admin.list_tokens(Request::new(ListTokensRequest::default())).await.err(),
        admin.list_locks(Request::new(ListLocksRequest::default())).await.err(),
        admin.list_events(Request::new(muster_proto::admin::v1::ListEventsRequest::default())).await.err(),
        admin.watch_events(Request::new(muster_proto::admin::v1::ListEventsRequest::default())).await.err(),
        admin.follow_logs(Request::new(muster_proto::admin::v1::FollowLogsRequest::default())).await.err(),
        admin.apply_cluster(Request::new(apply("r1", spec(), true))).await.err(),
        admin.forget_node(Request::new(node_request("r2", A))).await.err(),
    ];
    assert!(codes.iter().all(|status| status.as_ref().map(tonic::Status::code) == Some(Code::Unauthenticated)));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn non_voter_rejects_mutations_as_unavailable() {
    let served = AdminHarness::start().await;
    let temp_dir = tempfile::tempdir().unwrap();
    let (learner, consensus) = served.learner(temp_dir.path()).await;
    let refused = learner.lock_node(served.request(node_request("r1", "n"))).await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::Unavailable, "NotAVoter"), "{refused}");
    let at_a_voter = served.admin.lock_node(served.request(node_request("r1", "n"))).await.unwrap_err();
    assert_eq!(at_a_voter.code(), Code::NotFound, "{at_a_voter}");
    consensus.shutdown().await;
    served.stop().await;
}
