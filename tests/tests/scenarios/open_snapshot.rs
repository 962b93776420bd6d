//! Tests `muster cluster snapshot open` with real servers and a simulated machine, whose copy answers `/version`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_tests::{
    Background, Clock, ClusterFile, Fleet, LONG_TIMEOUT, Machine, Server, ServerSettings, Shell, eventually,
};
use muster_trust::kubeconfig::Kubeconfig;
use rustix::process::{Pid, Signal, kill_process};

/// A running `muster cluster snapshot open`.
struct Opened {
    command: Background,
    kubeconfig: PathBuf,
    log: PathBuf,
}

impl Opened {
    /// Runs the command in the home of `server`, and waits until the snapshot is open.
    fn start(server: &Server, log: &str, options: &str) -> Result<Self> {
        let (kubeconfig, log) = (server.home().join("snapshot.kubeconfig"), server.home().join(log));
        let line = format!("exec muster cluster snapshot open prod snapshot.kubeconfig {options}");
        let opened = Self { command: Shell::at(server.home()).spawn_line(&line, &log)?, kubeconfig, log };
        eventually("the snapshot is open", LONG_TIMEOUT, || {
            let output = opened.output();
            if output.contains("the snapshot is open") { Ok(()) } else { Err(output) }
        })?;
        Ok(opened)
    }

    fn output(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Requests `/version` with curl, and returns the body and the status code. `token` replaces the kubeconfig's.
    fn request(&self, method: &str, token: Option<&str>) -> Result<String> {
        let config = Kubeconfig::parse(&fs::read(&self.kubeconfig)?).map_err(anyhow::Error::msg)?;
        let cluster = config.first_cluster().context("no cluster")?;
        let own = config.users().find_map(|user| user.token.as_ref()).context("no token")?;
        let authority = self.log.with_extension("crt");
        fs::write(&authority, STANDARD.decode(cluster.certificate_authority_data.as_ref().context("no CA")?)?)?;
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-m", "60", "-w", " %{http_code}", "-X", method]);
        curl.args(["--oauth2-bearer", token.unwrap_or(own.as_str()), "--cacert"]).arg(authority);
        let output = curl.arg(format!("{}/version", cluster.server.as_ref().context("no server")?)).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn check_readable(&self) -> Result<()> {
        let response = self.request("GET", None)?;
        ensure!(response.contains("simulated") && response.ends_with(" 200"), "{response}");
        Ok(())
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_raw(self.command.id().cast_signed()).context("no process")?, signal)?)
    }

    /// Waits until the command has ended and deleted its kubeconfig. Returns its exit code.
    fn check_ended(&mut self, text: &str) -> Result<i32> {
        let code = self.command.wait_for_exit(LONG_TIMEOUT)?;
        ensure!(self.output().contains(text) && !self.kubeconfig.exists(), "{}", self.output());
        Ok(code)
    }
}

/// Forms the cluster `prod` of `machine`, and takes its first snapshot.
fn form(server: &Server, machine: &mut Machine) -> Result<()> {
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).apply(server)?;
    machine.paste(&lines[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"]).map(drop)
}

fn add_user(server: &Server, name: &str, role: &str) -> Result<String> {
    let file = server.home().join(format!("{name}.toml")).display().to_string();
    server.done(&["user", "add", name, "--role", role, "--clusters=prod", "--to-file", &file])?;
    Ok(file)
}

fn open_as(server: &Server, config: &str) -> Result<String> {
    let file = server.home().join("refused.kubeconfig").display().to_string();
    let output = server.muster(&["cluster", "snapshot", "open", "prod", &file, "--config", config])?;
    ensure!(output.code != 0 && !Path::new(&file).exists(), "{output:?}");
    Ok(output.stderr)
}

#[test]
#[ignore = "e2e: slow"]
fn open_snapshot_is_read_only_through_every_server_and_closes_on_ctrl_c() -> Result<()> {
    let fleet = Fleet::of(3)?;
    let (first, mut machine) = (&fleet.servers[0], fleet.machine("cp1")?);
    form(first, &mut machine)?;
    for (number, server) in fleet.servers.iter().enumerate() {
        let options = format!("--server https://{}:9445", server.address());
        let mut opened = Opened::start(first, &format!("open-{number}.log"), &options)?;
        opened.check_readable()?;
        for method in ["POST", "PUT", "PATCH", "DELETE"] {
            let response = opened.request(method, None)?;
            ensure!(response.contains("read-only") && response.ends_with(" 403"), "{method}: {response}");
        }
        ensure!(opened.request("GET", Some("another"))?.ends_with(" 401"));
        opened.signal(Signal::INT)?;
        assert_eq!(opened.check_ended("the snapshot is closed")?, 0);
    }
    assert_eq!(first.done(&["fleet", "audit", "list"])?.matches("copy of etcd snapshot 1 of cluster prod").count(), 3);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn open_snapshot_is_for_one_administrator_and_ends_when_that_user_is_revoked() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut machine = server.machine("cp1")?;
    form(&server, &mut machine)?;
    let refusal = open_as(&server, &add_user(&server, "viv", "approver")?)?;
    ensure!(refusal.contains("may not do this"), "{refusal}");
    let mut opened = Opened::start(&server, "open.log", &format!("--config {}", add_user(&server, "ann", "admin")?))?;
    opened.check_readable()?;
    let refusal = open_as(&server, &add_user(&server, "bob", "admin")?)?;
    ensure!(refusal.contains("muster operation cancel op-"), "{refusal}");
    server.done(&["user", "revoke", "ann", "--yes"])?;
    assert_ne!(opened.check_ended("revoked")?, 0);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn open_snapshot_ends_when_its_command_is_killed_for_another_job_and_after_an_hour() -> Result<()> {
    let clock = Clock::new()?;
    let fleet = Fleet::with(1, &ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    let (server, mut machine) = (&fleet.servers[0], fleet.machine("cp1")?);
    machine.set_clock(&clock);
    form(server, &mut machine)?;
    // An hourly snapshot would end the copy before it expires.
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).text();
    let off = file.replace("spec:\n", "spec:\n  etcdSnapshots: false\n");
    ensure!(server.muster_with(&["cluster", "apply", "-f", "-"], &off)?.code == 0);

    Opened::start(server, "killed.log", "")?.signal(Signal::KILL)?;
    let operations = server.json(&["get", "operations"])?;
    let own = operations["items"].as_array().and_then(|all| all.iter().find(|it| it["type"] == "snapshot-open"));
    let id = own.and_then(|it| it["id"].as_str()).context("no operation")?;
    server.done(&["operation", "wait", id, "--timeout", "3m"])?;
    ensure!(server.done(&["describe", "operation", id])?.contains("its client has gone"));

    let mut opened = Opened::start(server, "preempted.log", "")?;
    server.done(&["node", "inspect", "cp1"])?;
    assert_eq!(opened.check_ended("inspect")?, 1);

    let mut opened = Opened::start(server, "expired.log", "")?;
    clock.set(3_660)?;
    assert_ne!(opened.check_ended("has expired")?, 0);
    Ok(())
}
