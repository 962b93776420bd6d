//! Tests `muster cluster restore` with real servers and agents on simulated machines.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use muster_tests::disk::copy_tree;
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Machine, Server, Terminal, eventually};

use crate::maintenance::form_cluster;

const RESTORE: [&str; 4] = ["cluster", "restore", "prod", "--yes"];

/// Forms a cluster with 2 control planes, and takes snapshot 1.
fn formed(server: &Server) -> Result<Vec<Machine>> {
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1", "cp2"]).apply(server)?;
    let mut machines = vec![server.machine("cp1")?, server.machine("cp2")?];
    for (machine, enrolment) in machines.iter_mut().zip(&lines) {
        machine.paste(&enrolment.line, "")?;
    }
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2", "--timeout", "2m"])?;
    server.done(&["wait", "cluster/prod", "--for", "condition=EtcdQuorum", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    Ok(machines)
}

fn refusal(server: &Server, options: &[&str]) -> Result<String> {
    let output = server.muster(&[&RESTORE, options].concat())?;
    ensure!(output.code != 0, "{output:?}");
    Ok(output.stderr)
}

#[test]
#[ignore = "e2e: slow"]
fn healthy_cluster_is_restored_only_from_an_explicit_and_intact_snapshot() -> Result<()> {
    let server = Server::bootstrap()?;
    let machines = formed(&server)?;
    let file = fs::read_dir(server.data_dir().join("etcd-snapshots"))?.next().context("no snapshot")??.path();
    ensure!(refusal(&server, &[])?.contains("etcd has quorum"));
    let kept = server.json(&["get", "snapshots", "--cluster", "prod"])?;
    ensure!(
        kept.pointer("/items/0").is_some() && kept.pointer("/items/1").is_none(),
        "a refusal takes no snapshot: {kept}"
    );

    let restored = server.muster(&[&RESTORE[..], &["--snapshot", "1"]].concat())?;
    ensure!(restored.code == 0 && restored.stderr.contains("everything written after"), "{restored:?}");
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2", "--timeout", "2m"])?;
    let steps = || machines.iter().flat_map(Machine::simulated_steps).collect::<Vec<_>>();
    let before = steps();
    assert_eq!(before.iter().filter(|step| step.ends_with(" restore")).count(), 1, "{before:?}");

    let whole = fs::read(&file)?;
    fs::write(&file, &whole[..whole.len() / 2])?;
    let refused = refusal(&server, &["--snapshot", "1"])?;
    ensure!(refused.contains("snapshot 1"), "{refused}");
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2", "--timeout", "5s"])?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn lost_cluster_is_restored_on_a_pending_machine_and_a_returning_control_plane_is_stopped() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut old = formed(&server)?;
    let too_early = Terminal::of(&server, &[&RESTORE[..], &["--powered-off", "cp2", "--dry-run"]].concat())?;
    too_early.reads(LONG_TIMEOUT, "trying for another")?;
    drop(too_early);
    for machine in &mut old {
        machine.report_fault(&server, "ApiServerDown EtcdNoQuorum")?;
    }
    for machine in &mut old {
        machine.kill()?;
    }
    let mut empty = server.machine("empty")?;
    empty.run(&server.endpoint()?, None, &[])?;
    server.done(&["wait", "node/empty", "--for", "phase=PendingApproval", "--timeout", "1m"])?;
    let pending = server.json(&["get", "nodes", "empty"])?;
    let id = pending.pointer("/items/0/id").or(pending.get("id")).and_then(|id| id.as_str()).context("no ID")?;

    let unconfirmed = eventually("Muster observes that the old members are down", LONG_TIMEOUT, || {
        let refused = refusal(&server, &["--on", id, "--snapshot", "1"]).map_err(|error| format!("{error:#}"))?;
        if refused.contains("is not powered off") { Err(refused) } else { Ok(refused) }
    })?;
    ensure!(unconfirmed.contains("--powered-off cp1,cp2"), "{unconfirmed}");
    eventually("Muster observes that etcd has no quorum", LONG_TIMEOUT, || {
        let refused = refusal(&server, &["--on", id]).map_err(|error| format!("{error:#}"))?;
        if refused.contains("etcd has quorum") { Err(refused) } else { Ok(()) }
    })?;
    server.done(&[&RESTORE[..], &["--on", id, "--powered-off", "cp1,cp2"]].concat())?;
    assert_eq!(server.nodes()?.len(), 1);

    old[0].run_with_saved_config()?;
    old[0].wait_log(LONG_TIMEOUT, &["the cluster was restored without this node"])?;
    Ok(())
}

/// Replaces the directory `to` with a copy of `from` while the server is stopped.
fn copy_while_stopped(server: &mut Server, from: &Path, to: &Path) -> Result<()> {
    server.stop()?;
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    copy_tree(from, to)?;
    server.start()?;
    server.wait_ready()
}

#[test]
#[ignore = "e2e: slow"]
fn control_planes_run_jobs_after_the_server_returns_to_a_time_before_their_restore() -> Result<()> {
    let mut server = Server::bootstrap()?;
    let _machines = formed(&server)?;
    let (data, older) = (server.data_dir(), server.home().join("older"));
    copy_while_stopped(&mut server, &data, &older)?;
    wait_until_connected(&server)?;
    server.done(&[&RESTORE[..], &["--snapshot", "1"]].concat())?;

    copy_while_stopped(&mut server, &older, &data)?;
    server.wait_for_output(&["status"], &["rolled back"])?;
    wait_until_connected(&server)?;
    server.done(&["cluster", "resume", "prod"])?;
    server.done(&["cluster", "snapshot", "take", "prod", "--timeout", "1m"])?;
    for name in ["cp1", "cp2"] {
        server.done(&["node", "restart-kubelet", name, "--yes", "--timeout", "1m"])?;
    }
    Ok(())
}

fn wait_until_connected(server: &Server) -> Result<()> {
    eventually("all agents are connected", LONG_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
        if nodes.iter().all(|node| node["connected"] == true) { Ok(()) } else { Err(format!("{nodes:?}")) }
    })
}

#[test]
#[ignore = "e2e: slow"]
fn worker_that_claims_later_keys_is_named_but_cannot_block_a_restore() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let lines = file.pool("worker", "worker", "bound", &["w1"]).apply(&server)?;
    let [mut plane, mut worker, mut empty] = [server.machine("cp1")?, server.machine("w1")?, server.machine("empty")?];
    plane.paste(&lines[0].line, "")?;
    worker.paste(&lines[1].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    server.done(&["wait", "cluster/prod", "--for", "condition=EtcdQuorum", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    plane.report_fault(&server, "ApiServerDown EtcdNoQuorum")?;
    plane.kill()?;
    empty.run(&server.endpoint()?, None, &[])?;
    server.done(&["wait", "node/empty", "--for", "phase=PendingApproval", "--timeout", "1m"])?;
    let plan = || {
        let options = ["--snapshot", "1", "--on", "empty", "--powered-off", "cp1", "--dry-run"];
        server.done(&[&RESTORE[..], &options].concat())
    };
    ensure!(!plan()?.contains("stale"));

    worker.kill()?;
    let pki = serde_json::json!({ "control_plane": 0, "kubelet": 4_000_000_000_000_u64 });
    let versions = serde_json::json!({ "kubelet": "", "api_server": "", "has_new_etcd": false, "pki": pki });
    fs::write(worker.state_dir().join("simulator.versions"), versions.to_string())?;
    worker.run_with_saved_config()?;
    server.wait_for_output(&["get", "clusters", "prod", "-o", "json"], &["StaleKeys"])?;
    let claimed = plan()?;
    ensure!(claimed.contains("keys are stale: w1") && claimed.contains("all are replaced"), "{claimed}");

    let lock = claimed.split('`').find_map(|command| command.strip_prefix("muster node lock "));
    server.done(&["node", "lock", lock.context("the plan offers no lock")?])?;
    let withdrawn = plan()?;
    ensure!(!withdrawn.contains("stale") && !withdrawn.contains("all are replaced"), "{withdrawn}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn status_names_a_worker_that_a_restore_leaves_cordoned_and_the_work_that_waits_for_it() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1", "w2"], 0)?;
    machines[1].report_fault(&fleet.servers[0], "Fails=update-kubelet")?;
    let stopped = fleet.muster(&["cluster", "upgrade", "prod", "--to", "v1.36.9", "--yes", "--timeout", "2m"])?;
    ensure!(stopped.stderr.contains("w1: update-kubelet failed"), "{stopped:?}");
    let taken = fleet.json(&["cluster", "snapshot", "take", "prod"])?;
    let snapshot = taken.pointer("/items/0/number").or(taken.get("number")).context("no number")?.to_string();
    fleet.run_ok(&[&RESTORE[..], &["--snapshot", snapshot.trim_matches('"'), "--timeout", "3m"]].concat())?;

    let uncordon = "muster node uncordon w1 --cluster prod";
    fleet.wait_for_output(&["status"], &["w1 stays cordoned", "its update did not finish", uncordon])?;
    let reboot = fleet.json(&["node", "reboot", "w2", "--yes", "--no-wait"])?;
    fleet.wait_for_output(&["status"], &["the maintenance of prod waits for w1, which is drained", uncordon])?;
    assert_eq!(fleet.muster(&["status"])?.code, 9);

    fleet.run_ok(&uncordon.split(' ').skip(1).collect::<Vec<_>>())?;
    fleet.run_ok(&["operation", "wait", reboot["id"].as_str().context("no ID")?, "--timeout", "2m"])?;
    ensure!(!fleet.muster(&["status"])?.stdout.contains("w1"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn status_prints_the_command_that_continues_a_restore_without_a_lost_control_plane() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut machines = formed(&server)?;
    machines[1].report_fault(&server, "StopFails")?;
    ensure!(refusal(&server, &["--snapshot", "1"])?.contains("the restore has stopped"));
    machines[1].kill()?;

    let command = "muster cluster restore prod --powered-off cp2";
    let status = eventually("the status shows the way out", LONG_TIMEOUT, || {
        let status = server.muster(&["status"]).map_err(|error| format!("{error:#}"))?.stdout;
        if status.contains(command) && status.contains("cp2 is disconnected") { Ok(status) } else { Err(status) }
    })?;
    ensure!(status.contains("its restore has stopped"), "{status}");
    ensure!(!status.contains("node remove") && !status.contains("node replace"), "both are refused: {status}");
    server.done(&[&RESTORE[..], &["--powered-off", "cp2", "--timeout", "3m"]].concat())?;
    assert_eq!(server.nodes()?.len(), 1);
    Ok(())
}
