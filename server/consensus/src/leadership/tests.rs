use std::collections::BTreeMap;
use std::time::Duration;

use muster_storage::backend::memory::Memory;
use openraft::async_runtime::WatchReceiver as _;

use crate::machine::test_machine::TestMachine;
use crate::mesh::{Group, LONG, until, write};
use crate::{Consensus, Role};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_with_hung_disk_gives_up_leadership() {
    let disk = Memory::default();
    let group = Group::with_disks(BTreeMap::from([(1, disk.watcher())]), &[1, 2, 3], 1_000_000).await;
    let leader = group.server(1);
    let mut leadership = leader.leadership();
    leadership.wait_for(Option::is_some).await.unwrap();
    disk.hold_syncs(true);
    // From here on, the leader's heartbeats wait for its disk.
    let stuck = tokio::spawn({
        let leader = leader.clone();
        async move { write(&leader, "stuck").await }
    });
    let others = [group.server(2), group.server(3)];
    until(|| others.iter().any(|other| other.status().role == Role::Leader).then_some(())).await;
    let given_up = tokio::time::timeout(LONG, leadership.wait_for(Option::is_none)).await.is_ok();
    assert!(given_up, "the old leader still acts as leader after another was elected");
    assert!(leader.status().quorum_ack_age_ms > Some(500), "{:?}", leader.status());
    disk.hold_syncs(false);
    stuck.await.unwrap().unwrap();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_with_hung_disk_is_replaced_even_if_it_reaches_only_one_follower() {
    let disk = Memory::default();
    let group = Group::with_disks(BTreeMap::from([(1, disk.watcher())]), &[1, 2, 3], 1_000_000).await;
    let (leader, others) = (group.server(1), [group.server(2), group.server(3)]);
    leader.leadership().wait_for(Option::is_some).await.unwrap();
    group.mesh.cut(1, 3);
    disk.hold_syncs(true);
    let stuck = tokio::spawn(async move { write(&leader, "stuck").await });
    until(|| others.iter().any(|other| other.status().role == Role::Leader).then_some(())).await;
    group.mesh.heal();
    disk.hold_syncs(false);
    stuck.await.unwrap().unwrap();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_acknowledges_a_write_only_after_syncing_it_to_its_own_disk() {
    let disk = Memory::default();
    let group = Group::with_disks(BTreeMap::from([(1, disk.watcher())]), &[1, 2, 3], 1_000_000).await;
    let (leader, others) = (group.server(1), [group.server(2), group.server(3)]);
    let last = |server: &Consensus<TestMachine>| server.raft().metrics().borrow_watched().last_log_index;
    let before = last(&leader);
    disk.hold_syncs(true);
    let mut written = tokio::spawn({
        let leader = leader.clone();
        async move { write(&leader, "on two disks").await }
    });
    until(|| others.iter().all(|other| last(other) > before).then_some(())).await;
    // Long enough for the followers to respond, and shorter than an election timeout.
    let early = tokio::time::timeout(Duration::from_millis(200), &mut written).await;
    assert!(early.is_err(), "acknowledged, and not on the leader's own disk: {early:?}");
    disk.hold_syncs(false);
    written.await.unwrap().unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    group.stop().await;
}
