//! Tests of the `Watch` RPC: the initial list, updates, removals and resuming after a disconnect.

use std::collections::BTreeSet;

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{
    CreateServerTokenRequest, DeleteClusterRequest, Kind, ListNodesRequest, Node, RevokeTokenRequest, WatchRequest,
    WatchResponse, put::Item, token, watch_response::Change,
};
use muster_proto::enrolment::v1::Phase;
use muster_state::command::{DenyNode, RecordDisconnection};
use muster_state::record::StreamEnd;
use tonic::Code;

use super::harness::{AdminHarness, apply, next, node_request, spec};
use crate::api::admin::stream::ResponseStream;

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f7777-0000-4000-8000-000000000002";
const C: &str = "7e0f7777-0000-4000-8000-000000000003";

/// The number of heartbeats to wait for an expected change before failing.
const HEARTBEATS_MAX: usize = 10;

struct Watcher {
    stream: ResponseStream<WatchResponse>,
    revision: String,
}

fn watch_request(kinds: &[Kind], revision: &str) -> WatchRequest {
    let kinds = kinds.iter().map(|kind| (*kind).into()).collect();
    WatchRequest { kinds, revision: revision.into(), ..WatchRequest::default() }
}

impl Watcher {
    async fn open(served: &AdminHarness, request: WatchRequest) -> Self {
        Self {
            stream: served.admin.watch(served.request(request)).await.unwrap().into_inner(),
            revision: String::new(),
        }
    }

    /// Reads all changes up to the next `Synced`.
    async fn round(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        loop {
            match next(&mut self.stream).await.unwrap().unwrap().change.unwrap() {
                Change::Synced(synced) => {
                    self.revision = synced.revision;
                    return changes;
                }
                change => changes.push(change),
            }
        }
    }

    /// Returns the next non-empty batch of changes from the watch, skipping heartbeats.
    async fn next_changes(&mut self) -> Vec<Change> {
        for _ in 0..HEARTBEATS_MAX {
            let changes = self.round().await;
            if !changes.is_empty() {
                return changes;
            }
        }
        panic!("no change arrived");
    }

