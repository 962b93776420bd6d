//! Tests routine machine events with the real binaries: days of downtime, a reboot while locked,
//! changed server ports, a cloned disk and a closed terminal. The machine must recover on its own
//! or print what the user has to do.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use muster_tests::{Clock, ClusterFile, DAY, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;

/// The steps that a simulated worker runs between enrolment and Ready.
const JOINED: [&str; 2] = ["1 join", "1 ready"];

/// Starts a server and the only control plane of a cluster that also has a token pool for workers.
fn with_control_plane(settings: &ServerSettings) -> Result<(Server, Machine)> {
    let mut server = Server::prepared_with(settings)?;
    server.start()?;
    server.wait_ready()?;
    let lines = ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &["cp-1"])
        .pool("worker", "worker", "token", &[])
        .apply(&server)?;
    let mut machine = server.machine("cp-1")?;
    if let Some(clock) = &settings.clock {
        machine.set_clock(clock);
    }
    machine.paste(&lines[0].line, "")?;
    Ok((server, machine))
}

/// Creates a token and pads it with whitespace and CRLF, as a shell or editor might.
fn token(server: &Server, uses: &str) -> Result<String> {
    let printed = server.done(&["token", "create", "--pool", "worker", "--uses", uses, "-q"])?;
    assert!(printed.starts_with("mst-") && printed.split_whitespace().count() == 1, "more than a token: {printed}");
    Ok(format!(" {}\r\n\r\n", printed.trim()))
}

/// Waits until the machine's node is connected and in `phase`, and returns the node.
fn wait_node(server: &Server, machine: &Machine, phase: &str) -> Result<Value> {
    let is = |node: &Value| {
        node["facts"]["hostname"] == machine.name() && node["phase"] == phase && node["connected"] == true
    };
    eventually(&format!("{} is {phase} and attached", machine.name()), MEDIUM_TIMEOUT, || match server.nodes() {
        Ok(nodes) => nodes.iter().find(|node| is(node)).cloned().ok_or_else(|| format!("{nodes:?}\n{}", machine.log())),
        Err(error) => Err(format!("{error:#}")),
    })
}

fn has_event(server: &Server, reason: &str) -> Result<()> {
    eventually(&format!("event {reason}"), MEDIUM_TIMEOUT, || match server.events() {
        Ok(events) if events.iter().any(|event| event["reason"] == reason) => Ok(()),
        other => Err(format!("{other:?}")),
    })
}

