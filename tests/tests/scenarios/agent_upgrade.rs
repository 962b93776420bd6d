//! Tests `muster fleet agent upgrade` with real binaries, which minisign signs with throwaway keys.

use std::env::consts::ARCH;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Machine};

struct Site {
    /// The control planes, and then the workers.
    machines: Vec<Machine>,
    fleet: Fleet,
    /// The agent without its version and keys.
    binary: Vec<u8>,
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

fn program(machine: &Machine) -> PathBuf {
    machine.state_dir().with_file_name("muster-agent")
}

/// Returns the version of the machine's running process, which must be that of its installed binary.
fn version(machine: &Machine) -> Result<String> {
    let lock = fs::read_to_string(machine.state_dir().join("agent.lock"))?;
    let running = fs::read_link(format!("/proc/{}/exe", lock.split(' ').next().unwrap_or_default()))?;
    ensure!(running == program(machine), "{} runs {running:?}", machine.name());
    Ok(output(Command::new(running).arg("version"))?.replace("muster-agent", "").trim().to_owned())
}

impl Site {
    /// Forms a cluster whose agents have the version 0.0.2, and trust the key `first`.
    fn new(servers: usize, planes: &[&str], workers: &[&str]) -> Result<Self> {
        let mut site = Self { fleet: Fleet::of(servers)?, machines: Vec::new(), binary: Vec::new() };
        for key in ["first", "second"] {
            output(Command::new("minisign").args([
                "-GW",
                "-s",
                &site.path(key),
                "-p",
                &site.path(&format!("{key}.pub")),
            ]))?;
        }
        let base = site.path("base");
        output(Command::new("strip").args(["-o", &base, env!("CARGO_BIN_EXE_release_agent")]))?;
        site.binary = fs::read(&base)?;
        fs::write(&base, site.agent("0.0.2", &["first"])?)?;
        fs::set_permissions(&base, fs::Permissions::from_mode(0o755))?;
        let file =
            ClusterFile::new("prod").pool("cp", "control-plane", "bound", planes).pool("w", "worker", "bound", workers);
        for enrolment in file.apply(&site.fleet.servers[0])? {
            let mut machine = site.fleet.machine(&enrolment.node)?;
            // The usual build has no release key.
            if enrolment.node != "keyless" {
                fs::hard_link(&base, program(&machine))?;
                machine.install(&program(&machine));
            }
            machine.paste(
                &enrolment.line,
                if enrolment.node == "opted-out" { "--no-self-update" } else { "--no-etcd-tunnel" },
            )?;
            site.machines.push(machine);
        }
        let all = format!("control-planes={},workers={}", planes.len(), workers.len());
        site.fleet.run_ok(&["wait", "cluster/prod", "--for", &all, "--timeout", "5m"])?;
        Ok(site)
    }

    fn path(&self, name: &str) -> String {
        self.fleet.servers[0].home().join(name).display().to_string()
    }

    fn agent(&self, version: &str, trusted: &[&str]) -> Result<Vec<u8>> {
        let mut line = format!("\n{version}");
        for key in trusted {
            line =
                line + " " + fs::read_to_string(self.path(&format!("{key}.pub")))?.lines().last().context("no key")?;
        }
        Ok([&self.binary, line.as_bytes()].concat())
    }

    /// Makes `content` the release, and returns its path.
    fn publish(&self, content: &[u8], version: &str, key: &str) -> Result<String> {
        let (file, comment) = (self.path("release/muster-agent"), format!("muster-agent {version} {ARCH}"));
        fs::create_dir_all(self.path("release"))?;
        fs::write(&file, content)?;
        output(Command::new("minisign").args(["-S", "-s", &self.path(key), "-m", &file, "-t", &comment]))?;
        Ok(file)
    }

    fn start(&self) -> Result<String> {
        let operation = self.fleet.json(&["fleet", "agent", "upgrade", &self.path("release"), "--yes", "--no-wait"])?;
        Ok(operation["id"].as_str().context("no ID")?.to_owned())
    }

    /// Checks that the upgrade exits with `code`, and prints all of `expected`.
    fn upgrade(&self, code: i32, expected: &[&str]) -> Result<()> {
        let ran =
            self.fleet.muster(&["fleet", "agent", "upgrade", &self.path("release"), "--yes", "--timeout", "3m"])?;
        ensure!(ran.code == code && expected.iter().all(|text| ran.stderr.contains(text)), "{expected:?}: {ran:?}");
        Ok(())
    }

