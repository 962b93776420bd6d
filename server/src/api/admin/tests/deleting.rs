//! Tests of deleting a cluster and reusing its name.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{DeleteClusterRequest, ListNodesRequest};
use tonic::Code;

use super::harness::{AdminHarness, apply, reason_code, spec};

const A: &str = "6e0f3a51-0000-4000-8000-000000000001";

fn delete(request_id: &str, cluster: &str, force: bool) -> DeleteClusterRequest {
    DeleteClusterRequest { request_id: request_id.into(), cluster: cluster.into(), force, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_cluster_removes_its_nodes_and_frees_its_name() {
    let served = AdminHarness::start().await;
    let first = served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap().into_inner();
    let first = first.cluster.unwrap().id;
    served.enrol(A).await;
    served.approve(A, "cp1").await;
    served.attach(A, 1).await;

    let refused = served.admin.delete_cluster(served.request(delete("r2", "prod", false))).await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::FailedPrecondition, "ClusterInUse"));
    assert!(refused.message().contains("cp1") && refused.message().contains("--force"), "{refused}");
    let refused = served.admin.delete_cluster(served.request(delete("r3", "", true))).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument, "an empty name must not select the only cluster");

    // Repeat the request, as a client would after a lost response.
    for _ in 0..2 {
        let deleted =
            served.admin.delete_cluster(served.request(delete("r4", &first, true))).await.unwrap().into_inner();
        assert_eq!(deleted.id, first);
    }
    let nodes = served.admin.list_nodes(served.request(ListNodesRequest::default())).await.unwrap().into_inner();
    assert!(nodes.items.is_empty(), "{nodes:?}");
    let again = served.admin.apply_cluster(served.request(apply("r5", spec(), false))).await.unwrap().into_inner();
    assert_eq!(again.outcome, "created");
    assert_ne!(again.cluster.unwrap().id, first);
    served.stop().await;
}
