//! Tests that dry runs report what would block their commands, and change nothing.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Fleet, Output};

use crate::maintenance::form_cluster;

fn dry_run(fleet: &Fleet, line: &str) -> Result<Output> {
    fleet.muster(&line.split(' ').chain(["--dry-run"]).collect::<Vec<_>>())
}

/// Returns the number of operations that users have started.
fn requested_operations(fleet: &Fleet) -> Result<usize> {
    let all = fleet.json(&["get", "operations"])?;
    let all = all["items"].as_array().context("no list")?;
    Ok(all.iter().filter(|it| it["requester"].as_str().is_some_and(|user| !user.is_empty())).count())
}

#[test]
#[ignore = "e2e: slow"]
fn dry_runs_show_their_work_and_its_obstacles_and_change_nothing() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1", "w2"], 0)?;
    machines[0].report_fault(&fleet.servers[0], "Blocks=w1")?;
    // A budget that allows no eviction does not hold back a cordon.
    ensure!(fleet.run_ok(&["node", "cordon", "w1", "--timeout", "1m"])?.contains("w1 cordoned"));
    ensure!(fleet.run_ok(&["node", "cordon", "w1"])?.contains("w1 is already cordoned"));
    fleet.wait_for_output(&["get", "nodes", "w1"], &["(cordoned)"])?;
    let operations = requested_operations(&fleet)?;

    for (line, expected) in [
        ("node drain w1", "PodDisruptionBudget simulated/db allows no eviction"),
        ("node reboot w2", "maxUnavailable is 1; w1 is cordoned"),
        ("node patch w2", "the drain of w2 would wait"),
        ("node restart-kubelet w2", "Restart the kubelet of w2"),
        ("cluster reboot prod", "simulated/db"),
        ("cluster renew prod", "Renew the certificates of the control planes of prod"),
        ("cluster renew prod --node cp1", "Renew the certificates of cp1"),
        ("cluster delete prod --force", "Delete cluster prod"),
    ] {
        let planned = dry_run(&fleet, line)?;
        ensure!(planned.code == 0 && planned.stdout.contains(expected), "{line}: {planned:?}");
    }
    ensure!(!dry_run(&fleet, "node drain w1 --disable-eviction")?.stdout.contains("simulated/db"));
    for (line, why) in
        [("cluster delete prod", "--force"), ("node power off w2", "BMC"), ("server remove 1", "the only voter")]
    {
        let refused = dry_run(&fleet, line)?;
        ensure!(refused.code != 0 && refused.stderr.contains(why), "{line}: {refused:?}");
    }

    assert_eq!(requested_operations(&fleet)?, operations);
    let untouched = fleet.json(&["get", "nodes", "w2"])?;
    ensure!(untouched["phase"] == "Ready" && untouched["maintenance"].is_null(), "{untouched}");
    Ok(())
}
