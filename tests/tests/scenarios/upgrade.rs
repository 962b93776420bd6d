//! Tests a rolling upgrade of 3 servers while users and machines are active: mixed versions, a
//! rollback of one server, and finally a state version that only the new binary supports.
//!
//! The new version is this tree with `tests/next-version.patch`, which `tests/prepare.sh next-version` builds.
//! The CLI and the agents stay old. `tests/upgrade.sh` starts from an earlier revision instead of this tree.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use muster_tests::{
    ClusterFile, Enrolment, FailOverTest, Fleet, LONG_TIMEOUT, LoadProfile, MEDIUM_TIMEOUT, Machine, Program,
    ServerSettings, eventually,
};

/// Every write creates a new token, because the new version renews tokens only after the upgrade.
const LOAD_PROFILE: LoadProfile = LoadProfile { users: 4, each: Duration::from_millis(20), per_token: 1 };

/// Returns the directory with the binaries of an earlier revision, from `MUSTER_EARLIER`.
fn old_binaries_dir() -> Option<PathBuf> {
    std::env::var_os("MUSTER_EARLIER").map(PathBuf::from)
}

struct Upgrade {
    test: FailOverTest,
    earlier: Program,
    later: Program,
    /// Enrolments of the machines that have not been started yet.
    enrolments: Vec<Enrolment>,
    machines: Vec<Machine>,
    /// The machines of the cluster `busy`, which is upgrading Kubernetes.
    busy: Vec<Machine>,
}

impl Upgrade {
    /// Starts a fleet of the old version under client load, with a running rollout.
    fn begin() -> Result<Self> {
        let file = old_binaries_dir().map(|directory| directory.join("muster"));
        let next = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/next-version/muster");
        ensure!(next.exists(), "run `tests/prepare.sh next-version` first");
        let (earlier, later) = (Program { file }, Program { file: Some(next) });
        let fleet = Fleet::with(3, &ServerSettings { program: earlier.clone(), ..ServerSettings::default() })?;
        let cluster = ClusterFile::new("rack").pool("cp", "control-plane", "bound", &["cp-1", "cp-2"]).pool(
            "node",
            "worker",
            "bound",
            &["node-1", "node-2", "node-3", "node-4"],
        );
        let mut enrolments = cluster.apply(&fleet.servers[0])?;
        enrolments.reverse();
        let busy = start_rollout(&fleet)?;
        Ok(Self {
            test: FailOverTest::begin(fleet, LOAD_PROFILE)?,
            earlier,
            later,
            enrolments,
            machines: Vec::new(),
            busy,
        })
    }

    /// Starts the next machine. Every other machine runs the old agent, if available.
    fn boot(&mut self) -> Result<()> {
        let enrolment = self.enrolments.pop().context("no machine is left")?;
        let mut machine = self.test.fleet.machine(&enrolment.node)?;
        if let Some(directory) = old_binaries_dir().filter(|_| self.machines.len().is_multiple_of(2)) {
            machine.install(&directory.join("muster-agent"));
        }
        machine.paste(&enrolment.line, "")?;
        machine.wait_log(MEDIUM_TIMEOUT, &["step started"])?;
        self.machines.push(machine);
        Ok(())
    }

    /// Restarts a server with another binary while a machine is joining and the rollout updates a worker.
    fn replace_binary(&mut self, number: usize, program: &Program) -> Result<()> {
        self.boot()?;
        block_drains_from(&self.busy, self.machines.len())?;
        let server = &mut self.test.fleet.servers[number];
        server.stop()?;
        server.install(program);
        server.start()?;
        server.wait_ready().with_context(|| format!("{program:?}"))?;
        self.test.fleet.settle()?;
        self.test.wait_for_progress()?;
        let (fleet, updated) = (&self.test.fleet, &self.busy[self.machines.len()]);
        updated.wait_log(LONG_TIMEOUT, &["step started", "UpdateKubelet"])?;
        ensure!(fleet.json(&["describe", "operation", "op-1"])?["done"] != true, "the rollout has ended too early");
        Ok(())
    }

