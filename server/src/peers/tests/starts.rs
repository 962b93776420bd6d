//! Tests of server startup: Raft access, start announcements and detection of rolled-back data.

use std::collections::BTreeSet;
use std::hint::spin_loop;
use std::sync::mpsc;

use group::*;
use muster_consensus::machine::test_machine::TestMachine;

use super::*;
use crate::peers::RaftAccess;
use crate::peers::start_check::{Announcer, StartError, StartRejection};

fn refused(answer: Result<(), StartError>) -> StartRejection {
    match answer {
        Err(StartError::Refused(refused)) => refused,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn starting_server_replicates_once_peers_have_checked_it_for_data_loss() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    third.stop().await;
    leader.write("without it").await;
    let third = fleet.start_unannounced(3).await;
    let mut announcer = third.announcer();
    assert!(!third.access.allows(1) && third.texts().is_empty());
    announcer.until_accepted().await.unwrap();
    announcer.until_answered().await.unwrap();
    until("the note", || (third.texts() == ["without it"]).then_some(())).await;
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn server_starts_no_election_until_a_peer_has_checked_it_for_data_loss() {
    let mut fleet = Fleet::new();
    for member in fleet.three().await {
        member.stop().await;
    }
    let third = fleet.start_unannounced(3).await;
    let before = third.consensus.peer().last_index_and_vote().await.unwrap();
    let stands = |member: &Member| member.consensus.status().role == muster_consensus::Role::Candidate;
    // Let 2 election timeouts pass.
    for _ in 0..2 {
        let second = fleet.start(2).await;
        until("the candidacy of another", || stands(&second).then_some(())).await;
        second.stop().await;
    }
    assert!(!stands(&third));
    assert_eq!(third.consensus.peer().last_index_and_vote().await.unwrap(), before);
    third.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn restarted_server_sends_no_raft_messages_to_a_peer_that_has_not_checked_it_for_data_loss() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    second.stop().await;
    third.stop().await;
    let third = fleet.start_unannounced(3).await;
    let mut announcer = third.announcer();
    announcer.until_accepted().await.unwrap();
    assert!(third.access.allows(1) && !third.access.allows(2));
    let (rest, second) = tokio::join!(announcer.until_answered(), fleet.start(2));
    rest.unwrap();
    assert!(third.access.allows(2));
    leader.write("all are here").await;
    for member in [&leader, &second, &third] {
        until("the note", || (member.texts() == ["all are here"]).then_some(())).await;
    }
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn single_server_fleet_starts_without_waiting_for_peers() {
    let mut fleet = Fleet::new();
    let alone = fleet.start_unannounced(1).await;
    let mut announcer = alone.announcer();
    announcer.until_accepted().await.unwrap();
    announcer.until_answered().await.unwrap();
    assert!(alone.access.allows(2), "who joins later need not be asked");
    alone.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_is_not_blocked_forever_if_its_request_races_with_the_end_of_server_startup() {
    let mut fleet = Fleet::new();
    let [leader, newcomer] = [fleet.start(1).await, fleet.start_unannounced(2).await];
    newcomer.client.addresses().hint(1, leader.peer.clone());
    let (starts, seen) = mpsc::channel::<(RaftAccess, u32)>();
    let calls = std::thread::spawn(move || {
        loop {
            match seen.try_recv() {
                Ok((access, later)) => {
                    (0..later).for_each(|_| spin_loop());
                    access.called_by(1);
                }
                Err(mpsc::TryRecvError::Empty) => spin_loop(),
                Err(mpsc::TryRecvError::Disconnected) => return,
            }
        }
    });
    for round in 0..2_000 {
        let (access, mut announcer) = newcomer.fresh_announcer();
        starts.send((access.clone(), round % 50)).unwrap();
        announcer.until_accepted().await.unwrap();
        announcer.until_answered().await.unwrap();
        assert!(access.allows(1), "shut out for ever, in round {round}");
    }
    drop(starts);
    calls.join().unwrap();
    for member in [leader, newcomer] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_detect_rolled_back_log() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    leader.write("before").await;
    until("the note", || (third.texts().len() == 1).then_some(())).await;
    third.stop().await;
    let (data_dir, backup_dir) = (fleet.directory(3), fleet.directory(33));
    copy(&data_dir, &backup_dir);
    let third = fleet.start(3).await;
    let before = leader.consensus.status().last_log_index;
    leader.write("acknowledged").await;
    // The status is published after the entry is applied, so it may still describe the previous one.
    let acknowledged = until("the leader to know", || {
        let status = leader.consensus.status();
        status.last_log_index.filter(|last| Some(*last) > before && status.members[&3].lag_entries == Some(0))
    })
    .await;
    third.stop().await;
    std::fs::remove_dir_all(&data_dir).unwrap();
    copy(&backup_dir, &data_dir);
    let third = fleet.start_unannounced(3).await;
    let log_end = third.consensus.status().last_log_index.unwrap();
    assert!(log_end < acknowledged);
    let answer = third.announcer().until_accepted().await;
    assert_eq!(refused(answer), StartRejection::LostLog { log_end, acknowledged });
    assert!(!third.access.allows(1), "it stays outside");
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_reject_a_server_whose_restart_counter_has_gone_backwards() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    third.stop().await;
    for is_copy in [false, true] {
        fleet.set_next_generation(3, if is_copy { 6 } else { 7 });
        let third = fleet.start_unannounced(3).await;
        let answer = third.announcer().until_accepted().await;
        if is_copy {
            assert_eq!(refused(answer), StartRejection::StaleGeneration { generation: 6, known: 7 });
        } else {
            answer.unwrap();
        }
        third.stop().await;
    }
    for member in [leader, second] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn second_process_with_the_id_of_a_running_server_is_rejected() {
    let mut fleet = Fleet::new();
    let [leader, second, mut third] = fleet.three().await;
    fleet.copy_server(3);
    let clone = fleet.start_unannounced(3).await;
    let answer = clone.announcer().until_accepted().await;
    assert_eq!(refused(answer), StartRejection::Running { address: third.peer.address.clone() });
    assert_eq!(third.copies.recv().await, Some((3, clone.peer.clone())));
    assert!(!clone.access.allows(1) && third.access.allows(1));
    leader.write("the original goes on").await;
    until("the note", || (third.texts().len() == 1).then_some(())).await;
    for member in [leader, second, third, clone] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn server_is_reached_at_its_new_address_before_the_raft_log_records_it() {
    let mut fleet = Fleet::new();
    let [leader, second, third] = fleet.three().await;
    third.stop().await;
    fleet.move_server(3);
    let third = fleet.start_unannounced(3).await;
    let mut announcer = third.announcer();
    announcer.until_accepted().await.unwrap();
    leader.write("to where it is").await;
    until("the note", || (third.texts().len() == 1).then_some(())).await;
    assert_ne!(leader.consensus.status().members[&3].peer, third.peer, "the log still has the old address");
    for member in [leader, second, third] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn moved_servers_find_each_other_from_configured_addresses() {
    let mut fleet = Fleet::new();
    for member in fleet.three().await {
        member.stop().await;
    }
    (1..=3).for_each(|id| fleet.move_server(id));
    let members =
        [fleet.start_unannounced(1).await, fleet.start_unannounced(2).await, fleet.start_unannounced(3).await];
    let mut announcers = members.each_ref().map(Member::announcer);
    // Server 1 is given the address of server 2, and server 3 that of server 1.
    announcers[0].search([members[1].peer.clone()]);
    announcers[2].search([members[0].peer.clone()]);
    let meet = async |mut announcer: Announcer<TestMachine>| {
        announcer.until_accepted().await.unwrap();
        announcer.until_answered().await.unwrap();
    };
    let [first, second, third] = announcers;
    tokio::join!(meet(first), meet(second), meet(third));
    members[1].write("all are here").await;
    // Wait before stopping: the last running server could no longer learn of the commit.
    for member in &members {
        until("the note", || (member.texts().len() == 1).then_some(())).await;
    }
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn learner_catches_up_although_all_voters_were_replaced_while_it_was_down() {
    let mut fleet = Fleet::new();
    let [first, second, learner] = [fleet.start(1).await, fleet.start(2).await, fleet.start(3).await];
    first.consensus.initialize(first.peer.clone()).await.unwrap();
    first.consensus.wait_ready(LONG).await.unwrap();
    first.consensus.add_learner(3, learner.peer.clone()).await.unwrap();
    learner.consensus.wait_ready(LONG).await.unwrap();
    learner.stop().await;
    first.consensus.add_learner(2, second.peer.clone()).await.unwrap();
    first.consensus.change_voters(BTreeSet::from([1, 2])).await.unwrap();
    request_leader_transfer(&[&first, &second], &second).await;
    // Retry while the new leader's first entry is still uncommitted.
    while second.consensus.remove(1).await.is_err() {
        tokio::task::yield_now().await;
    }
    first.stop().await;

    let learner = fleet.start_unannounced(3).await;
    assert_eq!(learner.consensus.peer().members().keys().copied().collect::<Vec<_>>(), [1, 3]);
    learner.announcer().until_accepted().await.unwrap();
    second.write("it hears this").await;
    until("the note", || (learner.texts().len() == 1).then_some(())).await;
    for member in [second, learner] {
        member.stop().await;
    }
}