    /// Checks that the upgrade stops at its canary `w1` for this reason, and changes nothing.
    fn check_stops(&self, why: &str) -> Result<()> {
        let id = self.start()?;
        let ran = self.fleet.muster(&["operation", "wait", &id, "--timeout", "3m"])?;
        ensure!(ran.code == 1 && ran.stderr.contains(why), "{why}: {ran:?}");
        self.fleet.wait_for_output(&["status"], &["the agent upgrade has stopped", why])?;
        for machine in &self.machines {
            ensure!(version(machine)? == "0.0.2" && machine.log().contains("UpgradeAgent") == (machine.name() == "w1"));
        }
        self.fleet.run_ok(&["operation", "cancel", &id, "--yes"]).map(drop)
    }
}

#[test]
#[ignore = "e2e: needs minisign"]
fn agents_update_keep_their_restrictions_and_follow_a_rotation_of_the_release_key() -> Result<()> {
    let site = Site::new(1, &["cp1"], &["w1", "opted-out", "keyless"])?;
    site.fleet.wait_for_output(&["status"], &["agent 0.0.2 on 3 of the machines"])?;
    site.publish(&site.agent("0.0.3", &["second"])?, "0.0.3", "first")?;
    site.upgrade(0, &["opted-out: the machine has opted out", "keyless: the agent was built without a release key"])?;
    site.publish(&site.agent("0.0.4", &["second"])?, "0.0.4", "first")?;
    site.upgrade(1, &["none of this agent's release keys"])?;
    site.publish(&site.agent("0.0.4", &["second"])?, "0.0.4", "second")?;
    let id = site.start()?;
    site.fleet.run_ok(&["operation", "retry", &id])?;
    site.fleet.run_ok(&["operation", "wait", &id])?;
    for machine in site.machines.iter().filter(|it| it.name() != "keyless") {
        let is_restricted =
            fs::read_to_string(machine.state_dir().join("agent.toml"))?.contains("no_etcd_tunnel = true");
        let expected = if machine.name() == "opted-out" { ("0.0.2", false) } else { ("0.0.4", true) };
        ensure!((version(machine)?.as_str(), is_restricted) == expected, "{}", machine.log());
    }
    Ok(())
}

#[test]
#[ignore = "e2e: needs minisign"]
fn unsigned_altered_and_older_releases_never_run() -> Result<()> {
    let site = Site::new(1, &["cp1"], &["w1", "w2"])?;
    let script = format!("#!/bin/sh\ntouch {}\n", site.path("has-run"));
    let file = site.publish(script.as_bytes(), "0.0.1", "first")?;
    site.upgrade(4, &["never downgraded"])?;
    let signature = format!("{file}.minisig");
    fs::write(&signature, fs::read_to_string(&signature)?.replace("0.0.1", "0.0.3"))?;
    site.check_stops("was altered")?;
    fs::remove_file(&signature)?;
    site.upgrade(3, &["has no signed agent"])?;
    site.publish(b"genuine", "0.0.3", "first")?;
    fs::write(&file, &script)?;
    site.check_stops("was altered")?;
    site.publish(script.as_bytes(), "0.0.3", "second")?;
    site.check_stops("none of this agent's release keys")?;
    ensure!(!fs::exists(site.path("has-run"))?);
    site.publish(script.as_bytes(), "0.0.3", "first")?;
    site.check_stops("ended during its trial")?;
    ensure!(fs::exists(site.path("has-run"))?);
    Ok(())
}

#[test]
#[ignore = "e2e: needs minisign"]
fn agent_that_does_not_connect_is_reverted_without_a_server_and_stops_the_rollout() -> Result<()> {
    let mut site = Site::new(1, &["cp1"], &["w1", "w2"])?;
    site.publish(&site.agent("0.0.9", &["first"])?, "0.0.3", "first")?;
    site.check_stops("ended during its trial")?;
    let damages_files = b"#!/bin/sh\ncd $MUSTER_AGENT_STATE_DIR; echo new | tee journal.json agent.toml; exit 10\n";
    site.publish(damages_files, "0.0.3", "first")?;
    site.check_stops("fails the health check")?;
    site.publish(b"#!/bin/sh\necho the update hangs >&2\nexec sleep 300\n", "0.0.3", "first")?;
    let id = site.start()?;
    site.machines[1].wait_log(LONG_TIMEOUT, &["the update hangs"])?;
    site.fleet.servers[0].kill()?;
    site.machines[1].wait_log(LONG_TIMEOUT, &["did not connect within", "0.0.2 runs again"])?;
    site.fleet.servers[0].start()?;
    site.fleet.servers[0].wait_ready()?;
    site.fleet.wait_for_output(&["describe", "operation", &id], &["did not connect within"])?;
    site.check_stops("did not connect within")?;
    site.fleet.run_ok(&["node", "restart-kubelet", "w1"]).map(drop)
}

#[test]
#[ignore = "e2e: needs minisign"]
fn hundred_agents_update_across_a_leader_change_without_missing_a_job() -> Result<()> {
    let workers = Vec::from_iter((1..=97).map(|number| format!("w{number}")));
    let mut site = Site::new(3, &["cp1", "cp2", "cp3"], &Vec::from_iter(workers.iter().map(String::as_str)))?;
    site.publish(&site.agent("0.0.3", &["first"])?, "0.0.3", "first")?;
    let id = site.start()?;
    // Each machine gets a job as soon as its replacement has begun.
    let (mut waiting, leader) = (Vec::from_iter(&site.machines), site.fleet.leader()?);
    while !waiting.is_empty() {
        let next = muster_tests::eventually("another trial", LONG_TIMEOUT, || {
            waiting.iter().position(|it| it.log().contains("starting the trial")).ok_or_else(String::new)
        })?;
        site.fleet.run_ok(&["node", "inspect", waiting.remove(next).name()])?;
        if waiting.len() == 50 {
            site.fleet.servers[leader].kill()?;
            site.fleet.leader_other_than(leader)?;
        }
    }
    site.fleet.run_ok(&["operation", "wait", &id, "--timeout", "3m"])?;
    for machine in &site.machines {
        machine.wait_log(LONG_TIMEOUT, &["step started", "Inspect"])?;
        ensure!(
            version(machine)? == "0.0.3" && machine.log().matches("kind=Inspect").count() == 1,
            "{}",
            machine.log()
        );
    }
    Ok(())
}
