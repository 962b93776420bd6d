//! Tests node admission and removal with the real binaries. An unverified claim never yields
//! cluster keys, and no command that Muster suggests removes a working machine.

mod deletion_and_rollback;
mod keys;
mod names;
mod queue;
mod working_nodes;

use std::ops::Deref;

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, LONG_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;

/// A server with the cluster `prod`, whose only control plane `cp-1` is Ready.
struct Fixture {
    server: Server,
    control_plane: Machine,
}

impl Deref for Fixture {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

fn prod() -> ClusterFile {
    ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).pool("worker", "worker", "token", &[])
}

fn text<'a>(node: &'a Value, field: &str) -> &'a str {
    node[field].as_str().unwrap_or_default()
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

impl Fixture {
    fn new() -> Result<Self> {
        Self::with(&ServerSettings::default())
    }

    fn with(settings: &ServerSettings) -> Result<Self> {
        let mut server = Server::prepared_with(settings)?;
        server.start()?;
        server.wait_ready()?;
        let lines = prod().apply(&server)?;
        let mut control_plane = server.machine("cp-1")?;
        settings.clock.iter().for_each(|clock| control_plane.set_clock(clock));
        control_plane.paste(&lines[0].line, "")?;
        let fixture = Self { server, control_plane };
        fixture.ready("cp-1")?;
        Ok(fixture)
    }

    /// Runs a command that must succeed. Returns its stdout and stderr.
    fn run(&self, line: &str) -> Result<String> {
        let args = words(line.trim_start_matches("muster "));
        let printed = self.muster(&args)?;
        ensure!(printed.is_success(&args), "{line}: {printed:?}");
        Ok(printed.stdout + &printed.stderr)
    }

    /// Runs a command that must fail with a message containing `why`. Returns its stdout and
    /// stderr.
    fn refused(&self, line: &str, why: &str) -> Result<String> {
        let printed = self.muster(&words(line))?;
        let all = printed.stdout + &printed.stderr;
        ensure!(printed.code != 0 && words(&all).join(" ").contains(why), "{line} ended with {}: {all}", printed.code);
        Ok(all)
    }

    fn token(&self, options: &str) -> Result<String> {
        Ok(self.done(&words(&format!("-q token create {options}")))?.trim().to_owned())
    }

    fn boot(&self, mut machine: Machine, token: Option<&str>) -> Result<Machine> {
        machine.run(&self.endpoint()?, token, &[])?;
        Ok(machine)
    }

    /// Starts a worker named `name` and waits until it is Ready.
    fn worker(&self, name: &str) -> Result<Machine> {
        let token = self.token(&format!("--cluster prod --pool worker --node {name}"))?;
        let machine = self.boot(self.machine(name)?, Some(&token))?;
        self.ready(name).map(|_| machine)
    }

    fn until<T>(&self, what: &str, probe: impl Fn(&[Value]) -> Option<T>) -> Result<T> {
        eventually(what, LONG_TIMEOUT, || {
            let nodes = self.nodes().map_err(|error| format!("{error:#}"))?;
            let shown = |node: &Value| ["name", "phase", "message", "next"].map(|field| text(node, field)).join(" | ");
            probe(&nodes).ok_or_else(|| nodes.iter().take(9).map(shown).collect::<Vec<_>>().join("\n"))
        })
    }

    fn node(&self, what: &str, is: impl Fn(&Value) -> bool) -> Result<Value> {
        self.until(what, |nodes| nodes.iter().find(|node| is(node)).cloned())
    }

    fn ready(&self, name: &str) -> Result<Value> {
        self.node(name, |node| node["name"] == name && node["phase"] == "Ready" && node["connected"] == true)
    }

    /// Waits until the machine's queue entry suggests an approve command, and returns the entry.
    fn waiting(&self, machine: &Machine) -> Result<Value> {
        let key = machine.wait_for_fingerprint()?;
        self.node(machine.name(), |node| node["keyFingerprint"] == key && text(node, "next").contains("approve"))
    }

    fn file(&self, name: &str, content: &str) -> Result<String> {
        let path = self.home().join(name);
        std::fs::write(&path, content)?;
        Ok(path.display().to_string())
    }
}
