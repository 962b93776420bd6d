use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use muster_state::Stamp;
use muster_storage::backend::memory::Memory;
use openraft::EntryPayload;

use super::*;
use crate::codec;
use crate::machine::test_machine::{TestMachine, mk_proposal};
use crate::mesh::{Group, until, voter, write};
use crate::proposal::ProposalId;
use crate::types::{Entry, LogId};

const LONG_MS: u64 = 30_000;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn hung_disk_does_not_accumulate_resent_appends() {
    let disk = Memory::default();
    let group = Group::with_disks(BTreeMap::from([(2, disk.watcher())]), &[1, 2, 3], 1_000_000).await;
    let follower = group.server(2);
    let last = until(|| follower.raft().metrics().borrow().last_applied).await;
    let vote = follower.raft().metrics().borrow().vote;
    // `prev_log_id` is beyond the follower's log, so the follower never stores this entry.
    let before = LogId::new(last.leader_id, last.index + 1000);
    let id = ProposalId { server: 1, generation: 9, sequence: 1, first_pending: 1 };
    let batch = codec::batch::<TestMachine>(Stamp { now_ms: 1 }, &[(None, mk_proposal(id, &["again"]))]);
    let copies = batch.appended();
    let entry = Entry::<TestMachine> {
        log_id: LogId::new(before.leader_id, before.index + 1),
        payload: EntryPayload::Normal(batch),
    };
    let rpc = Append::<TestMachine> { vote, prev_log_id: Some(before), entries: vec![entry], leader_commit: None };
    let send = async |within| {
        let peer = follower.peer();
        tokio::time::timeout(Duration::from_millis(within), peer.append_entries(voter(1), rpc.clone())).await.is_ok()
    };
    assert!(send(LONG_MS).await);
    disk.hold_syncs(true);
    write(&group.server(1), "by the two others").await.unwrap();
    while send(100).await {}
    for _ in 0..50 {
        assert!(!send(2).await, "its disk hangs");
    }
    let copies = Arc::strong_count(&copies) - 2;
    assert!(copies <= 1, "openraft holds {copies} copies of an abandoned message");
    disk.hold_syncs(false);
    group.wait_converged(&[1, 2, 3]).await;
    group.stop().await;
}
