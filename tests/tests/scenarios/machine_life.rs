//! What happens to machines in ordinary life, with the real programs: days off, a lock over a
//! reboot, a server whose ports change, a copied disk, a closed terminal. A machine comes back by
//! itself, or says what an operator has to do.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use muster_tests::{Clock, ClusterFile, DAY, Machine, SOON, Server, ServerSettings, eventually};
use serde_json::Value;

/// What a rehearsed worker does from its enrolment until it is Ready.
const JOINED: [&str; 2] = ["1 join", "1 ready"];

/// A server with a cluster of one control plane, which has joined, and a pool that admits workers
/// by token.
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

/// A token as a file has it that a shell, an editor and another system have had in hands.
fn token(server: &Server, uses: &str) -> Result<String> {
    let printed = server.done(&["token", "create", "--pool", "worker", "--uses", uses, "-q"])?;
    assert!(printed.starts_with("mst-") && printed.split_whitespace().count() == 1, "more than a token: {printed}");
    Ok(format!(" {}\r\n\r\n", printed.trim()))
}

/// Waits until the machine's node is attached and in that phase; gives it.
fn wait_node(server: &Server, machine: &Machine, phase: &str) -> Result<Value> {
    let is = |node: &Value| {
        node["facts"]["hostname"] == machine.name() && node["phase"] == phase && node["connected"] == true
    };
    eventually(&format!("{} is {phase} and attached", machine.name()), SOON, || match server.nodes() {
        Ok(nodes) => nodes.iter().find(|node| is(node)).cloned().ok_or_else(|| format!("{nodes:?}\n{}", machine.log())),
        Err(error) => Err(format!("{error:#}")),
    })
}

fn has_event(server: &Server, reason: &str) -> Result<()> {
    eventually(&format!("event {reason}"), SOON, || match server.events() {
        Ok(events) if events.iter().any(|event| event["reason"] == reason) => Ok(()),
        other => Err(format!("{other:?}")),
    })
}

#[test]
#[ignore = "e2e: slow"]
fn a_machine_that_was_off_for_days_proves_its_key_and_goes_on_where_it_was() -> Result<()> {
    let clock = Clock::new()?;
    let (server, mut machine) =
        with_control_plane(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    wait_node(&server, &machine, "Ready")?;
    let joined = machine.rehearsed();
    machine.kill()?;

    clock.set(2 * DAY)?;
    // The server's own certificate has run out as well, and a leap of its clock counts after some
    // seconds.
    let endpoint =
        eventually("the server's new certificate", SOON, || server.endpoint().map_err(|error| format!("{error:#}")))?;
    machine.run(&endpoint, None, &[])?;
    has_event(&server, "IdentityProved")?;
    wait_node(&server, &machine, "Ready")?;
    // While it runs its certificate is renewed in time, also if its clock is ahead of the fleet's.
    clock.set(2 * DAY + 18 * 3600)?;
    machine.wait_log(SOON, &["certificate renewed", "generation=2"])?;
    wait_node(&server, &machine, "Ready")?;
    assert_eq!(machine.rehearsed(), joined, "it joined again");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn a_removed_machine_that_is_let_in_again_joins_again() -> Result<()> {
    let (server, control_plane) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &control_plane, "Ready")?;
    let mut worker = server.machine("w1")?;
    worker.run(&server.endpoint()?, Some(&token(&server, "5")?), &[])?;
    let node = wait_node(&server, &worker, "Ready")?;
    assert_eq!(worker.rehearsed(), JOINED);

    server.done(&["node", "remove", node["id"].as_str().context("no id")?, "--yes"])?;
    worker.wait_log(SOON, &["waiting for approval"])?;
    let again = eventually("the machine in the queue", SOON, || match server.nodes() {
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
    assert_eq!(worker.rehearsed(), [&JOINED[..], &["reset"], &JOINED[..]].concat(), "Ready without a join");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn a_machine_that_is_rebooted_while_it_is_locked_waits_and_goes_on_when_it_is_unlocked() -> Result<()> {
    let (server, mut machine) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &machine, "Ready")?;
    server.done(&["node", "lock", "cp-1", "--reason", "new memory"])?;
    machine.kill()?;
    machine.run(&server.endpoint()?, None, &[])?;
    // Also after it has asked who it is.
    machine.wait_log(SOON, &["refuses this machine", "Locked", "new memory"])?;
    assert_eq!(machine.ended()?, None, "{}", machine.log());

    // Somebody thinks that it has no agent, and starts one.
    let mut second = server.machine("cp-1")?;
    second.run(&server.endpoint()?, None, &[])?;
    assert_eq!(second.wait_end(SOON)?, 1);
    second.wait_log(SOON, &["has its agent already", "systemctl stop muster-agent"])?;

    server.done(&["node", "unlock", "cp-1"])?;
    wait_node(&server, &machine, "Ready")?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn a_machine_finds_node_listeners_that_moved_to_another_port() -> Result<()> {
    let (mut server, machine) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &machine, "Ready")?;
    server.stop()?;
    let settings = fs::read_to_string(server.settings_file())?;
    fs::write(server.settings_file(), format!("{settings}[server.ports]\nnodes = 9544\n"))?;
    server.start()?;
    server.wait_ready()?;
    machine.wait_log(SOON, &["attached", ":9544"])?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn a_machine_with_the_disk_of_another_one_becomes_a_node_of_its_own() -> Result<()> {
    let (server, original) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &original, "Ready")?;
    let mut copy = server.machine("copy")?;
    copy_files(&original.state_dir(), &copy.state_dir())?;
    copy.run(&server.endpoint()?, Some(&token(&server, "1")?), &[])?;
    let node = wait_node(&server, &copy, "Ready")?;
    assert_eq!(node["pool"], "worker", "{node}");
    has_event(&server, "DiskOfAnother")?;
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
fn an_agent_outlives_the_terminal_in_which_its_line_was_pasted_and_remembers_the_line() -> Result<()> {
    let (server, control_plane) = with_control_plane(&ServerSettings::default())?;
    wait_node(&server, &control_plane, "Ready")?;
    let mut machine = server.machine("w1")?;
    let made = server.json(&["token", "create", "--pool", "worker"])?;
    machine.paste_in_terminal(made["command"].as_str().context("no line was printed")?)?;
    machine.wait_log(SOON, &["step begins"])?;
    machine.close_terminal()?;
    // It goes on, and says so to nobody.
    wait_node(&server, &machine, "Ready")?;

    // The machine reboots, and its service starts an agent that is told nothing.
    machine.kill()?;
    machine.run_as_told_before()?;
    machine.wait_log(SOON, &["attached"])?;
    assert_eq!(machine.rehearsed(), JOINED);
    Ok(())
}
