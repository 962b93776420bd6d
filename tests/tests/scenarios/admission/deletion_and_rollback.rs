//! Tests machines that the fleet has no record of, after cluster deletion or a rollback of the
//! server's data.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use muster_tests::{Clock, LONG_TIMEOUT, ServerSettings};

use super::{Site, text};

#[test]
#[ignore = "e2e: slow"]
fn cluster_deletion_restores_csr_approval_without_rollback_warning() -> Result<()> {
    let site = Site::new()?;
    let said = site.run("cluster delete prod --force --yes")?;
    ensure!(said.contains("certificate renewals was restored") && !said.contains("reset"), "{said}");
    site.waiting(&site.control_plane)?;
    ensure!(!site.run("status")?.contains("rolled back"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_deletion_with_api_down_fails_and_prints_manual_command() -> Result<()> {
    let mut site = Site::new()?;
    site.control_plane.report_fault(&site.server, "ApiServerDown")?;
    site.control_plane.kill()?;
    site.node("its agent is disconnected", |node| node["connected"] != true)?;
    site.refused("cluster delete prod --yes", "kubectl create clusterrolebinding")?;
    ensure!(site.nodes()?.is_empty());
    Ok(())
}

/// Stops the server, replaces the directory `to` with a copy of `from`, and restarts the server.
fn copy_while_stopped(site: &mut Site, from: &Path, to: &Path) -> Result<()> {
    site.server.stop()?;
    let _ = std::fs::remove_dir_all(to);
    ensure!(Command::new("cp").arg("-a").args([from, to]).status()?.success());
    site.server.start()?;
    site.server.wait_ready()
}

#[test]
#[ignore = "e2e: slow"]
fn rolled_back_server_warns_when_forgotten_machine_connects() -> Result<()> {
    let mut site = Site::new()?;
    let (data, snapshot) = (site.data_dir(), site.home().join("snapshot"));
    copy_while_stopped(&mut site, &data, &snapshot)?;
    let worker = site.worker("w1")?;
    copy_while_stopped(&mut site, &snapshot, &data)?;
    let entry = site.waiting(&worker)?;
    let doctor = site.refused("doctor", "data was rolled back")?;
    for said in [text(&entry, "message"), &site.run("status")?, &site.run("events")?, &site.log()] {
        ensure!(said.contains("data was rolled back"), "{said}\n{doctor}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn node_renewed_after_snapshot_is_readmitted_without_rejoin() -> Result<()> {
    let clock = Clock::new()?;
    let mut site = Site::with(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    let (was, data, snapshot) = (site.ready("cp-1")?, site.data_dir(), site.home().join("snapshot"));
    copy_while_stopped(&mut site, &data, &snapshot)?;
    clock.set(18 * 3600)?;
    site.control_plane.wait_log(LONG_TIMEOUT, &["certificate renewed"])?;
    copy_while_stopped(&mut site, &snapshot, &data)?;
    let entry = site.node("its machine is pending approval", |node| text(node, "next").contains("approve"))?;
    site.run(text(&entry, "next"))?;
    ensure!(site.ready("cp-1")?["id"] == was["id"]);
    Ok(())
}
