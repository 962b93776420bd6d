//! Tests of which senders may send Raft messages.

use std::collections::BTreeSet;
use std::time::Duration;

use muster_consensus::transport::{SnapshotChunk, TransferLeaderRequest, VoteRequest};
use muster_consensus::types::Vote;
use muster_proto::internal::raft::v1::Envelope;
use muster_secrets::pki::LeafParams;
use tonic::{Code, Status};

use super::group::*;
use super::refusals::{alone, append, entries, envelope, question, raw, server};
use crate::peers::rpc::{self, RaftRequest};

/// Sends server 1 each request that needs a voter, with a vote for `named` in a higher term,
/// and returns the results.
async fn answers(fleet: &Fleet, terms: &LeafParams, named: u64) -> [Result<(), Status>; 5] {
    let mut client = raw(&fleet.pki, terms, fleet, fleet.peer(1)).await;
    let from = terms.id.parse().unwrap();
    let vote = Vote::new_committed(99, named);
    let candidacy = VoteRequest::new(Vote::new(99, named), None);
    let transfer = TransferLeaderRequest { vote, to: 1, last_log_id: None };
    let chunk = SnapshotChunk { vote, meta: Default::default(), offset: 0, data: vec![1], done: false };
    let (chunk, attachments) = rpc::render_chunk(chunk);
    [
        client.invoke(question(envelope(from, 1), RaftRequest::Vote(candidacy), Vec::new())).await.map(drop),
        client.invoke(question(envelope(from, 1), RaftRequest::PreVote(candidacy), Vec::new())).await.map(drop),
        client.invoke(question(envelope(from, 1), RaftRequest::TransferLeader(transfer), Vec::new())).await.map(drop),
        append(&mut client, entries(envelope(from, 1), vote, Vec::new())).await.map(drop),
        client.invoke(chunk.to_wire(envelope(from, 1).unwrap(), attachments)).await.map(drop),
    ]
}

fn assert_refused(answers: [Result<(), Status>; 5], text: &str) {
    for answer in answers {
        let refused = answer.expect_err("it was taken");
        assert_eq!((refused.code(), refused.message()), (Code::PermissionDenied, text));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn learner_cannot_send_votes_entries_or_snapshots() {
    let mut fleet = Fleet::new();
    let first_server = alone(&mut fleet).await;
    fleet.learners.insert(2);
    let learner = fleet.start(2).await;
    first_server.consensus.add_learner(2, learner.peer.clone()).await.unwrap();
    let term = first_server.consensus.status().term;
    assert_refused(answers(&fleet, &server(2), 2).await, "server 2 is not a voter in this Raft group");
    assert!(first_server.leads() && first_server.consensus.status().term == term);
    first_server.write("it still leads").await;
    learner.stop().await;
    first_server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn raft_message_that_carries_the_vote_of_another_server_is_rejected() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let term = members[0].consensus.status().term;
    let voter = LeafParams::voter("2", vec![]);
    for named in [1, 3] {
        assert_refused(answers(&fleet, &voter, named).await, "server 2 sent a message with another server's vote");
    }
    assert_eq!(members[0].consensus.status().term, term);
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_ignores_higher_term_reported_by_learner() {
    let mut fleet = Fleet::new();
    fleet.learners.insert(2);
    let first_server = alone(&mut fleet).await;
    let learner = fleet.start(2).await;
    first_server.consensus.add_learner(2, learner.peer.clone()).await.unwrap();
    learner.consensus.wait_ready(LONG).await.unwrap();
    let term = first_server.consensus.status().term;
    // Here the learner really has seen a higher term, but it could equally have invented one.
    let mut client = raw(&fleet.pki, &LeafParams::voter("9", vec![]), &fleet, fleet.peer(2)).await;
    append(&mut client, entries(envelope(9, 2), Vote::new_committed(99, 9), Vec::new())).await.unwrap();
    until("the learner's later vote", || (learner.consensus.status().term == 99).then_some(())).await;
    for text in ["while it is told", "that there is another"] {
        first_server.write(text).await;
        tokio::time::sleep(std::time::Duration::from_millis(300)).await;
    }
    assert!(first_server.leads() && first_server.consensus.status().term == term);
    learner.stop().await;
    first_server.stop().await;
}

/// Starts 2 voters, and a learner that has seen a forged, later start of both.
async fn start_with_dishonest_learner(fleet: &mut Fleet) -> [Member; 3] {
    fleet.learners.insert(3);
    let members = [fleet.start(1).await, fleet.start(2).await, fleet.start(3).await];
    let [first, second, learner] = &members;
    first.consensus.initialize(first.peer.clone()).await.unwrap();
    first.consensus.wait_ready(LONG).await.unwrap();
    first.consensus.add_learner(2, second.peer.clone()).await.unwrap();
    first.consensus.change_voters(BTreeSet::from([1, 2])).await.unwrap();
    first.consensus.add_learner(3, learner.peer.clone()).await.unwrap();
    for voter in [1, 2] {
        let start = Some(rpc::render_start(mk_start(voter, 99)));
        let envelope = envelope(voter, 3).map(|envelope| Envelope { start, ..envelope });
        let mut client = raw(&fleet.pki, &server(voter), fleet, fleet.peer(3)).await;
        // The response does not matter: the learner has recorded the start.
        let _ = client.invoke(question(envelope, RaftRequest::ReadIndex, Vec::new())).await;
    }
    members
}

#[tokio::test(flavor = "multi_thread")]
async fn learner_cannot_make_the_leader_shut_down_when_other_voters_exist() {
    let mut fleet = Fleet::new();
    let members = start_with_dishonest_learner(&mut fleet).await;
    let leader = &members[0].client;
    leader.until_replaced(|| false).await;
    let heeded = tokio::time::timeout(Duration::ZERO, leader.until_replaced(|| true)).await;
    assert!(heeded.is_err(), "the learner's report is ignored while other voters exist");
    assert!(members[0].consensus.peer().others_vote());
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dishonest_learner_cannot_prevent_a_voter_from_restarting() {
    let mut fleet = Fleet::new();
    let [first, second, learner] = start_with_dishonest_learner(&mut fleet).await;
    second.stop().await;
    let second = fleet.start_unannounced(2).await;
    second.announcer().until_accepted().await.unwrap();
    assert!(second.access.allows(1) && !second.access.allows(3));
    for member in [first, second, learner] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn starting_server_does_not_ask_a_removed_server_to_check_it_for_data_loss() {
    let mut fleet = Fleet::new();
    let [first, second, third] = fleet.three().await;
    third.stop().await;
    fleet.removed.insert(4);
    let third = fleet.start_unannounced(3).await;
    for non_member in [4, 5] {
        let terms = LeafParams::voter(&non_member.to_string(), vec![]);
        let mut client = raw(&fleet.pki, &terms, &fleet, fleet.peer(3)).await;
        let refused =
            client.invoke(question(envelope(non_member, 3), RaftRequest::ReadIndex, Vec::new())).await.unwrap_err();
        assert_eq!(refused.code(), Code::Unavailable);
    }
    let unconfirmed = third.access.unconfirmed();
    assert!(
        !unconfirmed.contains(&4) && unconfirmed.contains(&5),
        "only the server that is newer than its log is asked: {unconfirmed:?}"
    );
    for member in [first, second, third] {
        member.stop().await;
    }
}
