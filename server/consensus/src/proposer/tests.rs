use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::machine::test_machine::{CAN_WAIT, TestMachine, Write};
use crate::mesh::{Group, LONG, peer, texts, until, write};
use crate::{Consensus, Role as ApprovalStatus};

const MANY: u64 = 1_000_000;
const SOON: Duration = Duration::from_millis(300);

fn count(server: &Consensus<TestMachine>, text: &str) -> usize {
    texts(server).iter().filter(|found| *found == text).count()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn every_server_accepts_writes_and_reads_them_back() {
    let mut group = Group::with_voters(&[1, 2, 3], MANY).await;
    group.start(4).await;
    group.server(1).add_learner(4, peer(4)).await.unwrap();
    for round in 0..10_u64 {
        for id in 1..=4 {
            let text = format!("{round} by {id}");
            let nth = write(&group.server(id), &text).await.unwrap();
            assert_eq!(nth, round * 4 + id, "its own reply");
            assert_eq!(count(&group.server(id), &text), 1, "it is there");
        }
    }
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn concurrent_commands_from_all_servers_are_batched_into_shared_log_entries() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let before = group.server(1).status().last_log_index.unwrap();
    let tasks: Vec<_> = (0..900)
        .map(|number| {
            let server = group.server(number % 3 + 1);
            tokio::spawn(async move { write(&server, &number.to_string()).await.unwrap() })
        })
        .collect();
    let mut replies = Vec::new();
    for task in tasks {
        replies.push(task.await.unwrap());
    }
    replies.sort_unstable();
    assert_eq!(replies, (1..=900).collect::<Vec<u64>>());
    let entries = group.server(1).status().last_log_index.unwrap() - before;
    assert!(entries < 300, "{entries} entries for 900 commands");
    group.wait_converged(&[1, 2, 3]).await;
    group.stop().await;
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn low_priority_commands_are_batched_into_at_most_40_log_entries_per_second() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let leader = group.leader().await;
    let (before, began) = (leader.status().last_log_index.unwrap(), Instant::now());
    let (mut pace, mut tasks) = (tokio::time::interval(Duration::from_millis(3)), tokio::task::JoinSet::new());
    for _ in 0..150 {
        pace.tick().await;
        for server in [leader.clone(), leader.clone()] {
            tasks.spawn(async move { write(&server, CAN_WAIT).await.unwrap() });
        }
    }
    assert_eq!(tasks.join_all().await.len(), count(&leader, CAN_WAIT));
    let (entries, took) = (leader.status().last_log_index.unwrap() - before, began.elapsed());
    assert!(u128::from(entries) <= took.as_millis() / 25 + 10, "{entries} entries in {took:?}");
    drop(leader);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn command_is_applied_exactly_once_even_if_its_response_is_lost() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    group.mesh.lose_answers_to(2);
    let sent = tokio::spawn({
        let server = group.server(2);
        async move { write(&server, "once").await }
    });
    assert_eq!(sent.await.unwrap(), Ok(1), "the reply comes with the log");
    group.mesh.heal();
    for number in 0..20 {
        write(&group.server(2), &number.to_string()).await.unwrap();
    }
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(count(&group.server(1), "once"), 1);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn follower_recovers_the_lost_reply_to_its_write_from_a_snapshot_sent_by_the_leader() {
    let group = Group::with_voters(&[1, 2, 3], 10).await;
    group.mesh.lose_answers_to(3);
    // Cut only the leader's direction: forwarded proposals arrive, but replicated entries do not.
    group.mesh.cut(1, 3);
    let sent = tokio::spawn({
        let server = group.server(3);
        async move { write(&server, "once").await }
    });
    until(|| (count(&group.server(1), "once") == 1).then_some(())).await;
    group.mesh.isolate(3);
    for number in 0..60 {
        write(&group.server(1), &number.to_string()).await.unwrap();
    }
    until(|| group.server(1).status().purged_index).await;
    group.mesh.heal();
    assert_eq!(sent.await.unwrap(), Ok(1));
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(count(&group.server(3), "once"), 1);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn leader_failover_applies_each_command_exactly_once() {
    let mut group = Group::with_voters(&[1, 2, 3], 50).await;
    let done = Arc::new(AtomicBool::new(false));
    let mut outcomes = BTreeMap::new();
    for round in 0..3 {
        let killed = group.leader().await.status().id;
        let survivors: Vec<_> = (1..=3).filter(|id| *id != killed).collect();
        let writers: Vec<_> = survivors
            .iter()
            .map(|id| {
                let (server, done, id) = (group.server(*id), done.clone(), *id);
                tokio::spawn(async move {
                    let mut outcomes = Vec::new();
                    while !done.load(Ordering::Relaxed) {
                        let text = format!("{round} {id} {}", outcomes.len());
                        let outcome = write(&server, &text).await;
                        outcomes.push((text, outcome));
                    }
                    outcomes
                })
            })
            .collect();
        until(|| (texts(&group.server(survivors[0])).len() > outcomes.len() + 50).then_some(())).await;
        group.kill(killed);
        let next = group.leader().await;
        let there = texts(&next).len();
        until(|| (texts(&next).len() > there + 50).then_some(())).await;
        done.store(true, Ordering::Relaxed);
        for writer in writers {
            outcomes.extend(writer.await.unwrap());
        }
        done.store(false, Ordering::Relaxed);
        drop(next);
        group.start(killed).await;
        group.wait_converged(&[1, 2, 3]).await;
    }
    let state = texts(&group.server(1));
    for (text, outcome) in &outcomes {
        let place = outcome.as_ref().unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(state.get(*place as usize - 1), Some(text), "the reply is that of the command");
    }
    assert_eq!(state.len(), outcomes.len(), "nothing twice");
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn command_rejected_for_lack_of_a_leader_is_never_applied() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    group.mesh.isolate(3);
    let alone = group.server(3);
    until(|| alone.status().leader.is_none().then_some(())).await;
    assert_eq!(alone.propose(Write::new("never"), SOON).await, Err(ProposeError::NoLeader));
    group.mesh.heal();
    write(&alone, "later").await.unwrap();
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(texts(&group.server(1)), ["later"]);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn command_restricted_to_one_raft_term_is_not_applied_after_a_new_leader_is_elected() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let old = group.server(1);
    let mut leadership = old.leadership();
    let term = leadership.wait_for(Option::is_some).await.unwrap().unwrap();
    group.mesh.isolate(1);
    let late = tokio::spawn({
        let old = old.clone();
        async move { old.propose_fenced(Some(term), Write::new("late"), LONG).await }
    });
    leadership.wait_for(Option::is_none).await.unwrap();
    assert_eq!(old.status().role, ApprovalStatus::Leader, "as far as it knows");
    let waits = tokio::spawn({
        let old = old.clone();
        async move { write(&old, "waits").await }
    });
    until(|| (group.server(2).status().term > term && group.server(2).status().leader != Some(1)).then_some(())).await;
    write(&group.server(2), "by the others").await.unwrap();
    group.mesh.heal();
    waits.await.unwrap().unwrap();
    let late = late.await.unwrap();
    assert!(matches!(late, Err(ProposeError::Fenced | ProposeError::TimedOut)), "{late:?}");
    group.wait_converged(&[1, 2, 3]).await;
    assert_eq!(texts(&old), ["by the others", "waits"]);
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forged_or_oversized_proposal_is_rejected() {
    let group = Group::with_voters(&[1, 2, 3], MANY).await;
    let peer = group.server(1).peer();
    let mk = |server, texts: &[&str]| {
        let id = super::super::proposal::ProposalId { server, generation: 99, sequence: 1, first_pending: 1 };
        crate::machine::test_machine::mk_proposal(id, texts)
    };
    assert_eq!(peer.forward(2, mk(3, &["forged"])).await, Ok(Err(ForwardError::Malformed)));
    let many = vec!["x"; crate::batcher::ENTRY_COMMANDS_MAX + 1];
    assert_eq!(peer.forward(2, mk(2, &many)).await, Ok(Err(ForwardError::Malformed)));
    let follower = group.server(2).peer();
    let refused = follower.forward(3, mk(3, &["astray"])).await;
    assert_eq!(refused, Ok(Err(ForwardError::NotLeader { leader: Some(1) })));
    assert!(peer.forward(7, mk(7, &["stranger"])).await.is_err());
    assert!(texts(&group.server(1)).is_empty());
    group.stop().await;
}
