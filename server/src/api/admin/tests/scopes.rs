//! Tests of what a user who is limited to one cluster can read.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{GetStatusRequest, ListNodesRequest};
use muster_state::record::{UserRole, UserScope};

use super::harness::{AdminHarness, apply, node_request, spec};

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";
const B: &str = "6e0f7777-0000-4000-8000-000000000002";
const C: &str = "7e0f7777-0000-4000-8000-000000000003";

/// Starts a server with 3 machines, of which only `C` is in `prod`. Returns the scope of that cluster.
async fn mk_fleet() -> (AdminHarness, UserScope) {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r0", spec(), false))).await.unwrap();
    for id in [A, B, C] {
        served.enrol(id).await;
    }
    served.approve(C, "cp-1").await;
    let scope = UserScope::Clusters(served.server().store.read(|state| state.clusters.keys().cloned().collect()));
    (served, scope)
}

#[tokio::test(flavor = "multi_thread")]
async fn page_token_of_another_user_does_not_widen_the_scope() {
    let (served, scope) = mk_fleet().await;
    let body = ListNodesRequest { page_size: 1, ..ListNodesRequest::default() };
    let first = served.admin.list_nodes(served.request(body.clone())).await.unwrap().into_inner();
    assert!(first.items[0].id == A && !first.next_page_token.is_empty());
    let body = ListNodesRequest { page_token: first.next_page_token, ..body };
    let request = served.request_within(UserRole::Viewer, scope, body).await;
    let second = served.admin.list_nodes(request).await.unwrap().into_inner();
    assert_eq!((second.items[0].id.as_str(), second.next_page_token.as_str()), (C, ""));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verdict_covers_only_what_the_caller_may_see() {
    let (served, scope) = mk_fleet().await;
    served.admin.lock_node(served.request(node_request("r1", C))).await.unwrap();
    let body = GetStatusRequest { verdict: true, ..GetStatusRequest::default() };
    let limited = served.request_within(UserRole::Viewer, scope, body.clone()).await;
    for (request, expected) in [(served.request(body), vec![A, B, C]), (limited, vec![C])] {
        let verdict = served.admin.get_status(request).await.unwrap().into_inner().verdict.unwrap();
        assert_eq!(verdict.nodes_needing_attention, expected);
        assert_eq!(verdict.problems.iter().flat_map(|it| &it.nodes).count(), expected.len(), "{verdict:?}");
    }
    served.stop().await;
}
