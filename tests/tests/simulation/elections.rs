//! Counts elections in simulated time. Faults that leave the leader with a quorum must cause none,
//! and necessary elections must still succeed.

use std::sync::Arc;
use std::time::Duration;

use muster_consensus::{Role, ServerId};
use muster_tests::simulation::group::Group;
use muster_tests::simulation::network_faults::Rule;
use muster_tests::simulation::server::{CallOutcome, Server};
use muster_tests::simulation::{Plan, commands, run::script};
use tokio::time::{Instant, sleep};

/// Runs `test` on a group of `voters` voters without clients. The leader writes 4 entries per
/// second.
fn run_with_voters<T>(voters: u64, test: impl AsyncFnOnce(&Group) -> T) -> T {
    let _alone = cfg!(feature = "planted-bugs").then(super::lock_planted_bug);
    let seed = muster_state::testing::seed().unwrap_or(0);
    script(&Plan { seed, voters, learners: 0, snapshot_every: 200, clients: Vec::new(), faults: Vec::new() }, test)
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns how long a disk stays slow. Each simulated minute takes about 1 second of real time.
fn slow_disk_duration() -> Duration {
    Duration::from_secs(60 * super::setting("SLOW_DISK_MINUTES", 1))
}

fn leader(group: &Group) -> Arc<Server> {
    group.leader().expect("a leader is elected")
}

fn followers(group: &Group) -> Vec<Arc<Server>> {
    let leader = leader(group).id;
    group.servers().into_iter().filter(|server| server.id != leader).collect()
}

/// Waits until the group is healthy and returns its term.
async fn settled_term(group: &Group) -> u64 {
    let since = Instant::now();
    while !group.has_converged() {
        assert!(since.elapsed() < ms(10_000), "the group has not recovered");
        sleep(ms(20)).await;
    }
    leader(group).status().unwrap().term
}

/// Returns the number of new terms from the start of `fault` until the group is healthy again.
async fn count_elections(group: &Group, fault: impl Future<Output = ()>) -> u64 {
    let before = settled_term(group).await;
    fault.await;
    settled_term(group).await - before
}

/// Commits a command through this server and returns the latency.
async fn write(server: &Server) -> Duration {
    let (since, within) = (Instant::now(), ms(5_000));
    let written =
        server.ask(within, |consensus| async move { consensus.propose(commands::fenced("mark"), within).await }).await;
    assert!(matches!(written, CallOutcome::Answered(Ok(_))), "{written:?}");
    since.elapsed()
}

async fn slow_disk(server: &Server, most: Duration) {
    server.set_slow(Some(most));
    sleep(slow_disk_duration()).await;
    server.set_slow(None);
}

/// Partitions a follower 9 times, for 0.5 s to 2.9 s: in both directions, inbound only and outbound
/// only.
async fn partition_follower_repeatedly(group: &Group) {
    for round in 0..9 {
        let id: ServerId = followers(group)[0].id;
        let rules = [Rule::Split(vec![id]), Rule::DropIncoming(id), Rule::DropOutgoing(id)];
        group.network.set(0, rules.into_iter().cycle().nth(round).unwrap());
        sleep(ms(500 + 300 * round as u64)).await;
        group.network.clear_rules();
        settled_term(group).await;
    }
}

#[test]
fn slow_leader_disk_causes_no_election() {
    assert_eq!(run_with_voters(3, async |group| count_elections(group, slow_disk(&leader(group), ms(300))).await), 0);
}

#[test]
fn slow_follower_disk_causes_no_election() {
    assert_eq!(
        run_with_voters(3, async |group| count_elections(group, slow_disk(&followers(group)[0], ms(2_000))).await),
        0
    );
}

/// Pauses the processes of `servers` 10 times, for `duration` each.
async fn pause_repeatedly(servers: Vec<Arc<Server>>, duration: Duration) {
    let processes: Vec<_> = servers.iter().filter_map(|server| server.process()).collect();
    for _ in 0..10 {
        processes.iter().for_each(|process| process.stop());
        sleep(duration).await;
        processes.iter().for_each(|process| process.resume());
        sleep(ms(730)).await;
    }
}

#[test]
fn brief_leader_pause_causes_no_election() {
    let pauses = async |group: &Group| count_elections(group, pause_repeatedly(vec![leader(group)], ms(500))).await;
    assert_eq!(run_with_voters(3, pauses), 0);
}

#[test]
fn pausing_all_servers_causes_no_election() {
    let pauses = async |group: &Group| count_elections(group, pause_repeatedly(group.servers(), ms(2_000))).await;
    assert_eq!(run_with_voters(3, pauses), 0);
}

#[test]
fn leader_clock_jumps_cause_no_election() {
    const YEAR_MS: i64 = 365 * 24 * 3_600_000;
    let steps = async |group: &Group| {
        for by_ms in [600_000, -1_200_000, YEAR_MS, -2 * YEAR_MS] {
            leader(group).clock.step(by_ms);
            sleep(ms(6_000)).await;
        }
    };
    assert_eq!(run_with_voters(3, async |group| count_elections(group, steps(group)).await), 0);
}

#[test]
fn crash_looping_follower_causes_no_election() {
    let restarts = async |group: &Group| {
        let server = &followers(group)[0];
        for round in 0..9 {
            server.crash(if round % 2 == 0 { usize::MAX } else { 0 });
            sleep(ms(200 * round)).await;
            server.release();
            // As on a real network, the leader may take a while to reconnect.
            group.network.set(0, Rule::DropIncoming(server.id));
            group.start(server).await;
            sleep(ms(150 * round)).await;
            group.network.clear_rules();
            settled_term(group).await;
        }
    };
    assert_eq!(run_with_voters(3, async |group| count_elections(group, restarts(group)).await), 0);
}

#[test]
fn pre_vote_prevents_elections_when_partitioned_follower_returns() {
    for voters in [3, 5] {
        assert_eq!(
            run_with_voters(voters, async |group| count_elections(group, partition_follower_repeatedly(group)).await),
            0
        );
    }
    let without = run_with_voters(3, async |group| {
        group.network.set_without_pre_vote(1..=3);
        count_elections(group, partition_follower_repeatedly(group)).await
    });
    assert!(without >= 4, "{without} terms");
}

#[test]
fn old_leader_does_not_trigger_an_election_when_it_returns_from_a_partition() {
    run_with_voters(3, async |group| {
        for cut in [|id| Rule::Split(vec![id]), Rule::DropOutgoing] {
            let (old, others) = (leader(group), followers(group));
            group.network.set(0, cut(old.id));
            assert!(write(&others[0]).await < ms(2_000));
            let term = leader(group).status().unwrap().term;
            sleep(ms(3_000)).await;
            group.network.clear_rules();
            assert_eq!(settled_term(group).await, term);
        }
    });
}

#[test]
fn isolated_voter_does_not_increase_its_raft_term() {
    run_with_voters(3, async |group| {
        let (term, alone) = (settled_term(group).await, followers(group).remove(0));
        group.network.set(0, Rule::Split(vec![alone.id]));
        sleep(ms(2_000)).await;
        let status = alone.status().unwrap();
        assert_eq!((status.role, status.leader, status.term), (Role::Candidate, None, term));
        let propose = |consensus: muster_consensus::Consensus<_>| async move {
            consensus.propose(commands::fenced("mark"), ms(1_000)).await
        };
        let refused = alone.ask(ms(2_000), propose).await;
        assert!(matches!(&refused, CallOutcome::Answered(Err(error)) if error.may_retry()), "it was sent: {refused:?}");
    });
}

#[test]
fn outdated_voter_that_does_not_use_pre_vote_cannot_block_a_leader_election() {
    run_with_voters(3, async |group| {
        let (first, others) = (leader(group), followers(group));
        let (old, new) = (&others[0], &others[1]);
        group.network.set_without_pre_vote([old.id]);
        group.network.set(0, Rule::Split(vec![old.id]));
        sleep(ms(5_000)).await;
        assert!(old.status().unwrap().term > new.status().unwrap().term + 5);
        first.crash(usize::MAX);
        group.network.clear_rules();
        assert!(write(new).await < ms(2_000));
    });
}

/// Returns the median time from the crash of a leader that has just written to the next
/// acknowledged write.
async fn median_failover_time(group: &Group) -> Duration {
    let mut pauses = Vec::new();
    for _ in 0..15 {
        let (killed, others) = (leader(group), followers(group));
        write(&killed).await;
        killed.crash(usize::MAX);
        pauses.push(write(&others[0]).await);
        killed.release();
        group.start(&killed).await;
        settled_term(group).await;
    }
    pauses.sort();
    println!("fail-overs: {pauses:?}");
    pauses[pauses.len() / 2]
}

#[test]
fn pre_vote_barely_delays_failover() {
    let without = run_with_voters(3, async |group| {
        group.network.set_without_pre_vote(1..=3);
        median_failover_time(group).await
    });
    let median = run_with_voters(3, median_failover_time);
    // A simulated round trip takes up to 6 ms. The rest allows for the random timeouts.
    assert!(median < without + ms(30) && median < ms(440), "{median:?}, and {without:?} without pre-vote");
}
