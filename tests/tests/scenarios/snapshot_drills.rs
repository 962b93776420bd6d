//! Tests restore drills on simulated machines, with the commands of docs/clusters/verify-snapshots.md.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, Fleet, Machine};
use serde_json::Value;

const DRILL: [&str; 4] = ["cluster", "snapshot", "drill", "prod"];

fn with_snapshot() -> Result<(Fleet, Machine)> {
    let fleet = Fleet::of(1)?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).apply(&fleet.servers[0])?;
    let mut machine = fleet.machine("cp1")?;
    machine.paste(&lines[0].line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    fleet.run_ok(&["cluster", "snapshot", "take", "prod"])?;
    Ok((fleet, machine))
}

/// Returns the reason of the condition `RestoreVerified`, or an empty string if the cluster has none.
fn reason(fleet: &Fleet) -> Result<String> {
    let cluster: Value = serde_json::from_str(&fleet.run_ok(&["get", "clusters", "prod", "-o", "json"])?)?;
    let mut conditions = cluster["conditions"].as_array().context("no conditions")?.iter();
    let own = conditions.find(|it| it["type"] == "RestoreVerified");
    Ok(own.and_then(|it| it["reason"].as_str()).unwrap_or_default().to_owned())
}

fn check_fails(fleet: &Fleet, words: &[&str], expected: &str) -> Result<()> {
    let printed = fleet.muster(words)?;
    ensure!(printed.code != 0 && format!("{}{}", printed.stdout, printed.stderr).contains(expected), "{printed:?}");
    Ok(())
}

#[test]
fn drill_shows_its_result_and_a_skipped_one_changes_nothing() -> Result<()> {
    let (fleet, machine) = with_snapshot()?;
    let list = || fleet.run_ok(&["get", "snapshots", "--cluster", "prod"]);
    machine.set_fault("CopyLacksMemory")?;
    check_fails(&fleet, &DRILL, "memory is short")?;
    assert_eq!(reason(&fleet)?, "");
    machine.set_fault("CopyFails")?;
    check_fails(&fleet, &DRILL, "no matching prefix found")?;
    check_fails(&fleet, &["status"], "has failed its restore drill")?;
    ensure!(list()?.contains("drill failed"));
    machine.set_fault("CopyLacksKms")?;
    fleet.run_ok(&DRILL)?;
    assert_eq!(reason(&fleet)?, "PartlyChecked");
    ensure!(list()?.contains("secrets (KMS)") && fleet.muster(&["status"])?.stdout.contains("secrets (KMS)"));
    machine.set_fault("")?;
    fleet.run_ok(&["cluster", "snapshot", "drill", "prod", "1"])?;
    assert_eq!(reason(&fleet)?, "Passed");
    Ok(())
}

#[test]
fn drill_fails_if_the_stored_snapshot_is_damaged() -> Result<()> {
    let (fleet, _machine) = with_snapshot()?;
    for entry in fs::read_dir(fleet.servers[0].data_dir().join("etcd-snapshots"))? {
        let path = entry?.path();
        let mut content = fs::read(&path)?;
        *content.last_mut().context("the snapshot is empty")? ^= 1;
        fs::write(path, content)?;
    }
    check_fails(&fleet, &["cluster", "snapshot", "drill", "prod", "1"], "intact copy of snapshot 1")?;
    assert_eq!(reason(&fleet)?, "Failed");
    Ok(())
}

#[test]
fn other_job_ends_a_drill_and_does_not_wait_for_it() -> Result<()> {
    let (fleet, machine) = with_snapshot()?;
    machine.set_fault("CopyHangs")?;
    let started = fleet.run_ok(&[&DRILL[..], &["--no-wait", "-o", "json"]].concat())?;
    let started: Value = serde_json::from_str(&started)?;
    muster_tests::eventually("the copy runs", muster_tests::LONG_TIMEOUT, || {
        let jobs = fleet.run_ok(&["get", "jobs"]).map_err(|error| error.to_string())?;
        if jobs.contains("run-snapshot-copy") { Ok(()) } else { Err(jobs) }
    })?;
    fleet.run_ok(&["node", "inspect", "cp1"])?;
    check_fails(&fleet, &["operation", "wait", started["id"].as_str().context("no ID")?], "cp1 got the job inspect")?;
    assert_eq!(reason(&fleet)?, "");
    Ok(())
}
