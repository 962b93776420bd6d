use openraft::EntryPayload;

use super::*;
use crate::machine::test_machine::TestMachine;
use crate::mesh::{Group, peer, voter, write};
use crate::types::{Entry, LogId};

fn mk_append(vote: Vote, previous: LogId, indices: &[u64]) -> Append<TestMachine> {
    let entry = |index: &u64| Entry::<TestMachine> {
        log_id: LogId { index: *index, ..previous },
        payload: EntryPayload::Blank,
    };
    Append::<TestMachine> {
        vote,
        prev_log_id: Some(previous),
        entries: indices.iter().map(entry).collect(),
        leader_commit: Some(previous),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn entries_with_gap_are_rejected_without_stopping_server() {
    let group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let leader = group.server(1);
    write(&leader, "before").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let (follower, peer) = (group.server(2), group.server(2).peer());
    let metrics = peer.raft.metrics().borrow().clone();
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
async fn newly_promoted_voter_is_accepted_by_certificate() {
    let mut group = Group::with_voters(&[1, 2], 1_000_000).await;
    group.start(3).await;
    group.server(1).add_learner(3, peer(3)).await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let peer = group.server(2).peer();
    // The term is old, so the request is authorized but changes nothing.
    let ballot = |id| Ballot::new(Vote::new(0, id), None);
    let learner = |id| Sender { id, votes: false };
    assert!(peer.vote(voter(3), ballot(3)).await.is_ok() && peer.vote(voter(9), ballot(9)).await.is_ok());
    assert_eq!(peer.vote(learner(3), ballot(3)).await.err(), Some(PeerError::NotAVoter { from: 3 }));
    assert_eq!(peer.vote(learner(9), ballot(9)).await.err(), Some(PeerError::NotAMember { from: 9 }));
    assert_eq!(peer.pre_vote(learner(3), None).await, Err(PeerError::NotAVoter { from: 3 }));
    // This server's own log lists server 1 as a voter.
    assert!(peer.vote(learner(1), ballot(1)).await.is_ok());
    assert_eq!(peer.vote(voter(1), ballot(3)).await.err(), Some(PeerError::NotItsOwn { from: 1 }));
    group.stop().await;
}
