//! Tests `muster operation`, and that waiting commands report an operation's stored outcome.

use anyhow::{Context as _, Result, ensure};
use muster_tests::Fleet;

use crate::maintenance::form_cluster;

/// Runs a command with `--no-wait`, and returns the ID of its operation.
fn start(fleet: &Fleet, command: &[&str]) -> Result<String> {
    let operation = fleet.json(&[command, &["--yes", "--no-wait"]].concat())?;
    Ok(operation["id"].as_str().context("no ID")?.to_owned())
}

#[test]
#[ignore = "e2e: slow"]
fn removal_fails_if_its_node_is_forgotten_before_it_is_drained() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    machines[0].report_fault(&fleet.servers[0], "Blocks=w1")?;
    let removed = std::thread::scope(|scope| {
        let removal = scope.spawn(|| fleet.muster(&["node", "remove", "w1", "--yes", "--timeout", "2m"]));
        fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["db-0 may not be evicted now"])?;
        fleet.run_ok(&["node", "remove", "w1", "--forget", "--yes"])?;
        removal.join().unwrap()
    })?;
    ensure!(removed.code == 1 && !removed.stdout.contains("removed"), "{removed:?}");
    ensure!(removed.stderr.contains("w1: its record was dropped"), "{removed:?}");
    let late = fleet.muster(&["operation", "wait", "op-1"])?;
    ensure!(late.code == 1 && late.stderr.contains("w1: its record was dropped"), "{late:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn operations_are_listed_cancelled_retried_and_followed_across_a_leader_change() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    machines[0].report_fault(&fleet.servers[0], "Blocks=w1")?;
    let drain = start(&fleet, &["node", "drain", "w1"])?;
    ensure!(start(&fleet, &["node", "drain", "w1"])? == drain, "a repeated request returns the running operation");
    fleet.wait_for_output(&["describe", "operation", &drain], &["draining", "db-0 may not be evicted now"])?;
    ensure!(fleet.muster(&["operation", "cancel", &drain])?.code == 2);
    fleet.run_ok(&["operation", "cancel", &drain, "--yes"])?;
    let cancelled = fleet.muster(&["operation", "wait", &drain])?;
    ensure!(cancelled.code == 1 && cancelled.stderr.contains("the drain was cancelled"), "{cancelled:?}");

    let reboot = start(&fleet, &["node", "reboot", "w1", "--drain-timeout", "3s"])?;
    let stopped = fleet.muster(&["operation", "wait", &reboot, "--timeout", "2m"])?;
    ensure!(stopped.code == 1 && stopped.stderr.contains("the reboot has stopped"), "{stopped:?}");
    ensure!(stopped.stderr.contains("muster node retry w1"), "{stopped:?}");
    let queued = start(&fleet, &["node", "drain", "cp1"])?;
    let held = fleet.muster(&["operation", "wait", &queued, "--timeout", "1m"])?;
    ensure!(held.code == 1 && held.stderr.contains("muster node retry w1"), "{held:?}");
    fleet.run_ok(&["operation", "cancel", &queued, "--yes"])?;
    fleet.wait_for_output(&["get", "operations"], &["Cancelled", "Stopped"])?;
    machines[0].report_fault(&fleet.servers[0], "")?;
    let leader = fleet.leader()?;
    fleet.servers[leader].kill()?;
    fleet.leader_other_than(leader)?;
    fleet.run_ok(&["operation", "retry", &reboot])?;
    ensure!(fleet.run_ok(&["operation", "wait", &reboot, "--timeout", "2m"])?.contains("node/w1 rebooted"));
    let done = fleet.json(&["describe", "operation", &reboot])?;
    ensure!(done["outcome"] == "Succeeded" && done["requester"] != "", "{done}");
    ensure!(fleet.muster(&["describe", "operation", "op-99"])?.code == 4);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn kubelets_restart_on_request_and_wait_during_a_pause() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    fleet.run_ok(&["cluster", "pause"])?;
    let restart = start(&fleet, &["node", "restart-kubelet", "cp1", "w1"])?;
    fleet.wait_for_output(&["describe", "operation", &restart], &["w1: the cluster is paused"])?;
    fleet.run_ok(&["cluster", "resume"])?;
    fleet.run_ok(&["operation", "wait", &restart, "--timeout", "2m"])?;
    ensure!(fleet.run_ok(&["get", "jobs"])?.matches("restart-kubelet").count() == 2);
    Ok(())
}
