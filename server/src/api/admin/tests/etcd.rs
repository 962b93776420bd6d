//! Tests of removing a member from a cluster's etcd.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{Cluster, ListEventsRequest, RemoveEtcdMemberRequest};
use muster_state::{
    ClusterId,
    command::{EtcdObserved, ObserveEtcd},
    record::{EtcdMember, WatchedMember},
};
use tonic::{Code, Status};

use super::harness::{AdminHarness, apply, reason_code, spec};

fn watched(id: &str, name: &str, healthy: bool) -> WatchedMember {
    let peer_urls = vec![format!("https://{name}:2380")];
    WatchedMember {
        member: EtcdMember { id: id.into(), name: name.into(), peer_urls, learner: false },
        healthy,
        version: String::new(),
    }
}

impl AdminHarness {
    async fn remove_etcd_member(&self, id: &str, member: &str) -> Result<Cluster, Status> {
        let body = RemoveEtcdMemberRequest {
            request_id: id.into(),
            cluster: "prod".into(),
            member: member.into(),
            reason: "its disk is new".into(),
            dry_run: false,
        };
        Ok(self.admin.remove_etcd_member(self.request(body)).await?.into_inner())
    }

    async fn observe_etcd(&self, cluster: &str, members: Vec<WatchedMember>) {
        let seen = EtcdObserved::Members(members);
        let command = ObserveEtcd { cluster: ClusterId::from(cluster), after: 0, seen };
        self.server().store.propose(command).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_member_is_removed_unless_quorum_would_be_lost() {
    let served = AdminHarness::start().await;
    let created = served.admin.apply_cluster(served.request(apply("r1", spec(), false))).await.unwrap().into_inner();
    let cluster = created.cluster.unwrap();
    assert_eq!(cluster.etcd, None);
    assert_eq!(
        served.remove_etcd_member("r2", "a").await.unwrap_err().code(),
        Code::FailedPrecondition,
        "etcd has not been observed yet"
    );
    let members =
        |c_healthy| vec![watched("a", "cp1", true), watched("b", "cp2", true), watched("c", "cp3", c_healthy)];
    served.observe_etcd(&cluster.id, members(false)).await;

    assert_eq!(served.remove_etcd_member("r3", "no id").await.unwrap_err().code(), Code::InvalidArgument);
    assert_eq!(served.remove_etcd_member("r4", "d").await.unwrap_err().code(), Code::NotFound);
    let refused = served.remove_etcd_member("r5", "a").await.unwrap_err();
    assert_eq!((refused.code(), reason_code(&refused)), (Code::FailedPrecondition, "Etcd"));
    assert!(refused.message().contains("etcd would lose quorum; bring another member back"), "{refused}");

    let reported = served.remove_etcd_member("r6", "0xC").await.unwrap().etcd.unwrap();
    assert_eq!(reported.members.iter().map(|one| one.removing).collect::<Vec<_>>(), [false, false, true]);
    served.observe_etcd(&cluster.id, vec![watched("a", "cp1", true), watched("b", "cp2", true)]).await;
    let again =
        served.remove_etcd_member("r6", "0xC").await.expect("a retry after the removal gets the original reply");
    assert_eq!(again.etcd.unwrap().members.len(), 2);

    let events =
        served.admin.list_events(served.request(ListEventsRequest::default())).await.unwrap().into_inner().items;
    let reported: Vec<&str> =
        events.iter().map(|one| one.reason().as_str_name()).filter(|reason| reason.starts_with("Etcd")).collect();
    assert_eq!(reported, ["EtcdMemberRemoval", "EtcdMemberRemoved"]);
    assert!(events.iter().any(|one| one.message.contains("its disk is new")));
    served.stop().await;
}
