//! Tests upgrades, drains and reboots of simulated machines with the real binaries.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, Enrolment, Fleet, Machine, Swtpm};
use serde_json::Value;

const TO: &str = "v1.37.0";
const WAIT: [&str; 6] = ["wait", "cluster/prod", "--for", "version=v1.37.0", "--timeout", "2m"];

/// Applies a cluster file, starts all its machines except the last `late`, and waits until they are
/// Ready.
pub(crate) fn form_cluster(
    fleet: &Fleet,
    planes: &[&str],
    workers: &[&str],
    late: usize,
) -> Result<(Vec<Machine>, Vec<Enrolment>)> {
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", planes);
    let lines = file.pool("w", "worker", "bound", workers).apply(&fleet.servers[0])?;
    let mut machines: Vec<Machine> = lines.iter().map(|it| fleet.machine(&it.node)).collect::<Result<_>>()?;
    for (machine, line) in machines.iter_mut().zip(&lines).take(lines.len() - late) {
        machine.paste(&line.line, "")?;
    }
    let all = format!("control-planes={},workers={}", planes.len(), workers.len() - late);
    fleet.run_ok(&["wait", "cluster/prod", "--for", &all, "--timeout", "2m"])?;
    Ok((machines, lines))
}

fn items(fleet: &Fleet, command: &[&str]) -> Result<Vec<Value>> {
    fleet.json(command)?["items"].as_array().cloned().context("no list")
}

#[test]
#[ignore = "e2e: slow"]
fn upgrade_survives_failures_and_includes_a_machine_that_joins_late() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let (mut machines, lines) = form_cluster(&fleet, &["cp1", "cp2"], &["w1", "w2"], 1)?;
    machines[0].report_fault(&fleet.servers[0], "OldEtcd=cp1 Blocks=w1")?;
    machines[1].report_fault(&fleet.servers[0], "OldEtcd=cp2 Blocks=w1 Fails=update-control-plane")?;
    let begun = fleet.muster(&["cluster", "upgrade", "prod", "--to", TO, "--yes", "--no-wait"])?;
    let expected = ["upgrade etcd to 3.6.11 on cp1, cp2", "simulated/db", "the API is unavailable 6 times"];
    ensure!(begun.code == 0 && expected.iter().all(|text| begun.stderr.contains(text)), "{begun:?}");

    let stopped = fleet.muster(&WAIT)?;
    ensure!(stopped.code == 1 && stopped.stderr.contains("cp2: update-control-plane failed"), "{stopped:?}");
    fleet
        .wait_for_output(&["status"], &["the upgrade of prod has stopped", "no space left", "muster node retry cp2"])?;
    machines[3].set_fault("Runs=v1.36.2")?;
    machines[3].paste(&lines[3].line, "")?;
    fleet.run_ok(&["wait", "node/w2", "--for", "phase=Ready"])?;
    machines[1].kill()?;
    machines[1].set_fault("Blocks=w1")?;
    fleet.run_ok(&["node", "retry", "cp2"])?;
    fleet.wait_for_output(&["describe", "cluster", "prod"], &["waiting for cp2: its agent is not connected"])?;
    machines[1].run_with_saved_config()?;

    fleet.wait_for_output(
        &["get", "nodes", "-o", "wide"],
        &["db-0 may not be evicted now", "budget simulated/db allows no eviction"],
    )?;
    let leader = fleet.leader()?;
    fleet.servers[leader].kill()?;
    machines[..2].iter().try_for_each(|machine| machine.set_fault(""))?;
    fleet.run_ok(&WAIT)?;
    for node in items(&fleet, &["get", "nodes"])? {
        ensure!(node["preflight"]["kubeletVersion"] == TO && node["attempt"] == 1, "{node}");
    }
    fleet.wait_for_output(&["describe", "cluster", "prod"], &["v1.36.2 to v1.37.0, done"])?;
    fleet.wait_for_output(&["get", "clusters"], &[TO])?;

    let jobs = items(&fleet, &["get", "jobs"])?;
    let exclusive: Vec<&Value> = jobs.iter().filter(|job| job["lock"] == "control-plane").collect();
    let time = |job: &Value, field: &str| {
        serde_json::from_value(job[field].clone()).map(|at: muster_proto::Timestamp| (at.seconds, at.nanos))
    };
    ensure!(exclusive.len() == 7, "three on each control plane, and the one that failed: {exclusive:?}");
    for pair in exclusive.windows(2) {
        ensure!(time(pair[0], "finished")? <= time(pair[1], "created")?, "{pair:?}");
    }
    // The snapshot that follows a rollout may or may not have been taken yet.
    let snapshots = items(&fleet, &["get", "snapshots", "--cluster", "prod"])?;
    ensure!(snapshots.iter().filter(|it| it["kubernetesVersion"] != TO).count() == 1, "{snapshots:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn refused_upgrade_lists_every_problem_that_blocks_it() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1", "w2"], 0)?;
    machines[0].report_fault(&fleet.servers[0], "Etcd=3.4.16 Unavailable=cp1")?;
    let refused = fleet.muster(&["cluster", "upgrade", "prod", "--to", "v1.99.0", "--yes"])?;
    let reasons = ["--via v1.37.PATCH", "--allow-unknown-version", "etcd member cp1 runs 3.4.16", "not Ready: cp1"];
    ensure!(refused.code == 3 && reasons.iter().all(|text| refused.stderr.contains(text)), "{refused:?}");
    machines[0].report_fault(&fleet.servers[0], "")?;
    ensure!(fleet.muster(&["cluster", "upgrade", "--to", "v1.35.0", "--yes"])?.stderr.contains("cannot be downgraded"));
    let plan = fleet.json(&["cluster", "upgrade", "--to", TO, "--dry-run"])?;
    ensure!(plan["workers"] == 2 && plan["warnings"].to_string().contains("the API is unavailable 2 times"), "{plan}");
    ensure!(items(&fleet, &["get", "clusters"])?[0]["maintenance"].is_null(), "the upgrade has not started");

    ensure!(fleet.run_ok(&["node", "drain", "w1"])?.contains("w1 drained"));
    fleet.run_ok(&["node", "reboot", "w2", "--yes", "--no-wait"])?;
    fleet.wait_for_output(
        &["describe", "cluster", "prod"],
        &["pool w has 1 down, and maxUnavailable is 1; w1 is drained"],
    )?;
    fleet.run_ok(&["cluster", "pause"])?;
    fleet.run_ok(&["node", "uncordon", "w1"])?;
    fleet.wait_for_output(&["status"], &["the maintenance of prod is paused"])?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["its reboot has not begun yet"])?;
    fleet.run_ok(&["cluster", "resume"])?;
    fleet.wait_for_output(&["describe", "node", "w2"], &["last reboot ended"])?;
    let output = fleet.muster(&["node", "reboot", "--pool", "cp"])?;
    ensure!(output.code == 2 && output.stderr.contains("Reboot cp1? With fewer than three"), "{output:?}");
    ensure!(fleet.run_ok(&["node", "reboot", "--pool", "cp", "--yes"])?.contains("cp1 rebooted"));
    fleet.wait_for_output(&["fleet", "audit", "list"], &["MaintainNodes", "drain w1", "maintenance pause"]).map(drop)
}

