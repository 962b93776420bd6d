//! Tests removing and replacing simulated machines with the real binaries.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Fleet, LONG_TIMEOUT, eventually};

use crate::maintenance::form_cluster;

fn names(fleet: &Fleet, command: &[&str]) -> Result<Vec<String>> {
    let list = fleet.json(command)?;
    let names = list["items"].as_array().context("no list")?.iter().filter_map(|item| item["name"].as_str());
    // A pending machine has no name.
    let mut names: Vec<String> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
    names.sort();
    Ok(names)
}

#[test]
#[ignore = "e2e: slow"]
fn removal_survives_a_leader_change_and_a_dead_control_plane_is_replaced() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let (mut machines, _) = form_cluster(&fleet, &["cp1", "cp2", "cp3"], &["w1"], 0)?;
    let refused = fleet.muster(&["node", "remove", "cp1", "cp2", "cp3", "--yes"])?;
    ensure!(refused.code == 4 && refused.stderr.contains("no control plane would remain"), "{refused:?}");
    let plan = fleet.muster(&["node", "remove", "cp3", "--dry-run"])?;
    ensure!(plan.stdout.contains("3 voters, 3 healthy, 2 needed for quorum; after: 2 voters"), "{plan:?}");

    let unconfirmed = fleet.muster(&["node", "remove", "w1"])?;
    ensure!(unconfirmed.code == 2 && unconfirmed.stderr.contains("--yes"), "{unconfirmed:?}");

    machines[0].report_fault(&fleet.servers[0], "Blocks=w1")?;
    fleet.run_ok(&["node", "remove", "w1", "--yes", "--no-wait"])?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["db-0 may not be evicted now"])?;
    let leader = fleet.leader()?;
    fleet.servers[leader].kill()?;
    machines[0].set_fault("")?;
    let waiting = eventually("the reset worker is pending approval", LONG_TIMEOUT, || {
        let list = fleet.json(&["get", "nodes"]).map_err(|error| format!("{error:#}"))?;
        let mut all = list["items"].as_array().into_iter().flatten();
        all.find(|node| node["phase"] == "PendingApproval").cloned().ok_or_else(|| list.to_string())
    })?;
    ensure!(names(&fleet, &["get", "nodes"])? == ["cp1", "cp2", "cp3"]);

    machines[2].kill()?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["Disconnected"])?;
    let with = waiting["id"].as_str().context("no ID")?;
    let replace = ["node", "replace", "cp3", "--with", with, "--name", "cp4", "--yes", "--powered-off"];
    let refused = fleet.muster(&replace[..replace.len() - 1])?;
    ensure!(refused.code == 4 && refused.stderr.contains("--powered-off"), "{refused:?}");
    ensure!(fleet.run_ok(&replace)?.contains("joined"));
    fleet.wait_for_output(&["get", "etcd-members", "--cluster", "prod"], &["cp4"])?;
    ensure!(names(&fleet, &["get", "nodes"])? == ["cp1", "cp2", "cp4"]);

    fleet.run_ok(&["node", "remove", "cp1", "cp2", "--yes"])?;
    let members = fleet.run_ok(&["get", "etcd-members", "--cluster", "prod"])?;
    ensure!(members.contains("cp4") && ["cp1", "cp2", "cp3"].iter().all(|name| !members.contains(name)), "{members}");
    Ok(())
}