    async fn item(&mut self) -> Item {
        match &self.next_changes().await[..] {
            [Change::Put(put)] => put.item.clone().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    async fn node(&mut self) -> (String, Phase, bool) {
        let Item::Node(node) = self.item().await else { panic!("no node") };
        (node.id.clone(), node.phase(), node.connected)
    }
}

fn summarize(changes: &[Change]) -> Vec<String> {
    let describe = |change: &Change| match change {
        Change::Reset(reset) => format!("reset, too old: {}", reset.too_old),
        Change::Put(put) => format!("put {:?} {}", put.kind(), put.id),
        Change::Removed(removed) => format!("removed {:?} {}", removed.kind(), removed.id),
        Change::Synced(_) => unreachable!("it ends a round"),
    };
    changes.iter().map(describe).collect()
}

async fn make_token(served: &AdminHarness, id: &str, ttl_seconds: u64) {
    let body = CreateServerTokenRequest { request_id: id.into(), id: id.into(), key_sha256: vec![7; 32], ttl_seconds };
    served.admin.create_server_token(served.request(body)).await.unwrap();
}

async fn deny(served: &AdminHarness, node: &str) {
    served.server().store.propose(DenyNode { node: node.into(), reason: String::new() }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn watch_sends_all_existing_objects_and_then_only_heartbeats_while_nothing_changes() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r0", spec(), false))).await.unwrap();
    served.enrol(A).await;
    make_token(&served, "aaaaaaaa", 0).await;
    let mut watcher = Watcher::open(&served, WatchRequest::default()).await;
    let list = watcher.round().await;
    assert_eq!(summarize(&list)[0], "reset, too old: false");
    let puts = list.into_iter().filter_map(|change| if let Change::Put(put) = change { Some(put) } else { None });
    let puts: Vec<_> = puts.collect();
    assert_eq!(puts.iter().map(|put| put.kind).collect::<BTreeSet<_>>(), (1..=8).collect());
    let listed: Vec<Node> =
        served.admin.list_nodes(served.request(Default::default())).await.unwrap().into_inner().items;
    assert_eq!(puts[0].item, Some(Item::Node(listed[0].clone())));
    assert_eq!(watcher.round().await, []);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_reports_node_updates_and_removal() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r0", spec(), false))).await.unwrap();
    let mut watcher = Watcher::open(&served, watch_request(&[Kind::Node], "")).await;
    assert_eq!(summarize(&watcher.round().await), ["reset, too old: false"], "an empty list has an end too");
    served.enrol(A).await;
    assert_eq!(watcher.node().await, (A.into(), Phase::PendingApproval, false));
    served.approve(A, "cp-1").await;
    assert_eq!(watcher.node().await, (A.into(), Phase::Approved, false));
    let first = served.attach(A, 1).await;
    assert!(watcher.node().await.2);
    // The end of a stream is ignored if a newer stream exists, and a change that alters no view is
    // not sent.
    let detach =
        |stream| served.server().store.propose(RecordDisconnection { node: A.into(), stream, how: StreamEnd::Closed });
    let second = served.attach(A, 2).await;
    detach(first).await.unwrap();
    served.admin.lock_node(served.request(node_request("r1", A))).await.unwrap();
    // The second stream may have a later timestamp, which causes an extra update.
    let mut node = watcher.node().await;
    if node.1 != Phase::Locked {
        assert!(node.2);
        node = watcher.node().await;
    }
    assert_eq!(node, (A.into(), Phase::Locked, true));
    detach(second).await.unwrap();
    assert_eq!(watcher.node().await, (A.into(), Phase::Locked, false));
    served.admin.forget_node(served.request(node_request("r2", A))).await.unwrap();
    assert_eq!(summarize(&watcher.next_changes().await), [format!("removed Node {A}")]);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn filtered_watch_reports_a_node_as_removed_when_it_stops_matching_the_filter() {
    let served = AdminHarness::start().await;
    served.enrol(A).await;
    served.enrol(B).await;
    deny(&served, B).await;
    let nodes = Some(ListNodesRequest { phase: Phase::PendingApproval.into(), ..ListNodesRequest::default() });
    let mut watcher = Watcher::open(&served, WatchRequest { nodes, ..watch_request(&[Kind::Node], "") }).await;
    assert_eq!(summarize(&watcher.round().await)[1..], [format!("put Node {A}")]);
    served.admin.forget_node(served.request(node_request("r1", B))).await.unwrap();
    deny(&served, A).await;
    assert_eq!(summarize(&watcher.next_changes().await), [format!("removed Node {A}")]);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn resumed_watch_sends_only_changes_and_removals() {
    let served = AdminHarness::start().await;
    let applied = served.admin.apply_cluster(served.request(apply("r0", spec(), false))).await.unwrap().into_inner();
    let cluster = applied.cluster.unwrap().id;
    make_token(&served, "aaaaaaaa", 0).await;
    for node in [A, B] {
        served.enrol(node).await;
        deny(&served, node).await;
    }
    let kinds = [Kind::Node, Kind::Cluster, Kind::Token, Kind::Lock];
    let mut watcher = Watcher::open(&served, watch_request(&kinds, "")).await;
    let list = summarize(&watcher.round().await);
    // After one heartbeat, the journal has caught up with the state.
    watcher.round().await;

    served.admin.forget_node(served.request(node_request("r1", B))).await.unwrap();
    served.enrol(C).await;
    let revoke = RevokeTokenRequest { request_id: "r2".into(), id: "aaaaaaaa".into() };
    served.admin.revoke_token(served.request(revoke)).await.unwrap();
    let delete = DeleteClusterRequest { request_id: "r3".into(), cluster: cluster.clone(), ..Default::default() };
    served.admin.delete_cluster(served.request(delete)).await.unwrap();
    let mut watcher = Watcher::open(&served, watch_request(&kinds, &watcher.revision)).await;
    // Everything except A is gone: deleting the cluster also deleted its locks and its first
    // bootstrap token.
    let removals = list[1..].iter().filter(|put| !put.ends_with(A)).map(|put| put.replacen("put", "removed", 1));
    let expected: BTreeSet<_> = removals.chain([format!("put Node {C}")]).collect();
    assert_eq!(expected.len(), 8, "{expected:?}");
    let mut received = BTreeSet::new();
    while received.len() < expected.len() {
        received.extend(summarize(&watcher.next_changes().await));
    }
    assert_eq!(received, expected);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_resumed_from_an_unknown_revision_is_reset_and_lists_everything_again() {
    let served = AdminHarness::start().await;
    served.enrol(A).await;
    let mut watcher = Watcher::open(&served, watch_request(&[Kind::Node], "1-1")).await;
    assert_eq!(summarize(&watcher.round().await), ["reset, too old: true".to_owned(), format!("put Node {A}")]);
    for bad in [watch_request(&[], "yesterday"), watch_request(&[Kind::Unspecified], "")] {
        assert_eq!(served.admin.watch(served.request(bad)).await.err().unwrap().code(), Code::InvalidArgument);
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn watch_reports_an_expired_token_even_if_nothing_was_written_to_the_store() {
    let served = AdminHarness::start().await;
    let mut watcher = Watcher::open(&served, watch_request(&[Kind::Token], "")).await;
    watcher.round().await;
    make_token(&served, "aaaaaaaa", 2).await;
    while !matches!(watcher.item().await, Item::Token(token) if token.state() == token::State::Expired) {}
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_suggests_admin_only_commands_to_administrators_only() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r0", spec(), false))).await.unwrap();
    served.enrol(A).await;
    served.approve(A, "cp-1").await;
    served.admin.lock_node(served.request(node_request("r1", A))).await.unwrap();
    let request = watch_request(&[Kind::Node], "");
    for (request, has_command) in
        [(served.request(request.clone()), true), (served.request_as_viewer(request).await, false)]
    {
        let stream = served.admin.watch(request).await.unwrap().into_inner();
        let list = Watcher { stream, revision: String::new() }.round().await;
        let Change::Put(put) = &list[1] else { panic!("{list:?}") };
        assert!(matches!(&put.item, Some(Item::Node(node)) if node.next.contains("unlock") == has_command), "{put:?}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_sends_the_verdict_when_it_changes() {
    let served = AdminHarness::start().await;
    let mut watcher = Watcher::open(&served, watch_request(&[Kind::Verdict], "")).await;
    assert_eq!(summarize(&watcher.round().await)[1..], ["put Verdict "]);
    served.enrol(A).await;
    let Item::Verdict(verdict) = watcher.item().await else { panic!("no verdict") };
    assert!(verdict.needs().any(|it| it.what.ends_with("waits for approval") && it.nodes == [A]), "{verdict:?}");
    served.stop().await;
}
