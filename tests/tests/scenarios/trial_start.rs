//! Tests the trial start of a rollout's new API server on simulated machines, and the commands and output of its page.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::{Fleet, Output};

use crate::maintenance::form_cluster;

const PAGE: &str = "docs/concepts/trial-start.md";

fn page() -> Result<String> {
    Ok(fs::read_to_string(root().join(PAGE))?)
}

/// Runs the page's first command that ends with `ending`, without its confirmation.
fn run_from_page(fleet: &Fleet, ending: &str, options: &[&str]) -> Result<Output> {
    let page = page()?;
    let command = page.lines().filter_map(|line| line.strip_prefix("muster ")).find(|line| line.ends_with(ending));
    let words: Vec<&str> = command.with_context(|| format!("{PAGE} has no command {ending}"))?.split(' ').collect();
    fleet.muster(&[&words[..], &["--yes"], options].concat())
}

fn upgrade(fleet: &Fleet, options: &[&str]) -> Result<Output> {
    run_from_page(fleet, "--to v1.36.3", options)
}

/// Checks that both the page and the `output` contain each of the `texts`.
fn check_shown(output: &Output, texts: &[&str]) -> Result<()> {
    let (page, printed) = (page()?, format!("{}{}", output.stdout, output.stderr));
    for text in texts {
        ensure!(page.contains(text), "{PAGE} lacks {text:?}");
        ensure!(printed.contains(text), "the output lacks {text:?}: {printed}");
    }
    Ok(())
}

fn job_kinds(fleet: &Fleet) -> Result<Vec<String>> {
    let jobs = fleet.json(&["get", "jobs"])?;
    Ok(jobs["items"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|job| job["kind"].as_str().map(str::to_owned))
        .collect())
}

#[test]
#[ignore = "e2e: slow"]
fn plan_and_progress_show_the_trial_start() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    let output = upgrade(&fleet, &[])?;
    ensure!(output.code == 0, "{output:?}");
    let step = "with a trial start of the new API server on cp1; no downtime";
    check_shown(&output, &[step, "cp1: the new API server passed its trial start"])
}

#[test]
#[ignore = "e2e: slow"]
fn failed_trial_start_stops_the_upgrade_before_any_restart_and_the_flag_skips_it() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    machines[0].set_fault("TrialStart=fails")?;
    let stopped = upgrade(&fleet, &[])?;
    ensure!(stopped.code == 1, "{stopped:?}");
    check_shown(&stopped, &["failed its trial start, and nothing was restarted", "unrecognized feature gate"])?;
    fleet.wait_for_output(&["status"], &["unrecognized feature gate", "--no-trial-start"])?;
    let kinds = job_kinds(&fleet)?;
    ensure!(!kinds.iter().any(|kind| kind.starts_with("update-") || kind == "upgrade-etcd"), "{kinds:?}");

    let skipped = run_from_page(&fleet, "--no-trial-start", &[])?;
    ensure!(skipped.code == 0 && !skipped.stderr.contains("passed its trial start"), "{skipped:?}");
    ensure!(job_kinds(&fleet)?.contains(&"update-control-plane".to_owned()));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn upgrade_says_why_its_trial_start_cannot_run_and_continues() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    machines[0].set_fault("TrialStart=short")?;
    let output = upgrade(&fleet, &[])?;
    ensure!(output.code == 0 && output.stderr.contains("too little memory"), "{output:?}");
    check_shown(&output, &["cp1: the rollout continues without a trial start. Agent reported: "])?;
    let events = fleet.run_ok(&["events"])?;
    ensure!(events.contains("continues without a trial start"), "{events}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn another_job_and_the_flag_each_end_a_trial_start_that_runs() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    machines[0].set_fault("TrialStart=hangs")?;
    let begin = |version: &str| {
        fleet.run_ok(&["cluster", "upgrade", "prod", "--to", version, "--yes", "--no-wait"])?;
        fleet.wait_for_output(&["describe", "cluster", "prod"], &["prepare-update is running (trial-start)"]).map(drop)
    };
    begin("v1.36.3")?;
    fleet.run_ok(&["node", "inspect", "cp1"])?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "version=v1.36.3", "--timeout", "2m"])?;
    fleet.wait_for_output(&["events"], &["another job needs the machine"])?;

    begin("v1.36.4")?;
    fleet.run_ok(&["cluster", "upgrade", "prod", "--to", "v1.36.4", "--yes", "--no-trial-start"]).map(drop)
}
