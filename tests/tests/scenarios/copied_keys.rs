//! Tests what a copy of an agent's state directory gets from a rotation of compromised CAs, and the recovery.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_agent::session::status::Status;
use muster_tests::{ClusterFile, LONG_TIMEOUT, Machine, Server, eventually};
use serde_json::Value;

const ROTATE: [&str; 5] = ["cluster", "rotate-ca", "prod", "--compromised", "--yes"];

/// Returns a server with the cluster `prod`, and its Ready control planes.
fn prod(names: &[&str]) -> Result<(Server, Vec<Machine>)> {
    let (server, mut machines) = (Server::bootstrap()?, Vec::new());
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", names).apply(&server)?;
    for (name, enrolment) in names.iter().zip(&lines) {
        let mut machine = server.machine(name)?;
        machine.paste(&enrolment.line, "")?;
        machines.push(machine);
    }
    server.done(&["wait", "cluster/prod", "--for", &format!("control-planes={}", names.len())])?;
    Ok((server, machines))
}

/// Returns a machine that has the files of `original`, and claims its hardware. Its agent does not run yet.
fn copy_of(server: &Server, original: &Machine, name: &str) -> Result<Machine> {
    let copy = server.machine(name)?.with_hardware_of(original);
    fs::create_dir(copy.state_dir())?;
    for entry in fs::read_dir(original.state_dir())? {
        let entry = entry?;
        // The agent may rename a temporary file meanwhile.
        drop(fs::copy(entry.path(), copy.state_dir().join(entry.file_name())));
    }
    Ok(copy)
}

/// Returns the revision of the cluster's private keys that the machine has received, or 0.
fn key_revision(machine: &Machine) -> u64 {
    let stored = fs::read(machine.state_dir().join("simulator.versions")).unwrap_or_default();
    let versions: Value = serde_json::from_slice(&stored).unwrap_or_default();
    versions["pki"]["control_plane"].as_u64().unwrap_or_default()
}

fn cp1(server: &Server) -> Result<Value> {
    server.nodes()?.into_iter().find(|node| node["name"] == "cp1").context("cp1 does not exist")
}

/// Waits until the machine's console shows that it waits for approval, and returns the fingerprint there.
fn waiting_fingerprint(machine: &Machine) -> Result<String> {
    eventually("the machine waits for approval", LONG_TIMEOUT, || {
        let status = Status::read(&machine.state_dir()).ok_or("no status")?;
        if status.phase == "PendingApproval" { Ok(status.key) } else { Err(status.message) }
    })
}

/// Runs the command with `word` that `muster status` prints, until it succeeds.
fn follow_advice(server: &Server, word: &str, fingerprint: &str) -> Result<()> {
    let status: Value = serde_json::from_str(&server.muster(&["status", "-o", "json"])?.stdout)?;
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let steps = items(&status["verdict"]["problems"]).into_iter().flat_map(|problem| items(&problem["fix"]));
    let mut commands = steps.flat_map(|step| items(&step["commands"])).filter_map(|it| it.as_str().map(str::to_owned));
    let command = commands.find(|it| it.contains(word)).with_context(|| format!("no {word} in {status}"))?;
    let command = command.replace("FINGERPRINT", fingerprint) + " --yes";
    let arguments: Vec<&str> = command.split(' ').skip(1).collect();
    eventually(&command, LONG_TIMEOUT, || server.done(&arguments).map(drop).map_err(|error| format!("{error:#}")))
}

#[test]
fn copy_from_before_a_compromised_rotation_gets_no_new_key_and_locks_the_node() -> Result<()> {
    let (server, machines) = prod(&["cp1"])?;
    let mut copy = copy_of(&server, &machines[0], "copy")?;
    server.done(&ROTATE)?;
    ensure!(key_revision(&machines[0]) > 0);
    let sealing_key = |machine: &Machine| fs::read(machine.state_dir().join("sealing.key"));
    ensure!(sealing_key(&machines[0])? != sealing_key(&copy)?);

    copy.run_with_saved_config()?;
    waiting_fingerprint(&copy)?;
    ensure!(key_revision(&copy) == 0 && cp1(&server)?["phase"] == "Locked");
    ensure!(server.wait_for_output(&["status"], &["cp1 is locked"])?.code != 0);
    Ok(())
}

