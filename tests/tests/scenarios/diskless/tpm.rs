//! Tests simulated workers that each have a TPM emulated by swtpm.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{
    Clock, ClusterFile, EnrolmentEndpoint, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, Swtpm,
    eventually,
};
use serde_json::Value;

use super::WORKERS;

/// `TPM_CC_CreatePrimary`, `TPM_CC_Sign` and `TPM_CC_FlushContext`.
const CREATE_PRIMARY: u32 = 0x131;
const ALL_COMMANDS: [u32; 3] = [CREATE_PRIMARY, 0x15d, 0x165];
/// `TPM_RH_OWNER` and `TPM_RH_LOCKOUT`.
const OWNER: u32 = 0x4000_0001;
const LOCKOUT: u32 = 0x4000_000a;

struct Worker {
    machine: Machine,
    tpm: Swtpm,
}

impl Worker {
    /// Creates a worker with a running TPM. Does not start the agent.
    fn new(server: &Server, name: &str) -> Result<Self> {
        let mut tpm = Swtpm::new()?;
        tpm.power_on()?;
        Ok(Self { machine: server.machine(name)?, tpm })
    }

    fn run(&mut self, endpoint: &EnrolmentEndpoint, token: Option<&str>) -> Result<()> {
        self.machine.run(endpoint, token, &["--tpm", &self.tpm.socket()])
    }

    fn lose_power(&mut self) -> Result<()> {
        self.machine.lose_state()?;
        self.tpm.power_on()
    }

    /// Waits until the node that enrolled with this machine's first identity key satisfies the
    /// predicate `is`.
    fn record(&self, server: &Server, is: impl Fn(&Value) -> bool) -> Result<Value> {
        let key = self.machine.wait_for_fingerprint()?;
        eventually(self.machine.name(), LONG_TIMEOUT, || {
            let nodes = server.nodes().map_err(|error| error.to_string())?;
            let node = nodes.into_iter().find(|node| node["keyFingerprint"] == key.as_str() && is(node));
            node.ok_or_else(|| self.machine.log())
        })
    }
}

fn has_device_key(node: &Value) -> bool {
    node["deviceKey"].as_str().is_some_and(|key| key.ends_with("in its TPM"))
}

fn is_attached(node: &Value) -> bool {
    node["connected"] == true
}

fn node_assignments(server: &Server) -> Result<Vec<[Value; 4]>> {
    let placed = server.nodes()?.into_iter().filter(|node| node["phase"] != "PendingApproval");
    Ok(placed.map(|node| ["id", "name", "pool", "deviceKey"].map(|field| node[field].clone())).collect())
}

#[test]
#[ignore = "e2e: needs swtpm"]
fn workers_with_tpm_rejoin_automatically_after_power_cut() -> Result<()> {
    let fleet = Fleet::of(3)?;
    let (server, voter) = (&fleet.servers[0], fleet.endpoint()?);
    // Every other worker enrols through a follower.
    let follower = EnrolmentEndpoint { server: format!("{}:9443", fleet.servers[1].address()), pin: voter.pin.clone() };
    let endpoints = [&voter, &follower];
    let file =
        ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "token", &[]);
    let mut control_plane = server.machine("cp1")?;
    control_plane.paste(&file.apply(server)?[0].line, "")?;
    let token = server.done(&["-q", "token", "create", "--pool", "w", "--uses", "20"])?;
    let mut rack: Vec<Worker> = (0..WORKERS).map(|at| Worker::new(server, &format!("w{at}"))).collect::<Result<_>>()?;
    rack.iter_mut().enumerate().try_for_each(|(at, worker)| worker.run(endpoints[at % 2], Some(token.trim())))?;
    let all_ready = ["wait", "cluster/prod", "--for", "control-planes=1,workers=20", "--timeout", "3m"];
    server.done(&all_ready)?;
    let before = node_assignments(server)?;

    // The simulated API server outlives its agent, as a real one does.
    control_plane.report_fault(server, "ApiServerDown")?;
    control_plane.kill()?;
    rack.iter_mut().try_for_each(Worker::lose_power)?;
    let mut stranger = Worker::new(server, "stranger")?;
    stranger.machine = stranger.machine.with_hardware_of(&rack[0].machine);
    stranger.run(&voter, None)?;
    rack.iter_mut().enumerate().try_for_each(|(at, worker)| worker.run(endpoints[at % 2], None))?;
    for worker in &rack {
        worker.machine.wait_log(LONG_TIMEOUT, &["phase=WaitingForToken", "attempt=1"])?;
    }
    let status = server.done(&["status"])?;
    ensure!(status.matches("20 machines are rejoining automatically").count() == 1, "{status}");
    ensure!(rack.iter().all(|worker| worker.machine.simulated_steps().is_empty()), "they wait for their control plane");

    control_plane.set_fault("")?;
    control_plane.run_with_saved_config()?;
    server.done(&all_ready)?;
    ensure!(node_assignments(server)? == before, "{before:?} {:?}", node_assignments(server)?);
    stranger.record(server, |node| node["phase"] == "PendingApproval")?;
    for worker in &rack {
        // The worker whose hardware identifiers were copied may be probed, which adds one
        // signature.
        let commands = worker.tpm.commands();
        let kinds: Vec<u32> = commands.chunk_by(PartialEq::eq).map(|same| same[0]).collect();
        ensure!(commands.len() <= 4 && kinds == ALL_COMMANDS, "{commands:x?} {}", worker.machine.log());
    }
    Ok(())
}

