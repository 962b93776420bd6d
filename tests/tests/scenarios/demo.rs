//! Tests `muster demo`, both standalone and against an existing fleet.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Result;
use muster_tests::{Fleet, MEDIUM_TIMEOUT, Output, binaries, eventually, simulate};
use rustix::process::{Pid, Signal, kill_process};

fn assert_ready(output: &Output, all: usize) {
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.stdout.contains(&format!("{all} of {all} Ready")), "{output:?}");
    assert_eq!(output.stdout.matches("Ready (simulated)").count(), all, "{output:?}");
}

#[test]
fn default_demo_runs_to_completion_although_the_leader_is_killed() -> Result<()> {
    let output = simulate(&[])?;
    assert_ready(&output, 11);
    assert!(output.stderr.contains("kubeadm is simulated; everything else is real"), "{output:?}");
    assert!(output.stderr.contains("Killed server "), "{output:?}");
    assert!(output.stdout.contains("Nothing was lost"), "{output:?}");
    assert!(output.stdout.contains("server CPU time per machine"), "{output:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn demo_survives_frozen_leader() -> Result<()> {
    let output = simulate(&["--fault", "leader-frozen"])?;
    assert_ready(&output, 11);
    assert!(output.stderr.contains("Froze server ") && output.stdout.contains("Nothing was lost"), "{output:?}");
    Ok(())
}

#[test]
fn demo_upgrade_survives_failed_job_blocked_eviction_and_restarts() -> Result<()> {
    let small = ["--servers", "1", "--control-planes", "1", "--nodes", "3"];
    let output = simulate(&[&small[..], &["--upgrade", "--fault", "machines-restart"]].concat())?;
    assert!(output.code == 0 && output.stdout.contains("3 of 3 run v1.37.0"), "{output:?}");
    let faults = ["allows no eviction", "The upgrade stopped on an injected fault", "All machines restart."];
    assert!(faults.iter().all(|text| output.stderr.contains(text)), "{output:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn demo_works_with_one_or_two_machines() -> Result<()> {
    assert_ready(&simulate(&["--servers", "1", "--nodes", "1"])?, 1);
    assert_ready(&simulate(&["--servers", "1", "--control-planes", "1", "--nodes", "2"])?, 2);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn demo_on_an_existing_fleet_removes_its_cluster_and_nodes_afterwards() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let output = fleet.muster(&["demo", "--on-fleet", "--nodes", "5", "--fault", "machines-restart"])?;
    assert_ready(&output, 5);
    assert!(output.stderr.contains("All machines restart."), "{output:?}");
    assert_eq!(fleet.json(&["get", "nodes"])?["items"].as_array().map(Vec::len), Some(0));
    assert_eq!(fleet.json(&["get", "clusters"])?["items"].as_array().map(Vec::len), Some(0));
    Ok(())
}

/// Counts the processes whose command line mentions the directory.
fn processes_of(directory: &Path) -> usize {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let arguments = processes.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
    arguments.filter(|all| String::from_utf8_lossy(all).contains(&*directory.to_string_lossy())).count()
}

#[test]
#[ignore = "e2e: slow"]
fn sigterm_to_demo_stops_all_its_servers() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut simulator = Command::new(&binaries()?.muster)
        .args(["demo", "--keep"])
        .env("TMPDIR", directory.path())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    eventually("three servers", MEDIUM_TIMEOUT, || match processes_of(directory.path()) {
        3.. => Ok(()),
        fewer => Err(format!("there are {fewer}")),
    })?;
    kill_process(Pid::from_child(&simulator), Signal::TERM)?;
    eventually("its exit", MEDIUM_TIMEOUT, || match simulator.try_wait() {
        Ok(Some(_)) => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    assert_eq!(processes_of(directory.path()), 0);
    Ok(())
}

#[test]
fn invalid_demo_options_are_usage_errors() -> Result<()> {
    assert_eq!(simulate(&["--nodes", "0"])?.code, 2);
    let output = simulate(&["--servers", "1", "--fault", "leader-killed"])?;
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.stderr.contains("three servers"), "{output:?}");
    Ok(())
}

#[test]
fn demo_exits_on_timeout() -> Result<()> {
    let output = simulate(&["--servers", "1", "--timeout", "1s"])?;
    assert!(output.code == 7 && output.stderr.contains("timed out after 1s"), "{output:?}");
    Ok(())
}
