//! Runs the scripts of `tests/lab` on real Kubernetes. Each script's header says what it checks.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use muster_tests::binaries;

/// Time limit for a script, in case it hangs.
const TIMEOUT: &str = "20m";

/// Runs a script in a separate lab, and fails with its output unless it exits with 0.
fn run_lab(version: &str, script: &str, args: &[&str]) -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let lab = root.join("tests/lab");
    let programs = binaries()?.muster.parent().context("the binaries have no directory")?;
    let start = Instant::now();
    let output = Command::new("timeout")
        .args(["--kill-after=1m", TIMEOUT])
        .args([lab.join("apart.sh"), lab.join(script)])
        .args(args)
        .env("K8S_LAB", root.join("target/lab").join(version))
        .env("BIN", programs)
        .output()?;
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{script} failed ({}):\n{stdout}\n{stderr}", output.status);
    let checks = stdout.lines().filter(|line| line.starts_with("ok: ")).count();
    muster_tests::report(&format!("{version} {script} {}: {checks} checks, {:.0?}", args.join(" "), start.elapsed()));
    stdout.lines().filter(|line| line.starts_with("observer: ")).for_each(muster_tests::report);
    Ok(())
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn readme_quick_start_forms_cluster() -> Result<()> {
    run_lab("1.34.3", "readme.sh", &[])
}

/// kubeadm 1.34 joins a control plane in three steps.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn cluster_1_34_forms_despite_agent_and_server_crashes() -> Result<()> {
    run_lab("1.34.3", "run.sh", &[])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn control_planes_join_despite_server_outage_and_kubeadm_failure() -> Result<()> {
    run_lab("1.34.3", "interrupted-join.sh", &["server", "kubeadm"])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn control_plane_joins_despite_an_agent_crash_while_its_etcd_member_is_a_learner() -> Result<()> {
    run_lab("1.33.4", "interrupted-join.sh", &["learner"])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn control_plane_joins_despite_power_cut_after_etcd_promotion() -> Result<()> {
    run_lab("1.33.4", "interrupted-join.sh", &["power-cut"])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn leftover_files_from_previous_cluster_do_not_affect_join() -> Result<()> {
    run_lab("1.34.3", "leftovers.sh", &[])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn cluster_still_renews_kubelet_certificates_after_it_is_deleted_from_muster() -> Result<()> {
    run_lab("1.33.4", "leaving.sh", &[])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn configuration_changes_are_rolled_out_and_bad_ones_are_rolled_back() -> Result<()> {
    run_lab(
        "1.34.3",
        "reconfigure.sh",
        &["refusals", "settings", "bad-flag", "bad-kubelet", "bad-proxy", "cancel-proxy"],
    )
}

#[test]
#[ignore = "long: takes 6 minutes"]
fn configuration_changes_keep_needed_encryption_keys_and_local_changes() -> Result<()> {
    run_lab("1.34.3", "reconfigure.sh", &["encryption", "drift"])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn one_command_restores_a_cluster_that_has_lost_2_of_3_control_planes() -> Result<()> {
    run_lab("1.34.3", "restore.sh", &["refusals", "quorum_lost"])
}

#[test]
#[ignore = "long: seven machines need both cores for 8 minutes"]
fn tunnels_through_agents_support_joining_repairing_etcd_draining_and_upgrading() -> Result<()> {
    run_lab("1.33.4", "tunnel.sh", &[])
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn plain_machines_form_a_cluster_from_a_bundle_and_are_upgraded_from_another() -> Result<()> {
    run_lab("1.33.4", "bundle.sh", &["damaged", "garbage-collection", "upgrade"])
}