fn with_pool(server: &Server) -> Result<(EnrolmentEndpoint, String)> {
    ClusterFile::new("prod").pool("w", "worker", "token", &[]).apply(server)?;
    let token = server.done(&["-q", "token", "create", "--pool", "w", "--uses", "9"])?;
    Ok((server.endpoint()?, token.trim().to_owned()))
}

#[test]
#[ignore = "e2e: needs swtpm"]
fn agent_tolerates_hung_missing_locked_or_cleared_tpm() -> Result<()> {
    let server = Server::bootstrap()?;
    let (endpoint, token) = with_pool(&server)?;
    let new = |name| Worker::new(&server, name);
    let [mut hangs, mut locked, mut cleared, mut owned] =
        [new("hangs")?, new("locked")?, new("cleared")?, new("owned")?];
    hangs.tpm.hang(true)?;
    hangs.run(&endpoint, None)?;
    // `DictionaryAttackParameters` with 0 allowed tries, then `HierarchyChangeAuth`.
    locked.tpm.admin(0x13a, LOCKOUT, &[0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 9, 0])?;
    owned.tpm.admin(0x129, OWNER, b"\0\x01x")?;
    let mut missing = Worker { machine: server.machine("missing")?, tpm: Swtpm::new()? };
    for (worker, has_key) in [(&mut locked, true), (&mut cleared, true), (&mut owned, false), (&mut missing, false)] {
        worker.run(&endpoint, Some(&token))?;
        let node = worker.record(&server, is_attached)?;
        ensure!(has_device_key(&node) == has_key, "{node} {}", worker.machine.log());
    }
    owned.machine.wait_log(MEDIUM_TIMEOUT, &["owner password", "tpm2_changeauth"])?;

    cleared.lose_power()?;
    // `TPM_CC_Clear`.
    cleared.tpm.admin(0x126, LOCKOUT, &[])?;
    cleared.run(&endpoint, None)?;
    let lacks_key = |node: &Value| {
        node["message"].as_str().is_some_and(|text| text.contains("has not proved that it holds the device key"))
    };
    cleared.record(&server, |node| lacks_key(node) && has_device_key(node))?;

    hangs.record(&server, |node| node["phase"] == "PendingApproval" && !has_device_key(node))?;
    hangs.tpm.hang(false)?;
    hangs.record(&server, has_device_key).map(drop)
}

#[test]
#[ignore = "e2e: needs swtpm"]
fn node_enrolled_with_a_tpm_cannot_renew_its_certificate_without_that_tpm() -> Result<()> {
    let clock = Clock::new()?;
    let mut server =
        Server::prepared_with(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    server.start()?;
    server.wait_ready()?;
    let (endpoint, token) = with_pool(&server)?;
    let mut worker = Worker::new(&server, "w1")?;
    worker.machine.set_clock(&clock);
    server.pause()?;
    worker.run(&endpoint, Some(&token))?;
    let has_made_key = || Some(worker.tpm.commands()).filter(|seen| *seen == [CREATE_PRIMARY]);
    eventually("the key", MEDIUM_TIMEOUT, || has_made_key().ok_or_else(|| format!("{:x?}", worker.tpm.commands())))?;
    server.resume()?;
    worker.record(&server, |node| is_attached(node) && has_device_key(node))?;

    // Renew with the node's key files but without its TPM, as a thief would. Then renew with the
    // TPM.
    worker.machine.kill()?;
    clock.set(18 * 3600)?;
    server.kill_and_restart()?;
    worker.machine.run(&endpoint, None, &[])?;
    worker.machine.wait_log(MEDIUM_TIMEOUT, &["could not be renewed", "device key"])?;
    worker.run(&endpoint, None)?;
    worker.machine.wait_log(MEDIUM_TIMEOUT, &["certificate renewed", "generation=2"]).context("with its TPM").map(drop)
}
