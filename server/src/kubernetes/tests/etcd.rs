//! Tests etcd observation and member removal end to end against a real etcd.

use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId, NodeId, Phase,
    command::{DropEtcdLearner, GrantLock, RemoveEtcdMember},
    record::{ClusterLock, EtcdView, LockKind},
};

use super::{
    fake_api_server::FakeApiServer,
    fixture::{World, mk_pki, until},
};
use crate::kubernetes::etcd::tests::members::Etcd;

/// Starts an etcd with `members` members, and a Muster leader with a link to its cluster.
async fn start(members: u8) -> (Etcd, World) {
    let etcd = Etcd::start(mk_pki(), members).await;
    let fake_api = FakeApiServer::start(&etcd.pki).await;
    let world = World::start_at(&etcd.pki, &format!("127.0.0.1:{}", fake_api.port), &etcd.address(1)).await;
    (etcd, world)
}

impl World {
    fn etcd(&self) -> EtcdView {
        self.state(|state| state.clusters[&ClusterId::from(CLUSTER)].etcd.clone().unwrap_or_default())
    }

    fn lock(&self) -> ClusterLock {
        self.state(|state| state.clusters[&ClusterId::from(CLUSTER)].lock(LockKind::EtcdJoin))
    }

    async fn until_etcd(&self, what: &str, holds: impl Fn(&EtcdView) -> bool) {
        until(what, async || {
            let seen = self.etcd();
            if holds(&seen) { Ok(()) } else { Err(seen) }
        })
        .await;
    }

    async fn grants(&self, node: &NodeId) -> Result<(), crate::store::ProposeError> {
        let grant = GrantLock { cluster: CLUSTER.into(), kind: LockKind::EtcdJoin, node: node.clone() };
        self.server.store.propose(grant).await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn etcd_learner_is_removed_after_its_control_plane_fails_to_join() {
    let (etcd, world) = start(3).await;
    world.until_etcd("three voters", |seen| seen.members.iter().filter(|one| one.healthy).count() == 3).await;
    let holder = world.advance_to_etcd_join("machine-cp4", "cp4", &etcd.address(4)).await;
    world.grants(&holder).await.unwrap();
    let id = etcd.add(4, true).await;
    world.until_etcd("the learner", |seen| seen.member(&id).is_some()).await;
    let drop = DropEtcdLearner { cluster: CLUSTER.into(), member: id.clone(), peer_url: etcd.peer_url(4) };
    world.server.store.propose(drop.clone()).await.expect_err("it may still start");
    world.fails(&holder).await;
    assert_eq!(world.lock().holder, Some(holder));
    world.server.store.propose(drop).await.unwrap();
    world.until_etcd("its end", |seen| seen.member(&id).is_none() && seen.removals.is_empty()).await;
    until("the lock", async || if world.lock().holder.is_none() { Ok(()) } else { Err(world.lock()) }).await;
    assert_eq!(etcd.count().await, 3);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn replacement_machine_waits_until_the_old_etcd_member_is_removed() {
    let (mut etcd, world) = start(3).await;
    world.until_etcd("three voters", |seen| seen.members.len() == 3).await;
    etcd.kill(3);
    world.until_etcd("an unhealthy member", |seen| seen.members.iter().any(|one| !one.healthy)).await;
    let seen = world.etcd();
    let named = |name: &str| seen.members.iter().find(|one| one.member.name == name).unwrap().member.id.clone();
    let node = world.advance_to_etcd_join("machine-new", "cp3", &etcd.address(3)).await;
    assert_eq!(world.node(&node).phase, Phase::WaitingForEtcdLock);
    let message = world.node(&node).message;
    assert!(message.to_string().contains(&format!("`muster cluster etcd remove prod {}`", named("cp3"))), "{message}");
    world.grants(&node).await.expect_err("it would take the old member's place");

    let remove = |member| RemoveEtcdMember { cluster: CLUSTER.into(), member, reason: "its disk is new".into() };
    let refused = world.server.store.propose(remove(named("cp1"))).await.unwrap_err().to_string();
    assert!(refused.contains("etcd would lose quorum"), "{refused}");
    world.server.store.propose(remove(named("cp3"))).await.unwrap();
    world.until_etcd("its end", |seen| seen.members.len() == 2 && seen.removals.is_empty()).await;
    world.grants(&node).await.unwrap();
    assert_eq!(world.node(&node).phase, Phase::JoiningEtcd);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn last_known_member_list_is_kept_during_an_etcd_outage() {
    let (mut etcd, world) = start(1).await;
    world.until_etcd("one voter", |seen| seen.is_current()).await;
    etcd.kill(1);
    world.until_etcd("a problem", |seen| seen.problem.is_some()).await;
    assert_eq!(world.etcd().members.len(), 1);
    etcd.run(1, "existing", &format!("cp1={}", etcd.peer_url(1)));
    world.until_etcd("its return", |seen| seen.is_current()).await;
    world.stop().await;
}
