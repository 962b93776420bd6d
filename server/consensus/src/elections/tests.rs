use super::*;
use crate::mesh::{Group, LONG, until, voter, write};
use crate::transport::VoteRequest;
use crate::types::Vote;
use crate::{PeerError, Role, Sender};

#[tokio::test(start_paused = true)]
async fn silent_leader_is_reported_as_lost_until_its_next_message_arrives() {
    let (contact, started) = (LeaderContact::new(), Instant::now());
    let lost = contact.leader_lost();
    assert!(contact.mark_lost_if_silent(started) && *lost.borrow());
    tokio::time::advance(Duration::from_millis(1)).await;
    contact.record_message();
    assert!(!*lost.borrow());
    assert!(!contact.mark_lost_if_silent(started) && !*lost.borrow());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn granting_a_pre_vote_does_not_change_the_stored_vote() {
    let group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let (leader, follower) = (group.server(1), group.server(2));
    write(&leader, "before").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let last = leader.raft().data_metrics().borrow_watched().last_log;
    let votes = || [&leader, &follower].map(|server| server.raft().metrics().borrow_watched().vote);
    let (before, term) = (votes(), leader.status().term);
    let pre_vote = async |at, from: Sender, last| {
        let request = VoteRequest::new(Vote::new(term + 1, from.id), last);
        group.server(at).peer().pre_vote(from, request).await.map(|response| response.granted)
    };
    assert_eq!(pre_vote(1, voter(3), last).await, Ok(false), "the leader has a quorum");
    assert_eq!(pre_vote(2, voter(3), last).await, Ok(false), "the follower has a leader");
    assert_eq!(pre_vote(2, Sender { id: 9, votes: false }, last).await, Err(PeerError::NotAMember { from: 9 }));
    (1..=3).for_each(|id| group.mesh.isolate(id));
    until(|| (follower.status().role == Role::Candidate && leader.leadership().borrow().is_none()).then_some(())).await;
    assert_eq!(follower.status().leader, None, "the follower reports no leader, without a new term");
    assert_eq!(pre_vote(2, voter(3), None).await, Ok(false), "the candidate's log is too short");
    assert_eq!(pre_vote(2, voter(3), last).await, Ok(true));
    assert_eq!(pre_vote(1, voter(3), last).await, Ok(true));
    assert_eq!(votes(), before);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_that_lost_quorum_and_its_follower_both_vote_for_a_new_candidate() {
    let group = Group::with_voters(&[1, 2, 3, 4, 5], 1_000_000).await;
    write(&group.server(1), "before").await.unwrap();
    group.wait_converged(&[1, 2, 3, 4, 5]).await;
    // The leader reaches only server 2. Server 3 reaches both, and needs both for a quorum.
    group.mesh.isolate(4);
    group.mesh.isolate(5);
    group.mesh.cut(1, 3);
    group.mesh.cut(2, 3);
    until(|| (group.server(3).status().role == Role::Leader).then_some(())).await;
    write(&group.server(3), "after").await.unwrap();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_leader_does_not_resume_leadership() {
    let mut group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let term = group.server(1).status().term;
    group.mesh.isolate(1);
    group.kill(1);
    let restarted = group.start(1).await;
    // It may have lost entries that it had already replicated, so it must not reuse their log ids.
    assert_eq!(restarted.peer().last_index_and_vote().await.unwrap().1, Vote::new(term, 1));
    assert_eq!((restarted.status().role, restarted.status().leader), (Role::Follower, None));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn candidate_with_the_longer_log_wins_a_contested_election_within_a_few_terms() {
    let mut group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    for _ in 0..5 {
        let leader = group.leader().await;
        let killed = leader.status().id;
        let [behind, ahead]: [u64; 2] =
            (1..=3).filter(|id| *id != killed).collect::<Vec<_>>().try_into().expect("two are left");
        // Make one follower miss an entry that the other has.
        group.mesh.cut(killed, behind);
        write(&leader, "not on all").await.unwrap();
        let term = leader.status().term;
        drop(leader);
        group.kill(killed);
        group.mesh.heal();
        for id in [behind, ahead] {
            group.server(id).raft().trigger().elect(false).await.unwrap();
        }
        let next = group.server(ahead);
        until(|| (next.status().leader == Some(ahead)).then_some(())).await;
        assert!(next.status().term <= term + 8, "from term {term} to {}", next.status().term);
        group.start(killed).await;
        group.wait_converged(&[1, 2, 3]).await;
        group.server(killed).wait_ready(LONG).await.unwrap();
    }
    group.stop().await;
}