#[test]
#[ignore = "e2e: slow"]
fn machine_that_was_offline_for_days_reconnects_without_rejoining_the_cluster() -> Result<()> {
    let clock = Clock::new()?;
    let (server, mut machine) =
        with_control_plane(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    wait_node(&server, &machine, "Ready")?;
    let joined = machine.simulated_steps();
    machine.kill()?;

    clock.set(2 * DAY)?;
    // The server's certificate has also expired, and the server takes a few seconds to accept a
    // clock jump.
    let endpoint = eventually("the server's new certificate", MEDIUM_TIMEOUT, || {
        server.endpoint().map_err(|error| format!("{error:#}"))
    })?;
    machine.run(&endpoint, None, &[])?;
    has_event(&server, "IdentityVerified")?;
    wait_node(&server, &machine, "Ready")?;
    // A running agent renews its certificate in time, even if its clock is ahead of the fleet's.
    clock.set(2 * DAY + 18 * 3600)?;
    machine.wait_log(MEDIUM_TIMEOUT, &["certificate renewed", "generation=2"])?;
    wait_node(&server, &machine, "Ready")?;
    assert_eq!(machine.simulated_steps(), joined, "it joined again");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn removed_machine_resets_and_rejoins_under_new_name() -> Result<()> {
    let (server, control_plane) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &control_plane, "Ready")?;
    let mut worker = server.machine("w1")?;
    worker.run(&server.endpoint()?, Some(&token(&server, "5")?), &[])?;
    let node = wait_node(&server, &worker, "Ready")?;
    assert_eq!(worker.simulated_steps(), JOINED);

    server.done(&["node", "remove", node["id"].as_str().context("no id")?, "--forget", "--yes"])?;
    worker.wait_log(MEDIUM_TIMEOUT, &["waiting for approval"])?;
    let again = eventually("the machine in the queue", MEDIUM_TIMEOUT, || match server.nodes() {
        Ok(nodes) => {
            nodes.iter().find(|node| node["phase"] == "PendingApproval").cloned().ok_or_else(|| format!("{nodes:?}"))
        }
        Err(error) => Err(format!("{error:#}")),
    })?;
    let id = again["id"].as_str().context("no id")?;
    server.done(&[
        "node",
        "approve",
        id,
        "--fingerprint",
        &worker.fingerprint()?,
        "--pool",
        "worker",
        "--name",
        "rack7-3",
    ])?;
    assert_eq!(wait_node(&server, &worker, "Ready")?["name"], "rack7-3");
    assert_eq!(worker.simulated_steps(), [&JOINED[..], &["reset"], &JOINED[..]].concat(), "Ready without a join");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn agent_of_a_quarantined_machine_keeps_retrying_until_the_quarantine_is_lifted() -> Result<()> {
    let (server, mut machine) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &machine, "Ready")?;
    server.done(&["node", "lock", "cp-1", "--reason", "new memory"])?;
    machine.kill()?;
    machine.run(&server.endpoint()?, None, &[])?;
    // The agent must keep running after it has tried to enrol again.
    machine.wait_log(MEDIUM_TIMEOUT, &["refuses this machine", "Locked", "new memory"])?;
    assert_eq!(machine.try_wait()?, None, "{}", machine.log());

    // Start a second agent on the same machine by mistake.
    let mut second = server.machine("cp-1")?;
    second.run(&server.endpoint()?, None, &[])?;
    assert_eq!(second.wait_for_exit(MEDIUM_TIMEOUT)?, 1);
    second.wait_log(MEDIUM_TIMEOUT, &["another agent is already running", "systemctl stop muster-agent"])?;

    server.done(&["node", "unlock", "cp-1"])?;
    wait_node(&server, &machine, "Ready")?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn agent_reconnects_after_the_server_changes_its_port_for_nodes() -> Result<()> {
    let (mut server, machine) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &machine, "Ready")?;
    server.stop()?;
    let settings = fs::read_to_string(server.settings_file())?;
    fs::write(server.settings_file(), format!("{settings}[server.ports]\nnodes = 9544\n"))?;
    server.start()?;
    server.wait_ready()?;
    machine.wait_log(MEDIUM_TIMEOUT, &["attached", ":9544"])?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn machine_with_cloned_disk_becomes_separate_node() -> Result<()> {
    let (server, original) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &original, "Ready")?;
    let mut copy = server.machine("copy")?;
    copy_files(&original.state_dir(), &copy.state_dir())?;
    copy.run(&server.endpoint()?, Some(&token(&server, "1")?), &[])?;
    let node = wait_node(&server, &copy, "Ready")?;
    assert_eq!(node["pool"], "worker", "{node}");
    has_event(&server, "DiskMoved")?;
    wait_node(&server, &original, "Ready")?;
    assert!(!original.log().contains("taken over"), "{}", original.log());
    Ok(())
}

fn copy_files(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for file in fs::read_dir(from)? {
        let file = file?;
        fs::copy(file.path(), to.join(file.file_name()))?;
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn agent_keeps_running_after_the_terminal_that_started_it_is_closed() -> Result<()> {
    let (server, control_plane) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &control_plane, "Ready")?;
    let mut machine = server.machine("w1")?;
    let created = server.json(&["token", "create", "--pool", "worker"])?;
    machine.paste_in_terminal(created["command"].as_str().context("no join command was printed")?)?;
    machine.wait_log(MEDIUM_TIMEOUT, &["step started"])?;
    machine.close_terminal()?;
    // The agent continues although its terminal is gone.
    wait_node(&server, &machine, "Ready")?;

    // Simulate a reboot: the service starts the agent without join settings.
    machine.kill()?;
    machine.run_with_saved_config()?;
    machine.wait_log(MEDIUM_TIMEOUT, &["attached"])?;
    assert_eq!(machine.simulated_steps(), JOINED);
    Ok(())
}
