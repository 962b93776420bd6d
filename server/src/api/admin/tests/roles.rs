//! Tests of the restrictions on non-administrator roles.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{IssueClusterCertificateRequest, RenewUserRequest};
use muster_state::record::UserRole;
use tonic::{Code, Request};

use super::harness::{AdminHarness, apply, node_request, reason_code, spec};
use crate::context::budgets::{CERTIFICATES_BURST, CHANGES_BURST};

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

#[tokio::test(flavor = "multi_thread")]
async fn certificate_requests_are_rate_limited_except_for_administrators() {
    let served = AdminHarness::start().await;
    let (ann, administrator) = (served.request_as_viewer(()).await, served.request(()));
    let is_limited = async |caller: &Request<()>| {
        let request = from_same_caller(caller, IssueClusterCertificateRequest::default());
        reason_code(&served.admin.issue_cluster_certificate(request).await.unwrap_err()) == "RateLimited"
    };
    for _ in 0..CERTIFICATES_BURST {
        assert!(!is_limited(&ann).await && !is_limited(&administrator).await);
    }
    assert!(is_limited(&ann).await && !is_limited(&administrator).await);
    let renewal = served.admin.renew_user(from_same_caller(&ann, RenewUserRequest::default())).await;
    assert_eq!(renewal.unwrap_err().code(), Code::ResourceExhausted);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_are_rate_limited_except_for_administrators_of_the_fleet() {
    let served = AdminHarness::start().await;
    let ann = served.request_as(UserRole::Approver, ()).await;
    let is_limited = async |caller: &Request<()>| {
        let request = from_same_caller(caller, node_request("r1", "unknown"));
        reason_code(&served.admin.lock_node(request).await.unwrap_err()) == "RateLimited"
    };
    assert!(!is_limited(&ann).await);
    // A time in the future, so that the budgets do not refill during the test.
    let later = std::time::Instant::now() + std::time::Duration::from_secs(3600);
    for user in ["ann", "first"] {
        assert!(
            (0..CHANGES_BURST).all(|_| served.server().budgets.changes.take(&format!("user:{user}"), later).is_ok())
        );
    }
    assert!(is_limited(&ann).await && !is_limited(&served.request(())).await);
    served.stop().await;
}
