//! Checks that an attacker who controls a learner or a removed voter gains no machine, token,
//! cluster or user.

use std::fs;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use muster_tests::secrets::Inventory;
use muster_tests::{
    ClusterFile, EnrolmentEndpoint, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, eventually,
};

/// Restarts the server so that its host uses its own local user, if the fleet issues one.
fn use_own_credentials(server: &mut Server) -> Result<()> {
    server.stop()?;
    server.use_own_credentials();
    server.start()?;
    server.wait_ready()
}

/// Builds a fleet with a learner, two joined machines and a live token.
fn with_learner() -> Result<(Fleet, Vec<Machine>, String)> {
    let mut fleet = Fleet::of(1)?;
    fleet.add_learner(&ServerSettings::default())?;
    use_own_credentials(&mut fleet.servers[1])?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]);
    let lines = file.pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    let mut first = fleet.servers[0].machine("cp-1")?;
    first.paste(&lines[0].line, "")?;
    let token = fleet.json(&["token", "create", "--cluster", "prod", "--pool", "worker", "--uses", "9"])?;
    let token = token["token"].as_str().context("no token")?.to_owned();
    let mut second = fleet.servers[0].machine("worker-1")?;
    second.run(&fleet.endpoint()?, Some(&token), &[])?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    Ok((fleet, vec![first, second], token))
}

