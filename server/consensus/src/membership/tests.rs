use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::mesh::{Group, peer, texts, until, voter, write};
use crate::tasks::STOP_WAIT_MAX;
use crate::transport::{TransferLeaderRequest, VoteRequest};
use crate::{ReadError, Role};

const MANY: u64 = 1_000_000;

#[tokio::test(flavor = "multi_thread")]
async fn three_servers_elect_leader_and_replicate() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    for number in 0..10 {
        write(&group.leader().await, &number.to_string()).await.unwrap();
    }
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(texts(&group.server(3)).len(), 10);
    let status = group.leader().await.status();
    assert_eq!((status.voters().collect::<Vec<_>>(), status.joint), (vec![1, 2, 3], false));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_leader_is_replaced_and_rejoins_as_follower() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.leader().await;
    write(&leader, "before").await.unwrap();
    let killed = leader.status().id;
    drop(leader);
    group.kill(killed);
    let next = group.leader().await;
    assert_ne!(next.status().id, killed);
    write(&next, "after").await.unwrap();
    group.start(killed).await;
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(texts(&group.server(killed)), ["before", "after"]);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn learner_added_later_gets_a_snapshot_and_can_be_promoted() {
    let mut group = Group::with_voters(&[1, 2], 10).await;
    let leader = group.server(1);
    for number in 0..60 {
        write(&leader, &number.to_string()).await.unwrap();
    }
    until(|| leader.status().purged_index).await;
    let learner = group.start(3).await;
    leader.add_learner(3, peer(3)).await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    assert!(learner.status().snapshot_index.is_some());
    assert_eq!(learner.status().role, Role::Learner);
    leader.change_voters([1, 2, 3].into()).await.unwrap();
    until(|| (learner.status().role == Role::Follower).then_some(())).await;
    leader.remove(2).await.unwrap();
    assert_eq!(leader.status().members.keys().copied().collect::<Vec<_>>(), [1, 3]);
    write(&leader, "without 2").await.unwrap();
    group.wait_converged(&[1, 3]).await;
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leadership_transfer_loses_no_writes() {
    for voters in [vec![1, 2, 3], vec![1, 2, 3, 4, 5]] {
        let group = Group::with_voters(&voters, MANY).await;
        let first = group.server(1);
        write(&first, "before").await.unwrap();
        until(|| (first.status().members[&2].lag_entries == Some(0)).then_some(())).await;
        first.transfer_leadership(2).await.unwrap();
        assert_eq!(group.leader().await.status().id, 2);
        let refused = first.transfer_leadership(3).await;
        assert_eq!(refused, Err(MembershipError::NotLeader { leader: Some(2) }));
        until(|| (group.server(2).status().role == Role::Leader).then_some(())).await;
        write(&group.server(2), "after").await.unwrap();
        group.wait_converged(&voters).await;
        group.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leadership_transfer_to_an_unreachable_voter_fails_and_the_leader_stays_in_place() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.server(1);
    until(|| (leader.status().members[&2].lag_entries == Some(0)).then_some(())).await;
    let term = leader.status().term;
    group.mesh.isolate(2);
    assert_eq!(leader.transfer_leadership(2).await, Err(MembershipError::CannotLead(2)));
    write(&leader, "after").await.unwrap();
    assert_eq!((leader.status().role, leader.status().term), (Role::Leader, term));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn old_leader_keeps_acting_as_leader_until_the_transfer_completes() {
    let group = Group::with_voters(&[1, 2, 3, 4, 5], MANY).await;
    let leader = group.server(1);
    until(|| (leader.status().members[&2].lag_entries == Some(0)).then_some(())).await;
    let mut leadership = leader.leadership();
    let term = leadership.wait_for(Option::is_some).await.unwrap().unwrap();
    let handed_over = leader.transfer_leadership(2);
    let at_the_end = async {
        leadership.wait_for(|leads| *leads != Some(term)).await.unwrap();
        leader.status().term
    };
    let (handed_over, at_the_end) = tokio::join!(handed_over, at_the_end);
    assert_eq!(handed_over, Ok(()));
    assert!(at_the_end > term, "it may act as leader until its successor is elected");
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn no_writes_are_lost_when_the_leader_shuts_down_under_load() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let done = Arc::new(AtomicBool::new(false));
    let writers: Vec<_> = (0..16)
        .map(|number| {
            let (server, done) = (group.server(2 + number % 2), done.clone());
            tokio::spawn(async move {
                let mut written = Vec::new();
                while !done.load(Ordering::Relaxed) {
                    let text = format!("{number} {}", written.len());
                    write(&server, &text).await.unwrap();
                    written.push(text);
                }
                written
            })
        })
        .collect();
    until(|| (texts(&group.server(2)).len() > 100).then_some(())).await;
    let stopped = tokio::time::timeout(STOP_WAIT_MAX, group.server(1).shutdown()).await;
    assert!(stopped.is_ok(), "shutdown must not wait for forwarded proposals to stop");
    // Either the transfer succeeded or an election follows: a recently elected leader may not be
    // able to transfer leadership immediately.
    until(|| [2, 3].iter().any(|id| group.server(*id).status().role == Role::Leader).then_some(())).await;
    let there = texts(&group.server(2)).len();
    until(|| (texts(&group.server(2)).len() > there + 100).then_some(())).await;
    done.store(true, Ordering::Relaxed);
    let mut written = Vec::new();
    for writer in writers {
        written.extend(writer.await.unwrap());
    }
    group.wait_converged(&[2, 3]).await;
    let mut there = texts(&group.server(3));
    there.sort_unstable();
    written.sort_unstable();
    assert_eq!(there, written, "each once");
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn only_leader_reports_peer_liveness() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.server(1);
    let silence = |id| leader.status().members[&id].last_contact_age_ms;
    until(|| (silence(1) == Some(0) && silence(2)? < 1_000 && silence(3)? < 1_000).then_some(())).await;
    assert!(group.server(2).status().members.values().all(|member| member.last_contact_age_ms.is_none()));
    group.kill(3);
    until(|| (silence(3)? > 1_000 && silence(2)? < 1_000).then_some(())).await;
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn invalid_membership_changes_are_rejected() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.server(1);
    assert_eq!(leader.change_voters([].into()).await, Err(MembershipError::NoVoter));
    assert_eq!(leader.change_voters([1, 9].into()).await, Err(MembershipError::NotALearner(9)));
    assert_eq!(leader.set_peer(9, peer(9)).await, Err(MembershipError::NotALearner(9)));
    assert_eq!(leader.transfer_leadership(9).await, Err(MembershipError::CannotLead(9)));
    let follower = group.server(2);
    assert_eq!(follower.add_learner(9, peer(9)).await, Err(MembershipError::NotLeader { leader: Some(1) }));
    leader.remove(9).await.unwrap();
    leader.finish_joint().await.unwrap();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn new_leader_completes_a_voter_change_left_in_joint_configuration() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.server(1);
    group.start(4).await;
    leader.add_learner(4, peer(4)).await.unwrap();
    group.wait_converged(&[1, 2, 3, 4]).await;
    // The new quorum needs one of these servers, so the joint configuration is appended but does
    // not commit.
    group.mesh.isolate(3);
    group.mesh.isolate(4);
    let change = tokio::spawn({
        let leader = leader.clone();
        async move { leader.change_voters([2, 3, 4].into()).await }
    });
    until(|| leader.status().joint.then_some(())).await;
    change.abort();
    let _ = change.await;
    group.mesh.heal();
    write(&leader, "in between").await.unwrap();
    drop(leader);
    group.kill(1);
    assert!(group.leader().await.status().joint, "nobody has finished it");
    group.ask_leader(async |next| next.finish_joint().await).await;
    let status = group.leader().await.status();
    assert_eq!((status.voters().collect::<Vec<_>>(), status.joint), (vec![2, 3, 4], false));
    group.stop().await;
}

async fn until_refused(ask: impl AsyncFn() -> bool) {
    while !ask().await {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn raft_requests_from_a_removed_server_are_rejected() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    group.server(1).remove(3).await.unwrap();
    let peer = group.server(2).peer();
    until(|| (!group.server(2).status().members.contains_key(&3)).then_some(())).await;
    let ballot = |id| VoteRequest::new(openraft::Vote::new(99, id), None);
    let append = |id| openraft::raft::AppendEntriesRequest {
        vote: openraft::Vote::new_committed(99, id),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    assert!(peer.vote(voter(3), ballot(3)).await.is_err());
    assert!(peer.append_entries(voter(3), append(3)).await.is_err());
    assert!(peer.read_index(3).await.is_err());
    let transfer = TransferLeaderRequest { vote: append(3).vote, to: 2, last_log_id: None };
    assert!(peer.transfer_leader(voter(3), transfer).await.is_err());
    assert_eq!(group.server(2).status().term, group.server(1).status().term);
    let fresh = group.start(4).await.peer();
    assert!(fresh.vote(voter(1), ballot(1)).await.is_err());
    assert!(fresh.append_entries(voter(1), append(1)).await.is_ok());
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vote_request_from_an_unknown_voter_is_accepted_unless_that_voter_was_removed() {
    let mut group = Group::with_voters(&[1, 2, 9], MANY).await;
    let second = group.server(2).peer();
    let ballot = || VoteRequest::new(openraft::Vote::new(0, 8), None);
    // Server 8 acts as a voter whose promotion has not reached this server's log yet.
    assert!(second.vote(voter(8), ballot()).await.is_ok());
    group.start(8).await;
    group.server(1).add_learner(8, peer(8)).await.unwrap();
    group.server(1).remove(8).await.unwrap();
    until_refused(async || second.vote(voter(8), ballot()).await.is_err()).await;
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn membership_change_is_rejected_while_an_earlier_change_is_uncommitted() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.server(1);
    group.start(4).await;
    leader.add_learner(4, peer(4)).await.unwrap();
    group.mesh.isolate(1);
    // The leader is isolated, so the removal stays uncommitted.
    let removing = leader.remove(4);
    let removed = until(|| (!leader.status().members.contains_key(&4)).then_some(()));
    tokio::select! {
        outcome = removing => panic!("{outcome:?}"),
        () = removed => {}
    }
    assert_eq!(leader.remove(4).await, Err(MembershipError::Busy));
    assert_eq!(leader.finish_joint().await, Err(MembershipError::Busy));
    drop(leader);
    group.mesh.heal();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn membership_change_times_out_on_a_partitioned_leader_that_has_been_replaced() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    let former = group.server(1);
    group.start(4).await;
    former.add_learner(4, peer(4)).await.unwrap();
    group.mesh.isolate(1);
    let leads = |server: &crate::Consensus<_>| server.status().role == Role::Leader;
    until(|| [2, 3].into_iter().map(|id| group.server(id)).find(leads)).await;
    group.ask_leader(async |leader| leader.remove(4).await).await;
    assert!(former.status().members.contains_key(&4));
    assert_eq!(former.add_learner(4, peer(4)).await, Err(MembershipError::TimedOut));
    assert_eq!(former.set_peer(4, peer(4)).await, Err(MembershipError::TimedOut));
    drop(former);
    group.mesh.heal();
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn partitioned_server_catches_up_from_a_leader_that_joined_during_the_partition() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    group.mesh.isolate(3);
    let leader = group.server(1);
    group.start(4).await;
    leader.add_learner(4, peer(4)).await.unwrap();
    group.wait_converged(&[1, 2, 4]).await;
    leader.change_voters([2, 3, 4].into()).await.unwrap();
    let next = until(|| {
        let status = group.server(4).status();
        status.leader.filter(|leader| *leader != 1 || status.voters().eq([2, 3, 4]))
    })
    .await;
    if next != 4 {
        until_led_by(&group, 4).await;
    }
    drop(leader);
    // A quorum now needs server 3, which was partitioned and does not know the current leader.
    group.kill(1);
    group.kill(2);
    group.mesh.heal();
    write(&group.leader().await, "together").await.unwrap();
    group.wait_converged(&[3, 4]).await;
    assert_eq!(texts(&group.server(3)), ["together"]);
    group.stop().await;
}

async fn until_led_by(group: &Group, id: crate::ServerId) {
    loop {
        let leader = group.leader().await;
        if leader.status().leader == Some(id) {
            return;
        }
        let _ = leader.transfer_leadership(id).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn linearizable_read_on_a_follower_sees_the_latest_write() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    for number in 0..20_u64 {
        write(&group.server(1), &number.to_string()).await.unwrap();
        let seen = group.server(3).linearizable_read(crate::mesh::LONG, |machine| machine.notes.len() as u64).await;
        assert_eq!(seen, Ok(number + 1));
    }
    // A follower retries if its read index names an entry that was lost with the leader.
    group.mesh.inflate_next_read_index(3);
    let seen = group.server(3).linearizable_read(crate::mesh::LONG, |machine| machine.notes.len()).await;
    assert_eq!(seen, Ok(20));
    group.mesh.isolate(3);
    let cut_off = group.server(3).linearizable_read(Duration::from_millis(200), |_| ()).await;
    assert!(matches!(cut_off, Err(ReadError::TimedOut | ReadError::NotLeader { .. })), "{cut_off:?}");
    group.stop().await;
}