#[test]
#[ignore = "e2e: needs swtpm"]
fn diskless_worker_upgrades_by_reboot_and_rejoins_with_tpm() -> Result<()> {
    let (fleet, mut tpm) = (Fleet::of(1)?, Swtpm::new()?);
    let file =
        ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "token", &[]);
    let (mut plane, mut worker) = (fleet.machine("cp1")?, fleet.machine("w1")?);
    plane.paste(&file.apply(&fleet.servers[0])?[0].line, "")?;
    let token = fleet.run_ok(&["-q", "token", "create", "--pool", "w"])?;
    let mut boot = |worker: &mut Machine, version: &str, token: Option<&str>| {
        let memory = tempfile::tempdir_in("/dev/shm")?;
        std::fs::write(memory.path().join("simulator.faults"), format!("Runs={version}"))?;
        tpm.power_on()?;
        let options = ["--tpm", &tpm.socket(), "--state-dir", &memory.path().to_string_lossy()];
        worker.run(&fleet.endpoint()?, token, &options)?;
        anyhow::Ok(memory)
    };
    let _first = boot(&mut worker, "v1.36.2", Some(token.trim()))?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    let record = || items(&fleet, &["get", "nodes", "--role", "worker"])?.pop().context("no worker");
    let before = record()?;

    plane.report_fault(&fleet.servers[0], &format!("Blocks={}", before["name"].as_str().context("no name")?))?;
    fleet.run_ok(&["cluster", "upgrade", "--to", TO, "--yes", "--no-wait"])?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["allows no eviction"])?;
    // Freeze the agent so that it cannot simulate the reboot, and loses power with the job still
    // open.
    worker.freeze()?;
    plane.set_fault("")?;
    fleet.wait_for_output(&["describe", "node", before["id"].as_str().context("no id")?], &["update, Working"])?;
    worker.kill()?;
    let _second = boot(&mut worker, TO, None)?;
    fleet.run_ok(&WAIT)?;
    let after = record()?;
    ensure!(after["id"] == before["id"] && after["attempt"] == 2, "{after}");
    ensure!(after["preflight"]["kubeletVersion"] == TO && after["maintenance"]["ended"].is_string(), "{after}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn upgrade_logs_a_line_for_each_node_and_stage_and_the_next_plan_uses_its_durations() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["cp1", "cp2", "cp3"], &["w1", "w2"], 0)?;
    let upgraded = fleet.muster(&["cluster", "upgrade", "--to", "v1.36.8", "--yes", "--timeout", "3m"])?;
    let count = |text: &str| upgraded.stderr.lines().filter(|line| line.contains(text)).count();
    let finished = ["prepare", "control-planes", "kubelets"].map(|stage| count(&format!(": finished {stage} in ")));
    ensure!(upgraded.code == 0 && finished == [5, 3, 5] && count("") <= 40, "{upgraded:?}");
    ensure!(count("(a guess); control planes: 3") == 1, "{upgraded:?}");
    let operations = items(&fleet, &["get", "operations"])?;
    let upgrade = operations.iter().find(|it| it["type"] == "upgrade").context("no upgrade")?;
    let describe = ["describe", "operation", upgrade["id"].as_str().context("no id")?];
    fleet.wait_for_output(&describe, &["Succeeded", "Stages:", "control-planes v1.36.8", "kubelets v1.36.8"])?;

    let plan = fleet.json(&["cluster", "upgrade", "--to", "v1.36.9", "--dry-run"])?;
    ensure!(plan["guess"] != true && plan["seconds"].as_u64().is_some_and(|seconds| seconds < 180), "{plan}");
    let verbose = fleet.muster(&["cluster", "upgrade", "--to", "v1.36.9", "--yes", "--timeout", "3m", "--verbose"])?;
    ensure!(verbose.code == 0 && verbose.stderr.contains("from this cluster's history"), "{verbose:?}");
    ensure!(verbose.stderr.contains("waiting for the cluster's health gate"), "{verbose:?}");
    Ok(())
}