/// Dumps all writable memory of a process to a file, as root on its host could. Returns the size in
/// bytes.
fn dump_memory(process: u32, to: &Path) -> Result<u64> {
    let maps = fs::read_to_string(format!("/proc/{process}/maps"))?;
    let mut memory = fs::File::open(format!("/proc/{process}/mem")).context("read the memory of a child process")?;
    let mut dump = Vec::new();
    for line in maps.lines().filter(|line| line.contains(" rw")) {
        let (range, _) = line.split_once(' ').context("a range")?;
        let (from, until) = range.split_once('-').context("a range")?;
        let (from, until) = (u64::from_str_radix(from, 16)?, u64::from_str_radix(until, 16)?);
        let mut part = vec![0; usize::try_from(until - from)?];
        // Some ranges belong to the kernel and are unreadable.
        if memory.seek(SeekFrom::Start(from)).and_then(|_| memory.read_exact(&mut part)).is_ok() {
            dump.extend(part);
        }
    }
    fs::write(to, &dump)?;
    Ok(dump.len() as u64)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn compromising_a_learner_gives_an_attacker_no_secrets_or_admin_access() -> Result<()> {
    let (mut fleet, machines, token) = tokio::task::spawn_blocking(with_learner).await??;
    let learner = &fleet.servers[1];
    let bytes = dump_memory(learner.process_id().context("still running")?, &learner.home().join("memory"))?;
    ensure!(bytes > 1_000_000, "{bytes} bytes of memory");

    // Root on the learner's host has the learner's certificate and any local user credentials.
    let attempts: [&[&str]; 5] = [
        &["token", "create", "--cluster", "prod", "--pool", "worker"],
        &["node", "join-command", "--cluster", "prod"],
        &["node", "remove", "cp-1", "--yes"],
        &["get", "users"],
        &["fleet", "seal", "status"],
    ];
    let learner = tokio::task::block_in_place(|| -> Result<_> {
        for attempt in attempts {
            let refused = fleet.servers[1].muster(attempt)?;
            ensure!(refused.code != 0, "{attempt:?}: {refused:?}");
        }
        fleet.servers[1].stop()?;
        let alone = fleet.servers[1].storage(&["force-new-cluster", "--yes"])?;
        ensure!(alone.code != 0, "a learner forced a new fleet: {alone:?}");
        fleet.servers[0].stop()?;
        Ok(fleet.servers[1].home().to_owned())
    })?;

    let voter = &fleet.servers[0];
    let mut inventory = Inventory::of_server(&voter.data_dir(), &voter.seal_key(), 1).await?;
    inventory.add_token(&token);
    for machine in &machines {
        let key = fs::read(machine.state_dir().join("identity-1.key"))?;
        inventory.add_private_key(&format!("identity key of {}", machine.name()), &key)?;
    }
    inventory.add_private_key("user's key", &fs::read(voter.home().join("user/local.key"))?)?;
    ensure!(inventory.len() > 15, "{inventory:?}");
    assert_eq!(inventory.scan(&[&learner])?, [], "of {} secrets", inventory.len());
    Ok(())
}

fn connected_agents(server: &Server) -> Result<u64, String> {
    let status = server.json(&["status"]).map_err(|error| format!("{error:#}"))?;
    Ok(status["connectedAgents"].as_u64().unwrap_or_default())
}

#[test]
#[ignore = "e2e: slow"]
fn compromised_voter_cannot_control_machines_or_other_servers_after_it_is_removed() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&fleet.servers[0])?;
    let mut machine = fleet.servers[0].machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    let before = fleet.endpoint()?;
    use_own_credentials(&mut fleet.servers[2])?;
    let url = format!("https://{}:9445", fleet.servers[0].address());
    eventually("root on a voter's host has admin access", MEDIUM_TIMEOUT, || {
        match fleet.servers[2].muster(&["status", "--server", &url]) {
            Ok(done) if done.code == 0 => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;
    let planted = fleet.servers[2].home().join("planted").display().to_string();
    fleet.servers[2].done(&["user", "add", "planted", "--role=admin", "--to", &planted, "--server", &url])?;
    fleet.servers[2].kill()?;

    // Follow the procedure for a compromised voter.
    fleet.run_ok(&["server", "remove", "3", "--yes", "--reason", "it was broken into"])?;
    let refused = fleet.servers[2].muster(&["status", "--server", &url])?;
    ensure!(refused.code != 0 && refused.stderr.contains("it was revoked"), "{refused:?}");
    fleet.run_ok(&["fleet", "ca", "rotate"])?;
    let listed = fleet.muster(&["fleet", "ca", "finish"])?.stdout;
    ensure!(listed.lines().any(|row| row.contains("user/planted") && row.contains("server-3")), "{listed}");
    let revoked = fleet.run_ok(&["user", "revoke", "server-3", "--with-grants", "--yes"])?;
    ensure!(revoked.contains("user/planted revoked"), "{revoked}");
    eventually("all clients follow the rotation", LONG_TIMEOUT, || {
        match fleet.muster(&["fleet", "ca", "finish", "--yes"]) {
            Ok(done) if done.code == 0 => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;
    let now = fleet.endpoint()?;
    ensure!(now.pin != before.pin);

    // The removed voter's disk predates the removal, and its seal key still unseals the old
    // secrets.
    ensure!(fleet.servers[2].storage(&["force-new-cluster", "--yes"])?.code == 0);
    fleet.servers[2].start()?;
    fleet.servers[2].wait_ready()?;
    let refused = fleet.servers[2].muster(&["status", "--server", &url])?;
    ensure!(refused.code != 0, "its host's user still has access: {refused:?}");
    let server = format!("{}:9443", fleet.servers[2].address());
    let mut another = fleet.machine("new")?;
    another.run(&EnrolmentEndpoint { server, pin: now.pin }, None, &[])?;
    another.wait_log(MEDIUM_TIMEOUT, &["the pin does not match"])?;

    // Kill the legitimate servers, so that the machine tries every server address it knows.
    let log_offset = machine.log().len();
    for number in [0, 1] {
        fleet.servers[number].kill()?;
    }
    let others = [0, 1].map(|number| fleet.servers[number].address().to_string());
    eventually("it has tried every server twice", LONG_TIMEOUT, || {
        let was_contacted = |other: &String| machine.log()[log_offset..].matches(other.as_str()).count() >= 2;
        if others.iter().all(was_contacted) { Ok(()) } else { Err(machine.log()[log_offset..].to_owned()) }
    })?;
    assert_eq!(connected_agents(&fleet.servers[2]).map_err(anyhow::Error::msg)?, 0, "{}", machine.log());
    for number in [0, 1] {
        fleet.servers[number].start()?;
    }
    eventually("the machine is back", LONG_TIMEOUT, || match connected_agents(&fleet.servers[0])? {
        1 => Ok(()),
        other => Err(format!("{other} are attached")),
    })
}
