//! Checks that Muster pauses disruptive operations after a clock jump, a restore or a rollback,
//! reports the reason, and recovers.

use std::fs;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Clock, ClusterFile, DAY, LONG_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;

const HOUR: i64 = 3600;

/// Waits until exactly `count` nodes match, and returns them.
fn wait_nodes(server: &Server, count: usize, matches: impl Fn(&Value) -> bool) -> Result<Vec<Value>> {
    eventually(&format!("{count} nodes match"), LONG_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
        let found: Vec<Value> = nodes.iter().filter(|node| matches(node)).cloned().collect();
        if found.len() == count { Ok(found) } else { Err(format!("{nodes:?}")) }
    })
}

fn count_jobs(server: &Server, kind: &str) -> Result<usize> {
    let jobs = server.json(&["get", "jobs"])?;
    Ok(jobs["items"].as_array().into_iter().flatten().filter(|job| job["kind"] == kind).count())
}

/// Returns how many seconds a timestamp is ahead of the true time.
fn seconds_ahead(time: &Value) -> i64 {
    serde_json::from_value::<muster_proto::Timestamp>(time.clone()).map_or(0, |time| time.seconds - now_s())
}

fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs().cast_signed())
}

fn start(server: &mut Server) -> Result<()> {
    server.start()?;
    server.wait_ready()
}

fn cluster_file() -> ClusterFile {
    ClusterFile::new("prod").pool("cp", "control-plane", "bound", &[]).pool("w", "worker", "bound", &[])
}

/// Starts a server with an adjustable clock and applies the cluster file with `more` appended.
fn server_with(more: &str) -> Result<(Server, Clock)> {
    let clock = Clock::new()?;
    let mut server = Server::prepared_with(&ServerSettings { clock: Some(clock.clone()), ..Default::default() })?;
    start(&mut server)?;
    apply(&server, more)?;
    Ok((server, clock))
}

fn apply(server: &Server, more: &str) -> Result<()> {
    let applied = server.muster_with(&["cluster", "apply", "-f", "-"], &(cluster_file().text() + more))?;
    ensure!(applied.code == 0, "{applied:?}");
    Ok(())
}

/// Boots a machine into the pool that its name starts with.
fn boot(server: &Server, name: &str) -> Result<Machine> {
    let pool = name.trim_end_matches(char::is_numeric);
    let token = server.done(&["-q", "token", "create", "--pool", pool, "--node", name])?;
    let mut machine = server.machine(name)?;
    machine.run(&server.endpoint()?, Some(token.trim()), &[])?;
    Ok(machine)
}

fn join(server: &Server, names: &[&str]) -> Result<Vec<Machine>> {
    let machines = names.iter().map(|name| boot(server, name)).collect::<Result<_>>()?;
    wait_nodes(server, names.len(), |node| node["phase"] == "Ready")?;
    Ok(machines)
}

/// Restarts the server with a clock offset of `seconds` and waits until the replicated state's time
/// follows.
fn restart_at(server: &mut Server, clock: &Clock, seconds: i64) -> Result<()> {
    server.stop()?;
    clock.set(seconds)?;
    start(server)?;
    eventually("the state's time follows the clock", LONG_TIMEOUT, || {
        let events = server.done(&["token", "create", "--pool", "w"]).and_then(|_| server.events());
        let events = events.map_err(|error| format!("{error:#}"))?;
        let ahead = events.iter().map(|event| seconds_ahead(&event["at"])).max().unwrap_or_default();
        if ahead > seconds - HOUR { Ok(()) } else { Err(format!("{ahead} s ahead")) }
    })
}

