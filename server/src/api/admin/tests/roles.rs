//! Tests of the restrictions on non-administrator roles.

use muster_proto::admin::services::*;
use muster_state::record::UserRole;
use tonic::{Code, Request};

use super::harness::{AdminHarness, apply, node_request, spec};

/// Builds another request from the same caller as `first`.
fn from_same_caller<T>(first: &Request<()>, body: T) -> Request<T> {
    Request::from_parts(first.metadata().clone(), first.extensions().clone(), body)
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrator_can_quarantine_a_control_plane_node() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap();
    let (plane, other) = ("6e0f3a51-0000-4000-8000-000000000001", "6e0f7777-0000-4000-8000-000000000002");
    served.enrol(plane).await;
    served.enrol(other).await;
    served.approve(plane, "cp1").await;
    let ann = served.request_as(UserRole::Approver, ()).await;
    let refused = served.admin.lock_node(from_same_caller(&ann, node_request("r2", plane))).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    assert!(served.admin.lock_node(from_same_caller(&ann, node_request("r3", other))).await.unwrap().get_ref().locked);
    assert!(served.admin.lock_node(served.request(node_request("r4", plane))).await.unwrap().get_ref().locked);
    served.stop().await;
}
