//! Injects the faults of a plan and reverts each after its duration.

use std::sync::Arc;
use std::time::Duration;

use super::group::Group;
use super::network_faults::Rule;
use super::plan::{Fault, Kind, Victim};
use super::server::Server;

/// Timeout for a leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(8);

/// Maximum time that a power cut waits for writes to be in flight. A healthy disk is busy only 1%
/// of the time.
const IN_FLIGHT_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum number of attempts to remove a replaced server.
const REMOVALS: usize = 40;

/// Injects `fault` at its start time and reverts it after its duration. `number` identifies it
/// within the run.
pub async fn inject(group: Arc<Group>, number: u64, fault: Fault) {
    tokio::time::sleep(Duration::from_millis(fault.at_ms)).await;
    group.journal.note(format_args!("fault {number} begins: {:?}", fault.kind));
    let lasts = Duration::from_millis(fault.lasts_ms);
    match fault.kind {
        Kind::Split { .. } | Kind::OneWay { .. } | Kind::Storm { .. } => {
            group.network.set(number, rule(&group, &fault.kind));
            tokio::time::sleep(lasts).await;
            group.network.remove_rule(number);
        }
        Kind::Kill { victim } => crash(&group, &[group.victim(victim)], usize::MAX, lasts).await,
        Kind::PowerCut { victim, more, kept } => {
            let servers = group.victims(victim, more);
            all_writing(&servers).await;
            crash(&group, &servers, kept, lasts).await;
        }
        Kind::Pause { victim } => pause(&group.victim(victim), lasts).await,
        Kind::ClockStep { victim, by_ms } => {
            let server = group.victim(victim);
            server.clock.step(by_ms);
            tokio::time::sleep(lasts).await;
            server.clock.step(-by_ms);
        }
        Kind::SlowDisk { victim, most_ms } => {
            let server = group.victim(victim);
            server.set_slow(Some(Duration::from_millis(most_ms)));
            tokio::time::sleep(lasts).await;
            server.set_slow(None);
        }
        Kind::FullDisk { victim } => {
            let server = group.victim(victim);
            server.disk.set_full(true);
            tokio::time::sleep(lasts).await;
            server.disk.set_full(false);
        }
        Kind::HandOver { to } => hand_over(&group, to).await,
        Kind::Snapshot { victim } => snapshot(&group, victim).await,
        Kind::Replace { victim, out_of_turn } => replace(&group, &group.victim(victim), out_of_turn).await,
        Kind::Demote { victim } => {
            let id = group.victim(victim).id;
            let votes = group.wanted().contains(&id);
            group.change_desired_voters(Some(id), None);
            tokio::time::sleep(lasts).await;
            group.change_desired_voters(None, votes.then_some(id));
        }
    }
    group.journal.note(format_args!("fault {number} ends"));
}

fn rule(group: &Group, kind: &Kind) -> Rule {
    match kind {
        Kind::Split { victim, more } => {
            Rule::Split(group.victims(*victim, *more).iter().map(|server| server.id).collect())
        }
        Kind::OneWay { victim, deaf: true } => Rule::DropIncoming(group.victim(*victim).id),
        Kind::OneWay { victim, .. } => Rule::DropOutgoing(group.victim(*victim).id),
        Kind::Storm { lost_percent, doubled_percent, delay_ms } => Rule::Storm {
            lost_percent: *lost_percent,
            doubled_percent: *doubled_percent,
            delay: Duration::from_millis((*delay_ms).max(3)),
        },
        other => unreachable!("{} is not a network fault", other.name()),
    }
}

/// Waits up to [`IN_FLIGHT_WRITE_TIMEOUT`] until all `servers` have disk writes in flight.
async fn all_writing(servers: &[Arc<Server>]) {
    let writing = async {
        while !servers.iter().all(|server| server.is_writing()) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    // On timeout, the power is cut anyway.
    let _ = tokio::time::timeout(IN_FLIGHT_WRITE_TIMEOUT, writing).await;
}

async fn crash(group: &Group, servers: &[Arc<Server>], kept: usize, lasts: Duration) {
    for server in servers {
        group.journal.note(format_args!("server {} goes down", server.id));
        server.crash(kept);
    }
    tokio::time::sleep(lasts).await;
    for server in servers {
        server.release();
        group.start(server).await;
    }
}

async fn pause(server: &Server, lasts: Duration) {
    let process = server.process();
    process.iter().for_each(|process| process.stop());
    tokio::time::sleep(lasts).await;
    process.iter().for_each(|process| process.resume());
}

async fn hand_over(group: &Group, to: usize) {
    let (Some(leader), to) = (group.leader(), group.at(to).id) else { return };
    let handed = leader.ask(TRANSFER_TIMEOUT, move |consensus| async move { consensus.transfer_leadership(to).await });
    let handed = handed.await;
    group.journal.note(format_args!("server {} hands over to server {to}: {handed:?}", leader.id));
}

async fn snapshot(group: &Group, victim: Victim) {
    let server = group.victim(victim);
    let call = server.ask(Duration::from_secs(1), |consensus| async move { consensus.trigger_snapshot().await });
    call.await;
}

/// Adds a new server and permanently removes `leaves`.
async fn replace(group: &Group, leaves: &Arc<Server>, out_of_turn: bool) {
    if group.wanted().len() < 3 && group.wanted().contains(&leaves.id) {
        return;
    }
    let comes = group.add_server(out_of_turn);
    group.start(&comes).await;
    group.replace_desired_voter(leaves.id, comes.id);
    for _ in 0..REMOVALS {
        tokio::time::sleep(Duration::from_millis(500)).await;
        if leaves.is_gone() || group.remove(leaves).await {
            return;
        }
    }
}
