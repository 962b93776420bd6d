use std::collections::BTreeMap;
use std::time::Duration;

use muster_storage::backend::memory::Memory;
use openraft::EntryPayload;

use super::*;
use crate::machine::test_machine::{TestMachine, mk_batch};
use crate::mesh::{Group, LONG, peer, texts, until, voter, write};
use crate::options::REQUEST_QUEUE_MAX;
use crate::types::{Entry, LogId};

fn mk_append(vote: Vote, previous: LogId, indices: &[u64]) -> AppendRequest<TestMachine> {
    let entry = |index: &u64| Entry::<TestMachine> {
        log_id: LogId { index: *index, ..previous },
        payload: EntryPayload::Blank,
    };
    AppendRequest::<TestMachine> {
        vote,
        prev_log_id: Some(previous),
        entries: indices.iter().map(entry).collect(),
        leader_commit: Some(previous),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn follower_rejects_log_entries_that_would_leave_a_gap_in_its_log() {
    let group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let leader = group.server(1);
    write(&leader, "before").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let (follower, peer) = (group.server(2), group.server(2).peer());
    let metrics = peer.raft.metrics().borrow_watched().clone();
    let last = metrics.last_applied.unwrap();
    for (indices, index) in [(&[4_u64, 5][..], 4), (&[1, 3][..], 3), (&[0][..], 0)] {
        let indices: Vec<u64> = indices.iter().map(|index| last.index + index).collect();
        let refused = peer.append_entries(voter(1), mk_append(metrics.vote, last, &indices)).await.err();
        assert_eq!(refused, Some(PeerError::Gap { index: last.index + index }));
    }
    write(&leader, "after").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(follower.read(|machine| machine.notes.len()), 2);
    drop((leader, follower, peer));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vote_request_from_a_learner_is_accepted_if_its_certificate_says_that_it_is_a_voter() {
    let mut group = Group::with_voters(&[1, 2], 1_000_000).await;
    group.start(3).await;
    group.server(1).add_learner(3, peer(3)).await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let peer = group.server(2).peer();
    // The term is old, so the request is authorized but changes nothing.
    let ballot = |id| VoteRequest::new(Vote::new(0, id), None);
    let learner = |id| Sender { id, votes: false };
    assert!(peer.vote(voter(3), ballot(3)).await.is_ok() && peer.vote(voter(9), ballot(9)).await.is_ok());
    assert_eq!(peer.vote(learner(3), ballot(3)).await.err(), Some(PeerError::NotAVoter { from: 3 }));
    assert_eq!(peer.vote(learner(9), ballot(9)).await.err(), Some(PeerError::NotAMember { from: 9 }));
    assert_eq!(peer.pre_vote(learner(3), ballot(3)).await, Err(PeerError::NotAVoter { from: 3 }));
    // This server's own log lists server 1 as a voter.
    assert!(peer.vote(learner(1), ballot(1)).await.is_ok());
    assert_eq!(peer.vote(voter(1), ballot(3)).await.err(), Some(PeerError::NotItsOwn { from: 1 }));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn resent_append_requests_do_not_pile_up_while_the_disk_hangs() {
    let disk = Memory::default();
    let group = Group::with_disks(BTreeMap::from([(2, disk.watcher())]), &[1, 2, 3], 1_000_000).await;
    let peer = group.server(2).peer();
    group.mesh.isolate(2);
    let (vote, last) =
        peer.raft.with_raft_state(|state| (*state.vote_ref(), state.log_ids.last().copied())).await.unwrap();
    let last = last.unwrap();
    // Resends an entry 50 times, and returns how many of the copies are still in memory.
    let resend = async |vote| {
        let mut copies = Vec::new();
        for _ in 0..50 {
            let batch = mk_batch(1, &["again"]);
            copies.push(Arc::downgrade(&batch.parts()[0].commands));
            let mut rpc = mk_append(vote, last, &[last.index + 1]);
            rpc.entries[0].payload = EntryPayload::Normal(batch);
            let response = tokio::time::timeout(Duration::from_millis(2), peer.append_entries(voter(1), rpc)).await;
            assert!(response.is_err(), "acknowledged without an fsync: {response:?}");
        }
        move || copies.iter().filter(|copy| copy.strong_count() > 0).count() as u64
    };
    disk.hold_syncs(true);
    // The core keeps running while an append waits for the disk, and keeps only the first copy.
    let copies = resend(vote).await;
    peer.raft.with_raft_state(|_| ()).await.unwrap();
    assert_eq!(copies(), 1);
    // Saving a new vote blocks the core, so only the size of its queue limits the copies.
    let copies = resend(Vote::new_committed(vote.leader_id.term + 1, 1)).await;
    assert!(copies() <= REQUEST_QUEUE_MAX + 1, "openraft holds {} copies of an abandoned message", copies());
    disk.hold_syncs(false);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn learner_catches_up_after_its_hung_disk_recovers() {
    let disk = Memory::default();
    let mut group = Group::with_disks(BTreeMap::from([(2, disk.watcher())]), &[1], 1_000_000).await;
    let (leader, learner) = (group.server(1), group.start(2).await);
    leader.add_learner(2, peer(2)).await.unwrap();
    learner.wait_ready(LONG).await.unwrap();
    disk.hold_syncs(true);
    write(&leader, "committed").await.unwrap();
    until(|| (learner.status().last_log_index == leader.status().last_log_index).then_some(())).await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert_eq!(leader.status().members[&2].lag_entries, Some(1), "acknowledged without an fsync");
    assert!(texts(&learner).is_empty(), "applied without an fsync");
    disk.hold_syncs(false);
    group.wait_converged(&[1, 2]).await;
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_refuses_a_malformed_snapshot_and_keeps_running() {
    let group = Group::with_voters(&[1, 2], 1_000_000).await;
    group.wait_converged(&[1, 2]).await;
    let peer = group.server(2).peer();
    let metrics = peer.raft.metrics().borrow_watched().clone();
    let last_log_id = metrics.last_applied.map(|last| LogId { index: last.index + 100, ..last });
    let meta = crate::types::SnapshotMeta { last_log_id, last_membership: (*metrics.membership_config).clone() };
    let chunk = SnapshotChunk { vote: metrics.vote, meta, offset: 0, data: b"no snapshot".to_vec(), done: true };
    assert_eq!(peer.install_snapshot(voter(1), chunk).await.err(), Some(PeerError::MalformedSnapshot));
    write(&group.server(1), "after").await.unwrap();
    group.wait_converged(&[1, 2]).await;
    group.stop().await;
}
