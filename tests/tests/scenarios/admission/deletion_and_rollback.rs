//! Tests machines that the fleet has no record of, after cluster deletion or a rollback of the
//! server's data.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use muster_tests::{Clock, LONG_TIMEOUT, ServerSettings};

use super::{Fixture, text};

#[test]
#[ignore = "e2e: slow"]
fn deleting_a_cluster_from_muster_lets_kubernetes_approve_certificate_renewals_again() -> Result<()> {
    let fixture = Fixture::new()?;
    let printed = fixture.run("cluster delete prod --force --yes")?;
    ensure!(printed.contains("certificate renewals was restored") && !printed.contains("reset"), "{printed}");
    fixture.waiting(&fixture.control_plane)?;
    ensure!(!fixture.run("status")?.contains("rolled back"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn deleting_a_cluster_prints_a_kubectl_command_to_run_later_if_the_api_server_is_down() -> Result<()> {
    let mut fixture = Fixture::new()?;
    fixture.control_plane.report_fault(&fixture.server, "ApiServerDown")?;
    fixture.control_plane.kill()?;
    fixture.node("its agent is disconnected", |node| node["connected"] != true)?;
    fixture.refused("cluster delete prod --yes", "kubectl create clusterrolebinding")?;
    ensure!(fixture.nodes()?.is_empty());
    Ok(())
}

/// Stops the server, replaces the directory `to` with a copy of `from`, and restarts the server.
fn copy_while_stopped(fixture: &mut Fixture, from: &Path, to: &Path) -> Result<()> {
    fixture.server.stop()?;
    let _ = std::fs::remove_dir_all(to);
    ensure!(Command::new("cp").arg("-a").args([from, to]).status()?.success());
    fixture.server.start()?;
    fixture.server.wait_ready()
}

#[test]
#[ignore = "e2e: slow"]
fn server_with_rolled_back_data_warns_when_a_machine_it_no_longer_knows_connects() -> Result<()> {
    let mut fixture = Fixture::new()?;
    let (data, snapshot) = (fixture.data_dir(), fixture.home().join("snapshot"));
    copy_while_stopped(&mut fixture, &data, &snapshot)?;
    let worker = fixture.worker("w1")?;
    copy_while_stopped(&mut fixture, &snapshot, &data)?;
    let entry = fixture.waiting(&worker)?;
    let doctor = fixture.refused("doctor", "data was rolled back")?;
    for printed in [text(&entry, "message"), &fixture.run("status")?, &fixture.run("events")?, &fixture.log()] {
        ensure!(printed.contains("data was rolled back"), "{printed}\n{doctor}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn node_that_renewed_its_certificate_can_be_readmitted_after_server_data_is_rolled_back() -> Result<()> {
    let clock = Clock::new()?;
    let mut fixture = Fixture::with(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    let (was, data, snapshot) = (fixture.ready("cp-1")?, fixture.data_dir(), fixture.home().join("snapshot"));
    copy_while_stopped(&mut fixture, &data, &snapshot)?;
    clock.set(18 * 3600)?;
    fixture.control_plane.wait_log(LONG_TIMEOUT, &["certificate renewed"])?;
    copy_while_stopped(&mut fixture, &snapshot, &data)?;
    let entry = fixture.node("its machine is pending approval", |node| text(node, "next").contains("approve"))?;
    fixture.run(text(&entry, "next"))?;
    ensure!(fixture.ready("cp-1")?["id"] == was["id"]);
    Ok(())
}
