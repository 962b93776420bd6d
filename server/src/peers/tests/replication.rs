//! Tests of replication over the network between healthy members.

use std::time::Instant;

use super::*;
use group::*;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn three_servers_elect_a_leader_replicate_entries_and_forward_writes() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    assert!(members[0].leads());
    for (member, expected) in members.iter().zip(1..) {
        assert_eq!(member.write(format!("by {}", member.id)).await, expected, "followers hand it to the leader");
        assert_eq!(member.texts().len() as u64, expected, "a caller reads its own write");
    }
    let expected = ["by 1", "by 2", "by 3"];
    for member in &members {
        let read = member.consensus.linearizable_read(LONG, |machine| machine.notes.len()).await;
        assert_eq!(read, Ok(3), "server {}", member.id);
        assert_eq!(member.texts(), expected);
    }
    let [leader, second, third] = members;
    leader.stop().await;
    let next = until("another leader", || [&second, &third].into_iter().find(|member| member.leads())).await;
    next.write("after").await;
    for member in [&second, &third] {
        until("the note", || (member.texts().len() == 4).then_some(())).await;
    }
    second.stop().await;
    third.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_transfer_works_over_network() {
    let mut fleet = Fleet::new();
    let members = fleet.three().await;
    let caught_up = || members[0].consensus.status().members[&2].lag_entries == Some(0);
    until("server 2 to keep up", || caught_up().then_some(())).await;
    request_leader_transfer(&members.each_ref(), &members[1]).await;
    members[0].write("by the one that led").await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_server_receives_multi_chunk_snapshot() {
    let mut fleet = Fleet::new();
    fleet.snapshot_every = 40;
    let first_server = fleet.start(1).await;
    first_server.consensus.initialize(first_server.peer.clone()).await.unwrap();
    first_server.consensus.wait_ready(LONG).await.unwrap();
    let note = |number: u32| format!("{number}{}", "x".repeat(30_000));
    for number in 0..130 {
        first_server.write(note(number)).await;
    }
    until("the log's beginning to be purged", || first_server.consensus.status().purged_index).await;
    let learner = fleet.start(2).await;
    first_server.consensus.add_learner(2, learner.peer.clone()).await.unwrap();
    until("the learner to catch up", || (learner.texts().len() == 130).then_some(())).await;
    assert_eq!(learner.texts(), (0..130).map(note).collect::<Vec<_>>());
    let snapshot = learner.consensus.status().snapshot_index;
    assert!(snapshot.is_some(), "what was purged can only have come by a snapshot");
    first_server.stop().await;
    learner.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unresponsive_peer_does_not_block_writes() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    let address = third.peer.address.clone();
    third.stop().await;
    // Replace the server with a listener that accepts connections and never responds.
    let silent_listener = tokio::net::TcpListener::bind(&address).await.unwrap();
    let silent_listener = tokio::spawn(async move {
        let mut held = Vec::new();
        while let Ok((stream, _)) = silent_listener.accept().await {
            held.push(stream);
        }
    });
    let term = leader.consensus.status().term;
    let started = Instant::now();
    for number in 0..50 {
        leader.write(number.to_string()).await;
    }
    assert!(started.elapsed() < LONG / 6, "{:?}", started.elapsed());
    assert_eq!(leader.consensus.status().term, term, "no election");
    until("the other follower", || (second.texts().len() == 50).then_some(())).await;
    silent_listener.abort();
    leader.stop().await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn restarted_server_is_reconnected() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    third.stop().await;
    leader.write("without it").await;
    let third = fleet.start(3).await;
    until("the note", || (third.texts() == ["without it"]).then_some(())).await;
    for member in [leader, second, third] {
        member.stop().await;
    }
}
