use std::time::Duration;

use super::PreVote::{Granted, GrantedByLeader, LeaderHeard, LogTooShort};
use super::*;
use crate::mesh::{Group, until, voter, write};
use crate::{PeerError, Role, Sender};

fn wins(voters: &[&[ServerId]], answers: &[(ServerId, PreVote)]) -> bool {
    let members = Membership::new(voters.iter().map(|voters| voters.iter().copied().collect()).collect(), ());
    is_won(&members, &answers.iter().copied().chain([(1, Granted)]).collect())
}

#[test]
fn pre_vote_needs_quorum_of_each_voter_set() {
    assert!(wins(&[&[1]], &[]));
    assert!(wins(&[&[1, 2, 3]], &[(2, LeaderHeard), (3, Granted)]));
    assert!(!wins(&[&[1, 2, 3]], &[(2, LeaderHeard), (3, LogTooShort), (4, Granted)]));
    assert!(!wins(&[&[1, 2, 3, 4]], &[(2, Granted)]));
    let joint: &[&[ServerId]] = &[&[1, 2, 3], &[3, 4, 5]];
    assert!(!wins(joint, &[(2, Granted), (4, Granted)]));
    assert!(wins(joint, &[(3, Granted), (4, Granted)]));
}

#[test]
fn followers_count_when_their_leader_grants_pre_vote() {
    let five: &[&[ServerId]] = &[&[1, 2, 3, 4, 5]];
    assert!(wins(five, &[(2, GrantedByLeader), (3, LeaderHeard)]));
    assert!(!wins(five, &[(2, Granted), (3, LeaderHeard)]));
    assert!(!wins(five, &[(2, GrantedByLeader), (3, LogTooShort)]));
}

#[tokio::test(start_paused = true)]
async fn pre_vote_waits_for_lease_and_rejects_only_if_renewed() {
    let ms = Duration::from_millis;
    let election_events = ElectionEvents::new();
    let liveness = PeerLiveness::new(1);
    let voter = PreVoter { election_events: election_events.clone(), liveness, timings: Timings::default() };
    tokio::time::advance(ms(290)).await;
    let asked = Instant::now();
    assert!(!voter.is_lease_renewed().await);
    assert!((ms(35)..=ms(36)).contains(&asked.elapsed()), "{:?}", asked.elapsed());
    let asked = Instant::now();
    assert!(!voter.is_lease_renewed().await && asked.elapsed().is_zero());
    election_events.record_leader_contact();
    let heartbeat = async {
        tokio::time::sleep(ms(150)).await;
        election_events.record_leader_contact();
    };
    assert!(tokio::join!(voter.is_lease_renewed(), heartbeat).0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn pre_vote_accepts_only_voters_and_changes_no_state() {
    let group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let (leader, follower) = (group.server(1), group.server(2));
    write(&leader, "before").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    let last = leader.raft().data_metrics().borrow().last_log;
    let votes = || [&leader, &follower].map(|server| server.raft().metrics().borrow().vote);
    let before = votes();
    let (at_leader, at_follower) = (leader.peer(), follower.peer());
    let answers = tokio::join!(
        at_leader.pre_vote(voter(3), last),
        at_follower.pre_vote(voter(3), last),
        at_follower.pre_vote(voter(3), None),
        at_follower.pre_vote(Sender { id: 9, votes: false }, last),
    );
    assert_eq!(answers, (Ok(LeaderHeard), Ok(LeaderHeard), Ok(LogTooShort), Err(PeerError::NotAMember { from: 9 })));
    (1..=3).for_each(|id| group.mesh.isolate(id));
    until(|| (follower.status().role == Role::Candidate && leader.leadership().borrow().is_none()).then_some(())).await;
    assert_eq!(follower.status().leader, None, "the follower reports no leader, without a new term");
    assert_eq!(at_follower.pre_vote(voter(3), last).await, Ok(Granted));
    assert_eq!(at_leader.pre_vote(voter(3), last).await, Ok(GrantedByLeader));
    let later = LogId::new(openraft::CommittedLeaderId::new(99, 0), 99);
    assert_eq!(
        at_leader.pre_vote(voter(3), Some(later)).await,
        Ok(Granted),
        "its grant must not count for the followers of a later leader"
    );
    assert_eq!(votes(), before);
    group.stop().await;
}
