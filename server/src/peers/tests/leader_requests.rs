//! Tests of requests that a server sends to the leader on behalf of a user.

use group::*;
use muster_consensus::{MembershipError, TransportError};

use super::*;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_reports_replication_progress_and_followers_redirect_to_the_leader() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let [leader, second, third] = &members;
    leader.write("a note").await;
    let progress = || second.client.progress(1, &leader.peer, LONG);
    let seen = loop {
        let seen = progress().await.unwrap().unwrap().merge_into(1, second.consensus.status());
        if seen.members.values().all(|member| member.last_contact_age_ms.is_some()) {
            break seen;
        }
        tokio::task::yield_now().await;
    };
    assert_eq!((seen.id, seen.leader, seen.last_log_index), (1, Some(1), leader.consensus.status().last_log_index));
    assert_eq!(seen.members.len(), 3);
    let of_a_follower = third.client.progress(2, &second.peer, LONG).await.unwrap();
    assert_eq!(of_a_follower, Err(Some(1)));
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_voters_may_request_leadership_transfer() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let [leader, second, third] = &members;
    let learner = fleet.start(4).await;
    leader.consensus.add_learner(4, learner.peer.clone()).await.unwrap();
    until("the learner to know the group", || learner.consensus.status().leader).await;
    let refused = learner.client.request_leader_transfer(1, &leader.peer, 3, LONG).await;
    assert!(matches!(&refused, Err(TransportError::Refused(why)) if why.contains("not a voter")), "{refused:?}");
    let caught_up = || leader.consensus.status().members[&3].lag_entries == Some(0);
    until("server 3 to keep up", || caught_up().then_some(())).await;
    let nobody = second.client.request_leader_transfer(1, &leader.peer, 4, LONG).await.unwrap();
    assert_eq!(nobody, Err(MembershipError::CannotLead(4)));
    assert_eq!(second.client.request_leader_transfer(1, &leader.peer, 3, LONG).await.unwrap(), Ok(()));
    until("server 3 to lead", || third.leads().then_some(())).await;
    let late = second.client.request_leader_transfer(1, &leader.peer, 2, LONG).await.unwrap();
    assert_eq!(late, Err(MembershipError::NotLeader { leader: Some(3) }));
    for member in members.into_iter().chain([learner]) {
        member.stop().await;
    }
}