fn recover_from_a_copy_that_renews_first(names: &[&str]) -> Result<()> {
    let (server, mut machines) = prod(names)?;
    let real = &mut machines[0];
    real.kill()?;
    let mut copy = copy_of(&server, real, "copy")?;
    copy.run_with_saved_config()?;
    copy.wait_log(LONG_TIMEOUT, &["attached"])?;
    server.done(&ROTATE)?;
    let exposed_revision = key_revision(&copy);
    ensure!(exposed_revision > 0);
    let mut later_copy = copy_of(&server, &copy, "later-copy")?;

    real.run_with_saved_config()?;
    server.wait_for_output(&["status"], &["cp1 is locked", "the new keys of prod are exposed"])?;
    let refused = server.muster(&["node", "unlock", "cp1"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("--fingerprint"), "{refused:?}");
    let (fingerprint, of_copy) = (waiting_fingerprint(real)?, waiting_fingerprint(&copy)?);
    ensure!(fingerprint != of_copy);

    let exposed = server.json(&["get", "clusters", "prod"])?.to_string();
    follow_advice(&server, "--fingerprint", &fingerprint)?;
    follow_advice(&server, "--compromised", "")?;
    let current = server.json(&["get", "clusters", "prod"])?.to_string();
    let mut pins = current.split('"').filter(|word| word.starts_with("sha256:")).peekable();
    ensure!(pins.peek().is_some() && pins.all(|pin| !exposed.contains(pin)), "{current}");
    ensure!(!current.contains("KeysExposed") && key_revision(real) > exposed_revision, "{current}");

    // The keys with which the copy was the node are now those of any unknown machine.
    later_copy.run_with_saved_config()?;
    waiting_fingerprint(&later_copy)?;
    ensure!([&copy, &later_copy].map(key_revision) == [exposed_revision; 2]);
    let (node, console) = (cp1(&server)?, Status::read(&real.state_dir()).context("no status")?);
    ensure!(node["phase"] == "Ready" && node["keyFingerprint"] == console.key, "{node}");
    copy.kill()?;
    later_copy.kill()?;
    server.done(&["node", "remove", "--waiting", "--yes"])?;
    server.wait_for_output(&["status"], &["No problems"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn only_control_plane_is_recovered_after_its_copy_has_renewed_first() -> Result<()> {
    recover_from_a_copy_that_renews_first(&["cp1"])
}

#[test]
#[ignore = "e2e: slow"]
fn one_of_three_control_planes_is_recovered_after_its_copy_has_renewed_first() -> Result<()> {
    recover_from_a_copy_that_renews_first(&["cp1", "cp2", "cp3"])
}

#[test]
#[ignore = "e2e: slow"]
fn agent_that_crashes_during_its_forced_renewals_is_not_locked() -> Result<()> {
    let (server, mut machines) = prod(&["cp1"])?;
    let machine = &mut machines[0];
    for delay_ms in [0, 5, 10, 20, 40] {
        let revision = key_revision(machine);
        machine.freeze()?;
        server.done(&[&ROTATE[..], &["--no-wait"]].concat())?;
        machine.kill()?;
        let before = machine.log().matches("attached").count();
        machine.run_with_saved_config()?;
        // The renewal starts with the first instruction. The delays spread the crashes over its steps.
        let started = std::time::Instant::now();
        while machine.log().matches("attached").count() == before {
            ensure!(started.elapsed() < LONG_TIMEOUT, "{}", machine.log());
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        std::thread::sleep(std::time::Duration::from_millis(delay_ms));
        machine.kill()?;
        machine.run_with_saved_config()?;
        eventually("the agent gets the keys", LONG_TIMEOUT, || {
            (key_revision(machine) > revision).then_some(()).ok_or_else(|| machine.log())
        })?;
    }
    server.wait_for_output(&["status"], &["No problems: 1 machine Ready, 1 server."]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn duplicate_agent_is_a_problem_until_the_node_is_unlocked_and_has_new_keys() -> Result<()> {
    let (server, machines) = prod(&["cp1"])?;
    let mut copy = copy_of(&server, &machines[0], "copy")?;
    copy.run_with_saved_config()?;
    copy.wait_log(LONG_TIMEOUT, &["attached"])?;
    copy.kill()?;
    ensure!(server.wait_for_output(&["status"], &["cp1 gets no secrets", "a second agent"])?.code != 0);
    let refused = server.muster(&ROTATE)?;
    ensure!(refused.code != 0 && (refused.stdout.clone() + &refused.stderr).contains("a second agent"), "{refused:?}");

    let before = cp1(&server)?["keyFingerprint"].clone();
    follow_advice(&server, "unlock", "")?;
    eventually("cp1 has new keys", LONG_TIMEOUT, || {
        let node = cp1(&server).map_err(|error| format!("{error:#}"))?;
        if node["keyFingerprint"] == before { Err(node.to_string()) } else { Ok(()) }
    })?;
    server.wait_for_output(&["status"], &["No problems"]).map(drop)
}
