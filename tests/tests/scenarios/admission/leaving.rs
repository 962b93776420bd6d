//! A fleet that forgets: on purpose, when a cluster is deleted, or because its data was put back.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use muster_tests::{Clock, ServerSettings, WHILE};

use super::{Site, text};

#[test]
#[ignore = "e2e: slow"]
fn a_deleted_cluster_approves_renewals_itself_again_and_its_machines_prove_no_rollback() -> Result<()> {
    let site = Site::new()?;
    let said = site.run("cluster delete prod --force --yes")?;
    ensure!(said.contains("itself again") && !said.contains("reset"), "{said}");
    site.waiting(&site.control_plane)?;
    ensure!(!site.run("status")?.contains("back in time"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn where_the_api_is_down_and_renewals_are_not_restored_the_command_is_printed_and_the_exit_code_says_so() -> Result<()>
{
    let mut site = Site::new()?;
    site.control_plane.report_fault(&site.server, "ApiServerDown")?;
    site.control_plane.kill()?;
    site.node("its agent is away", |node| node["connected"] != true)?;
    site.refused("cluster delete prod --yes", "kubectl create clusterrolebinding")?;
    ensure!(site.nodes()?.is_empty());
    Ok(())
}

/// Stops the server, lays one folder in place of another, and starts it again.
fn copy_while_off(site: &mut Site, from: &Path, to: &Path) -> Result<()> {
    site.server.stop()?;
    let _ = std::fs::remove_dir_all(to);
    ensure!(Command::new("cp").arg("-a").args([from, to]).status()?.success());
    site.server.start()?;
    site.server.wait_ready()
}

#[test]
#[ignore = "e2e: slow"]
fn a_server_that_was_put_back_says_so_when_a_machine_comes_that_it_has_forgotten() -> Result<()> {
    let mut site = Site::new()?;
    let (data, snapshot) = (site.data_dir(), site.home().join("snapshot"));
    copy_while_off(&mut site, &data, &snapshot)?;
    let worker = site.worker("w1")?;
    copy_while_off(&mut site, &snapshot, &data)?;
    let entry = site.waiting(&worker)?;
    let doctor = site.refused("doctor", "gone back in time")?;
    for said in [text(&entry, "message"), &site.run("status")?, &site.run("events")?, &site.log()] {
        ensure!(said.contains("gone back in time"), "{said}\n{doctor}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn a_node_that_has_renewed_its_key_since_the_snapshot_goes_on_without_a_new_join() -> Result<()> {
    let clock = Clock::new()?;
    let mut site = Site::with(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    let (was, data, snapshot) = (site.ready("cp-1")?, site.data_dir(), site.home().join("snapshot"));
    copy_while_off(&mut site, &data, &snapshot)?;
    clock.set(18 * 3600)?;
    site.control_plane.wait_log(WHILE, &["certificate renewed"])?;
    copy_while_off(&mut site, &snapshot, &data)?;
    let entry = site.node("its machine waits", |node| text(node, "next").contains("approve"))?;
    site.run(text(&entry, "next"))?;
    ensure!(site.ready("cp-1")?["id"] == was["id"]);
    Ok(())
}