    /// Waits until the fleet's upgrade status contains `words`, or is empty if `words` is empty.
    fn waits_for(&self, words: &str) -> Result<()> {
        eventually(&format!("an upgrade that says {words:?}"), MEDIUM_TIMEOUT, || {
            let listed = self.test.fleet.json(&["get", "servers"]).map_err(|error| format!("{error:#}"))?;
            let message = listed["upgrade"].as_str().unwrap_or_default();
            if message.contains(words) && message.is_empty() == words.is_empty() {
                Ok(())
            } else {
                Err(format!("it says {message:?}"))
            }
        })
    }

    fn renews_a_token(&self) -> Result<(i32, String)> {
        let created = self.test.fleet.json(&["token", "create", "--cluster", "prod", "--pool", "worker"])?;
        let id = created["stored"]["id"].as_str().context("no id")?;
        let url = format!("https://{}:9445", self.test.fleet.servers[0].address());
        let renewed = self.test.fleet.muster(&["token", "renew", id, "--server", &url])?;
        Ok((renewed.code, renewed.stderr))
    }
}

/// The workers of the cluster `busy`. Each restart of a server lets the rollout update one.
const BUSY_WORKERS: [&str; 6] = ["w1", "w2", "w3", "w4", "w5", "w6"];

fn start_rollout(fleet: &Fleet) -> Result<Vec<Machine>> {
    let file = ClusterFile::new("busy").pool("cp", "control-plane", "bound", &["b1"]);
    let mut machines = Vec::new();
    for enrolment in file.pool("w", "worker", "bound", &BUSY_WORKERS).apply(&fleet.servers[0])? {
        let mut machine = fleet.machine(&enrolment.node)?;
        old_binaries_dir().into_iter().for_each(|directory| machine.install(&directory.join("muster-agent")));
        machine.paste(&enrolment.line, "")?;
        machines.push(machine);
    }
    fleet.run_ok(&["wait", "cluster/busy", "--for", "control-planes=1,workers=6"])?;
    machines[0].report_fault(&fleet.servers[0], "Blocks=w1")?;
    fleet.run_ok(&["cluster", "upgrade", "busy", "--to", "v1.37.0", "--yes", "--no-wait"])?;
    Ok(machines)
}

/// Lets the rollout drain only the first `count` workers.
fn block_drains_from(busy: &[Machine], count: usize) -> Result<()> {
    busy[0].set_fault(&Vec::from_iter(BUSY_WORKERS[count..].iter().map(|name| format!("Blocks={name}"))).join(" "))
}