#[test]
#[ignore = "e2e: slow"]
fn agents_reconnect_after_a_server_clock_that_was_30_days_ahead_is_corrected() -> Result<()> {
    let (mut server, clock) = server_with("")?;
    let _machines = join(&server, &["cp1", "w1"])?;
    restart_at(&mut server, &clock, 30 * DAY)?;
    wait_nodes(&server, 2, |node| seconds_ahead(&node["certificateNotAfter"]) > 29 * DAY)?;
    restart_at(&mut server, &clock, 0)?;
    wait_nodes(&server, 2, |node| node["connected"] == true && seconds_ahead(&node["certificateNotAfter"]) < 2 * DAY)?;
    server.wait_for_output(&["status"], &["1 problem: Muster has paused prod (ClockMovedBackwards)"])?;
    server.wait_for_output(&["doctor"], &["clock went back", "muster cluster resume prod"])?;
    server.done(&["cluster", "resume"])?;
    server.wait_for_output(&["status"], &["No problems"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn forward_clock_jump_does_not_trigger_renewal_of_control_plane_certificates() -> Result<()> {
    let (mut server, clock) = server_with("")?;
    let mut machines = join(&server, &["cp1", "cp2", "cp3"])?;
    machines.iter_mut().try_for_each(Machine::stop)?;
    restart_at(&mut server, &clock, 400 * DAY)?;
    restart_at(&mut server, &clock, 0)?;
    machines[..2].iter_mut().try_for_each(Machine::run_with_saved_config)?;
    wait_nodes(&server, 2, |node| node["connected"] == true)?;
    server.wait_for_output(&["status"], &["Muster has paused prod (ClockMovedBackwards)"])?;
    let resumed = server.json(&["cluster", "resume"])?;
    let planes = resumed["controlPlaneCertificates"].as_array().context("no certificates")?;
    ensure!(planes.len() == 3 && planes.iter().all(|plane| plane["renewal"] == "NotDue"), "{planes:?}");
    ensure!(count_jobs(&server, "renew-certificates")? == 0);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn server_clock_jumping_into_the_maintenance_window_does_not_start_maintenance() -> Result<()> {
    let hours = |from: i64, to: i64| {
        let [from, to] = [from, to].map(|hours| (now_s() / HOUR + hours) % 24);
        format!("      reboot: when-required\n  maintenance: [\"{from:02}:00-{to:02}:00\"]\n")
    };
    let (server, clock) = server_with(&hours(7, 10))?;
    let machines = join(&server, &["cp1", "w1"])?;
    machines[1].set_fault("RebootRequired")?;
    server.wait_for_output(&["describe", "cluster", "prod"], &["waiting for the maintenance window"])?;

    // A short jump does not move the replicated state's time, so this pause ends automatically.
    clock.set(-HOUR / 4)?;
    server.wait_for_output(&["status"], &["Muster has paused prod"])?;
    clock.set(0)?;
    server.wait_for_output(&["status"], &["No action needed yet, but a reboot is required on w1."])?;

    clock.set(8 * HOUR)?;
    server.wait_for_output(&["status"], &["Muster has paused prod (ClockMismatch)"])?;
    eventually("the state's time is within the hours", LONG_TIMEOUT, || {
        let events = server.done(&["token", "create", "--pool", "w"]).and_then(|_| server.events());
        let is_ahead = events.is_ok_and(|events| events.iter().any(|event| seconds_ahead(&event["at"]) > 7 * HOUR));
        if is_ahead { Ok(()) } else { Err("not yet".into()) }
    })?;
    server.wait_for_output(&["describe", "cluster", "prod"], &["the cluster is paused: the clocks"])?;
    clock.set(0)?;
    server.wait_for_output(&["status"], &["1 problem: Muster has paused prod (ClockMovedBackwards)"])?;
    server.done(&["cluster", "resume"])?;
    server.wait_for_output(&["describe", "cluster", "prod"], &["waiting for the maintenance window"])?;
    let nodes = server.nodes()?;
    ensure!(nodes.iter().all(|node| node["maintenance"]["began"].is_null()), "a drain has begun: {nodes:?}");
    ensure!(count_jobs(&server, "reboot")? == 0);

    apply(&server, &hours(23, 2))?;
    server.wait_for_output(&["describe", "node", "w1"], &["last reboot ended"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn sole_voter_does_not_repeat_node_reboots_after_its_data_is_rolled_back() -> Result<()> {
    let (mut server, _clock) = server_with("")?;
    let mut machines = join(&server, &["cp1", "w1", "w2"])?;
    machines[0].report_fault(&server, "Blocks=w1")?;
    server.done(&["node", "reboot", "--pool", "w", "--no-wait", "--yes"])?;
    server.wait_for_output(&["get", "nodes", "-o", "wide"], &["allows no eviction"])?;
    let copy = server.home().join("copy");
    server.stop()?;
    ensure!(Command::new("cp").arg("-a").args([&server.data_dir(), &copy]).status()?.success());
    start(&mut server)?;
    machines[0].set_fault("")?;
    server.wait_for_output(&["describe", "node", "w2"], &["last reboot ended"])?;
    server.wait_for_output(&["status"], &["No problems"])?;

    // Agents must still detect the rollback after they restart and after the log has grown past the
    // lost index.
    machines.iter_mut().try_for_each(Machine::stop)?;
    let lost_index = |server: &Server| {
        anyhow::Ok(server.json(&["status"])?["appliedIndex"].as_str().context("no index")?.parse::<u64>()?)
    };
    let (index, before) = (lost_index(&server)?, machines.iter().map(Machine::simulated_steps).collect::<Vec<_>>());
    server.stop()?;
    fs::remove_dir_all(server.data_dir())?;
    fs::rename(copy, server.data_dir())?;
    start(&mut server)?;
    while lost_index(&server)? <= index {
        server.done(&["token", "create", "--pool", "w"])?;
    }
    machines.iter_mut().try_for_each(Machine::run_with_saved_config)?;
    wait_nodes(&server, 3, |node| node["connected"] == true)?;
    server
        .wait_for_output(&["status"], &["Muster has paused prod (RolledBack)", "the fleet's data was rolled back"])?;

    let resumed = server.json(&["cluster", "resume"])?;
    ensure!(
        resumed["maintenance"]["waits"][0].is_null() && resumed["maintenance"]["safetyPauses"][0].is_null(),
        "{resumed}"
    );
    ensure!(count_jobs(&server, "reboot")? == 0);
    ensure!(machines.iter().map(Machine::simulated_steps).eq(before), "a machine has repeated a job");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn restored_fleet_adopts_a_cluster_created_after_the_backup_instead_of_reinitialising_it() -> Result<()> {
    let (mut server, _clock) = server_with("")?;
    let [backup, key, config] = ["backup", "key", "server.toml"].map(|it| server.home().join(it).display().to_string());
    server.done(&["fleet", "backup", &backup, "--key-file", &key])?;
    let first = join(&server, &["cp1"])?;
    server.stop()?;
    fs::remove_dir_all(server.data_dir())?;
    server.done(&["fleet", "restore", &backup, "--key-file", &key, "--config", &config])?;
    start(&mut server)?;

    let second = boot(&server, "cp2")?;
    server.wait_for_output(&["describe", "node", "cp2"], &["its cluster may already exist"])?;
    server.wait_for_output(&["status"], &["Muster has paused prod (MayExist)", "muster node adopt"])?;
    let waiting = wait_nodes(&server, 1, |node| node["phase"] == "PendingApproval")?;
    let refused = server.muster(&["cluster", "resume"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("may already exist"), "{refused:?}");

    let (id, fingerprint) = (waiting[0]["id"].as_str().context("no id")?, first[0].fingerprint()?);
    server.done(&["node", "approve", id, "--fingerprint", &fingerprint, "--pool", "cp", "--name", "cp1"])?;
    wait_nodes(&server, 2, |node| node["connected"] == true)?;
    server.done(&["node", "adopt", "cp1"])?;
    wait_nodes(&server, 2, |node| node["phase"] == "Ready")?;
    ensure!(!second.simulated_steps().iter().any(|step| step.contains("init")), "{:?}", second.simulated_steps());

    server.wait_for_output(&["status"], &["Muster has paused prod (Restored)"])?;
    apply(&server, "")?;
    server.wait_for_output(&["status"], &["No problems"]).map(drop)
}
