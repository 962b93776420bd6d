//! Checks the cost of one command in a 3-server fleet. Uses counts instead of timings, so results
//! do not depend on the host.

use std::time::Instant;

use anyhow::{Context as _, Result};
use muster_tests::{Fleet, Users};

/// Number of commands. They run sequentially so that no two share a log entry.
const COMMANDS: usize = 200;
/// Heartbeats per second to each follower.
const HEARTBEATS_PER_SECOND: f64 = 10.0;
/// Maximum number of commands per second that the fleet issues itself.
const INTERNAL_COMMANDS_PER_SECOND: f64 = 2.0;
/// Maximum voluntary context switches per server and command, including those for client
/// connections. The typical value is about 14.
const WAKE_UPS_MAX: f64 = 40.0;

/// A server's cumulative counters.
#[derive(Clone, Copy, Debug)]
struct Counts {
    fsyncs: f64,
    messages: f64,
    wake_ups: f64,
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn command_costs_one_fsync_per_server_and_two_messages_per_follower() -> Result<()> {
    let fleet = Fleet::of(3)?;
    let mut users = Users::of(&fleet)?;
    let leader = fleet.leader()?;
    users.create_one_token(&fleet.servers[leader]).await?;
    let (started_at, before) = (Instant::now(), counts(&fleet)?);
    for _ in 0..COMMANDS {
        users.create_one_token(&fleet.servers[leader]).await?;
    }
    let (after, each_took) = (counts(&fleet)?, started_at.elapsed().as_secs_f64() / COMMANDS as f64);
    for (number, (before, after)) in before.iter().zip(&after).enumerate() {
        let each = |of: fn(&Counts) -> f64| (of(after) - of(before)) / COMMANDS as f64;
        let (fsyncs, messages, wake_ups) = (each(|all| all.fsyncs), each(|all| all.messages), each(|all| all.wake_ups));
        println!(
            "server {number}: {fsyncs:.2} fsyncs, {messages:.2} messages, {wake_ups:.1} wake-ups; {each_took:.3} s"
        );
        let followers = if number == leader { 2.0 } else { 0.0 };
        assert!(fsyncs <= 1.05 + INTERNAL_COMMANDS_PER_SECOND * each_took, "{fsyncs} fsyncs");
        // The second message announces the commit. Under continuous load, later entries carry the
        // commit index instead.
        assert!(
            messages <= followers * (2.05 + (HEARTBEATS_PER_SECOND + 2.0 * INTERNAL_COMMANDS_PER_SECOND) * each_took),
            "{messages} messages"
        );
        assert!(wake_ups <= WAKE_UPS_MAX, "{wake_ups} wake-ups");
    }
    Ok(())
}

fn counts(fleet: &Fleet) -> Result<Vec<Counts>> {
    (0..fleet.servers.len())
        .map(|number| {
            let fsyncs = fleet.metric(number, "muster_storage_flush_duration_seconds_count")?;
            let (_, figures) = fleet.servers[number].http("/metrics")?;
            let appends = figures
                .lines()
                .filter(|line| line.starts_with("muster_peer_round_trip_seconds_count") && line.contains("\"append\""));
            let messages = appends.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum();
            Ok(Counts {
                fsyncs,
                messages,
                wake_ups: wake_ups(fleet.servers[number].process_id().context("no process")?)?,
            })
        })
        .collect()
}

/// Returns the number of voluntary context switches across all threads of a process.
fn wake_ups(process: u32) -> Result<f64> {
    let mut all = 0.0;
    for task in std::fs::read_dir(format!("/proc/{process}/task"))? {
        let Ok(status) = std::fs::read_to_string(task?.path().join("status")) else { continue };
        let line = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
        all += line.and_then(|count| count.trim().parse::<f64>().ok()).context("no context switch counter")?;
    }
    Ok(all)
}