#[test]
#[ignore = "e2e: needs a second build"]
fn rolling_server_upgrade_under_load_loses_no_writes() -> Result<()> {
    let mut upgrade = Upgrade::begin()?;
    let (earlier, later) = (upgrade.earlier.clone(), upgrade.later.clone());
    upgrade.replace_binary(0, &later)?;
    upgrade.waits_for("server 2, 3")?;
    upgrade.test.fleet.wait_for_output(&["get", "servers"], &["99.0.0"])?;
    let (code, message) = upgrade.renews_a_token()?;
    ensure!(code != 0 && message.contains("until the upgrade of its servers is finished"), "{code}: {message}");
    upgrade.replace_binary(1, &later)?;
    // Roll one server back.
    upgrade.replace_binary(0, &earlier)?;
    upgrade.waits_for("server 1, 3")?;
    let refused = upgrade.test.fleet.muster(&["server", "finish-upgrade", "--yes"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("server 1, 3 runs an older version"), "{refused:?}");
    // Resume the upgrade.
    upgrade.replace_binary(0, &later)?;
    upgrade.replace_binary(2, &later)?;
    upgrade.waits_for("muster server finish-upgrade")?;
    upgrade.test.fleet.run_ok(&["server", "finish-upgrade", "--yes"])?;
    upgrade.waits_for("")?;
    let (code, message) = upgrade.renews_a_token()?;
    ensure!(code == 0, "{code}: {message}");
    upgrade.boot()?;
    check_old_cli_works(&upgrade.test.fleet)?;
    check_downgrade_is_refused(&mut upgrade)?;
    block_drains_from(&upgrade.busy, BUSY_WORKERS.len())?;
    upgrade.test.fleet.run_ok(&["operation", "wait", "op-1", "--timeout", "2m"])?;
    let waited = upgrade.test.fleet.muster(&["wait", "cluster/rack", "--for", "control-planes=2,workers=4"])?;
    ensure!(waited.code == 0, "{waited:?}\n{}", upgrade.test.fleet.run_ok(&["get", "nodes", "-o", "wide"])?);
    for machine in upgrade.machines.iter().chain(&upgrade.busy) {
        let mut simulated = machine.simulated_steps();
        let all = simulated.len();
        simulated.sort_unstable();
        simulated.dedup();
        ensure!(all > 0 && simulated.len() == all, "{} repeated a step: {simulated:?}", machine.name());
    }
    upgrade.test.stop_load()?;
    check_snapshots_match(&upgrade.test.fleet)?;
    let (changes, tokens) = upgrade.test.end()?;
    println!("{changes} acknowledged changes, {tokens} tokens looked for, none lost");
    Ok(())
}

/// Checks that the old CLI works with the upgraded fleet.
fn check_old_cli_works(fleet: &Fleet) -> Result<()> {
    let cli = old_binaries_dir().map_or(muster_tests::binaries()?.muster.clone(), |directory| directory.join("muster"));
    for words in [&["status"][..], &["get", "nodes", "-o", "wide"], &["get", "servers"], &["get", "clusters"]] {
        let ran = Command::new(&cli).args(words).env("MUSTER_CONFIG", fleet.user_config()).output()?;
        ensure!(ran.status.success(), "muster {words:?}: {}", String::from_utf8_lossy(&ran.stderr));
    }
    Ok(())
}

/// Checks that the old binary refuses to start after the upgrade is finished, and reports what to
/// install.
fn check_downgrade_is_refused(upgrade: &mut Upgrade) -> Result<()> {
    let (earlier, later) = (upgrade.earlier.clone(), upgrade.later.clone());
    let server = &mut upgrade.test.fleet.servers[2];
    server.stop()?;
    server.install(&earlier);
    server.start()?;
    ensure!(server.wait_for_exit(LONG_TIMEOUT)? != 0, "it exited successfully");
    let log = server.log();
    let message = log.lines().last().unwrap_or_default();
    ensure!(message.contains("install") && message.contains("muster get servers"), "{message}");
    server.forget_process();
    server.install(&later);
    server.start()?;
    server.wait_ready()
}

/// Checks that all servers produce byte-identical Raft snapshots at the same log index.
fn check_snapshots_match(fleet: &Fleet) -> Result<()> {
    let snapshots = || -> Result<BTreeMap<String, Vec<Vec<u8>>>> {
        let mut by_name: BTreeMap<String, Vec<Vec<u8>>> = BTreeMap::new();
        for server in &fleet.servers {
            let url = format!("https://{}:9445", server.address());
            fleet.run_ok(&["server", "snapshot", "--server", &url])?;
            for (name, bytes) in files(&server.data_dir().join("snapshots"))? {
                by_name.entry(name).or_default().push(bytes);
            }
        }
        Ok(by_name)
    };
    eventually("snapshots of the same entry on all servers", MEDIUM_TIMEOUT, || {
        let found = snapshots().map_err(|error| format!("{error:#}"))?;
        let names: Vec<_> = found.keys().cloned().collect();
        let of_all = found.into_iter().find(|(_, each)| each.len() == fleet.servers.len());
        let (name, each) = of_all.ok_or_else(|| format!("there are {names:?}"))?;
        assert!(each.windows(2).all(|two| two[0] == two[1]), "{name} differs");
        assert!(String::from_utf8_lossy(&each[0]).contains("lifetime_ms"), "{name} lacks the new version's field");
        Ok(())
    })
}

fn files(directory: &Path) -> Result<Vec<(String, Vec<u8>)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        // A snapshot that has disappeared was superseded by a newer one.
        if let (true, Ok(bytes)) = (name.ends_with(".muster"), fs::read(&path)) {
            found.push((name, bytes));
        }
    }
    Ok(found)
}
