//! A multi-server fleet in which each server is a separate process.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::network::Network;
use crate::process::{Output, command, run};
use crate::{EnrolmentEndpoint, MEDIUM_TIMEOUT, Machine, SHORT_TIMEOUT, Server, ServerSettings, binaries, eventually};

/// The servers of a test fleet, initially all voters. Dropping it kills them.
pub struct Fleet {
    /// The servers in join order. The first one initialized the fleet.
    pub servers: Vec<Server>,
    ids: Vec<u64>,
    config: PathBuf,
    token_files: AtomicUsize,
}

impl Fleet {
    /// Starts a fleet of `count` voters with default settings.
    ///
    /// # Errors
    /// Fails if a server does not start, join or become a voter.
    pub fn of(count: usize) -> Result<Self> {
        Self::with(count, &ServerSettings::default())
    }

    /// Starts a fleet of `count` voters with the given settings.
    ///
    /// # Errors
    /// See [`Fleet::of`].
    pub fn with(count: usize, settings: &ServerSettings) -> Result<Self> {
        Self::build(count, |_| settings.clone())
    }

    /// Starts a fleet of `count` voters on the hosts of `network`.
    ///
    /// # Errors
    /// See [`Fleet::of`].
    pub fn on(network: &Network, count: usize) -> Result<Self> {
        Self::build(count, |host| ServerSettings {
            network_host: Some(network.network_host(host)),
            ..ServerSettings::default()
        })
    }

    fn build(count: usize, settings: impl Fn(usize) -> ServerSettings) -> Result<Self> {
        let mut founder = Server::prepared_with(&settings(0))?;
        founder.start()?;
        founder.wait_ready()?;
        let config = founder.home().join("user/fleet.toml");
        let mut fleet = Self { servers: vec![founder], ids: vec![1], config, token_files: AtomicUsize::new(0) };
        fleet.update_cli_config()?;
        for number in 1..count {
            let number = fleet.add_learner(&settings(number))?;
            fleet.promote(number)?;
        }
        Ok(fleet)
    }

    /// Adds a server, waits until it is a learner, and returns its index in [`Fleet::servers`].
    ///
    /// # Errors
    /// Fails if the server cannot join or does not become ready.
    pub fn add_learner(&mut self, settings: &ServerSettings) -> Result<usize> {
        let number = self.add_approved(settings)?;
        self.start_learner(number)?;
        Ok(number)
    }

    /// Joins and approves a new server without starting it, and returns its index in
    /// [`Fleet::servers`].
    ///
    /// # Errors
    /// Fails if the join or the approval fails.
    pub fn add_approved(&mut self, settings: &ServerSettings) -> Result<usize> {
        let number = self.servers.len();
        self.join(number, Server::prepared_with(settings)?, &[])?;
        Ok(number)
    }

    /// Runs `muster server join` with `options` for `server` and approves it, without starting it.
    /// Inserts it into [`Fleet::servers`] at index `number`.
    ///
    /// # Errors
    /// Fails if the join or the approval fails.
    pub fn join(&mut self, number: usize, mut server: Server, options: &[&str]) -> Result<()> {
        server.use_credentials_of(&self.servers[0]);
        let id = self.admit(&mut server, options)?;
        self.servers.insert(number, server);
        self.ids.insert(number, id);
        self.update_cli_config()
    }

    /// Removes a server from [`Fleet::servers`] and returns it, so that its host can be reused.
    pub fn take(&mut self, number: usize) -> Server {
        self.ids.remove(number);
        self.servers.remove(number)
    }

    /// Starts a server that has joined and waits until it is a learner.
    ///
    /// # Errors
    /// Fails if the server does not start or become a learner in time.
    pub fn start_learner(&mut self, number: usize) -> Result<()> {
        let id = self.ids[number].to_string();
        self.servers[number].start()?;
        self.servers[number].wait_ready()?;
        self.wait_server("the server is a follower", |found| {
            found["id"] == id.as_str() && found["state"] == "Learner"
        })?;
        Ok(())
    }

    /// Requests to join as `server`, approves the request and returns the new server ID.
    fn admit(&self, server: &mut Server, options: &[&str]) -> Result<u64> {
        let token = self.server_token()?;
        server.start_join(&self.servers[0].endpoint()?, &token, options)?;
        let pending = self.wait_server("a pending server", |found| found["state"] == "Pending")?;
        let id = number(&pending["id"])?;
        let fingerprint = pending["keyFingerprint"].as_str().context("a fingerprint")?.to_owned();
        self.run_ok(&["server", "approve", &id.to_string(), "--fingerprint", &fingerprint, "--yes"])?;
        let code = server.wait_for_exit(MEDIUM_TIMEOUT)?;
        ensure!(code == 0, "`muster server join` ended with {code}; its log ends with:\n{}", server.log());
        server.forget_process();
        Ok(id)
    }

    /// Promotes a learner and waits until it is a voter that holds the data keys.
    ///
    /// # Errors
    /// Fails if the promotion is rejected or times out.
    pub fn promote(&self, number: usize) -> Result<()> {
        let id = self.ids[number].to_string();
        self.run_ok(&["server", "promote", &id])?;
        let votes =
            |found: &Value| found["id"] == id.as_str() && found["role"] == "voter" && found["hasDataKeys"] == true;
        self.wait_server("the server is a voter", votes)?;
        Ok(())
    }

    /// Returns the ID of the server at index `number`.
    pub fn id(&self, number: usize) -> u64 {
        self.ids[number]
    }

    /// Returns the index of the leader, as reported by `muster status`.
    ///
    /// # Errors
    /// Fails if no leader is reported within the timeout.
    pub fn leader(&self) -> Result<usize> {
        eventually("a leader", MEDIUM_TIMEOUT, || {
            let status = self.json(&["status"]).map_err(|error| format!("{error:#}"))?;
            let leader = number(&status["leaderId"]).map_err(|error| format!("{error:#}"))?;
            self.ids.iter().position(|id| *id == leader).ok_or_else(|| "no leader".to_owned())
        })
    }

    /// Waits for a server other than `old` to report itself as leader, and returns its index. `old`
    /// may still consider itself the leader. The metric can lag by up to 1 s.
    ///
    /// # Errors
    /// Fails if no other server becomes leader within the timeout.
    pub fn leader_other_than(&self, old: usize) -> Result<usize> {
        eventually("another leader", MEDIUM_TIMEOUT, || {
            let leads = |number: &usize| self.metric(*number, "muster_raft_is_leader").is_ok_and(|leads| leads == 1.0);
            (0..self.servers.len()).filter(|number| *number != old).find(leads).ok_or_else(|| "no leader".to_owned())
        })
    }

    /// Creates a join token for one server.
    ///
    /// # Errors
    /// Fails if the command fails or prints no token.
    pub fn server_token(&self) -> Result<String> {
        let printed = self.run_ok(&["server", "token", "create"])?;
        let is_token = |word: &&str| word.starts_with("mst-");
        let token = printed.split_whitespace().find(is_token).with_context(|| format!("no token in {printed}"))?;
        Ok(token.to_owned())
    }

    /// Returns a new unique path for a secret file in the test's directory.
    pub fn secret_file(&self) -> PathBuf {
        let number = self.token_files.fetch_add(1, Ordering::Relaxed);
        self.servers[0].home().join(format!("secret-{number}"))
    }

    /// Returns the items of `muster get servers`.
    ///
    /// # Errors
    /// See [`Fleet::run_ok`].
    pub fn list(&self) -> Result<Vec<Value>> {
        Ok(self.json(&["get", "servers"])?["items"].as_array().cloned().unwrap_or_default())
    }

    /// Waits until a listed server satisfies the predicate `is`, and returns its entry.
    ///
    /// # Errors
    /// Fails if no server matches within the timeout.
    pub fn wait_server(&self, what: &str, is: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(what, MEDIUM_TIMEOUT, || match self.list() {
            Ok(servers) => servers.iter().find(|server| is(server)).cloned().ok_or_else(|| format!("{servers:?}")),
            Err(error) => Err(format!("{error:#}")),
        })
    }

    /// Waits until all running servers have reached the leader's applied index.
    ///
    /// # Errors
    /// Fails if a server does not catch up within the timeout.
    pub fn settle(&self) -> Result<()> {
        let leader = self.leader()?;
        let target = self.applied(leader)?;
        eventually("all servers catch up with the leader", SHORT_TIMEOUT, || {
            let behind =
                |number: &usize| self.servers[*number].runs() && self.applied(*number).unwrap_or_default() < target;
            let late: Vec<usize> = (0..self.servers.len()).filter(behind).collect();
            if late.is_empty() { Ok(()) } else { Err(format!("servers at {late:?} are behind {target}")) }
        })
    }

    /// Returns the Raft applied index of the server at index `number`.
    ///
    /// # Errors
    /// Fails if the metric cannot be read.
    pub fn applied(&self, number: usize) -> Result<f64> {
        self.metric(number, "muster_raft_applied_index")
    }

    /// Returns the Raft term of the server at index `number`.
    ///
    /// # Errors
    /// Fails if the metric cannot be read.
    pub fn term(&self, number: usize) -> Result<f64> {
        self.metric(number, "muster_raft_term")
    }

    /// Returns the value of a server's metric. `name` includes any labels, in Prometheus text
    /// format.
    ///
    /// # Errors
    /// Fails if the server does not respond or does not export the metric.
    pub fn metric(&self, number: usize, name: &str) -> Result<f64> {
        let (_, figures) = self.servers[number].http("/metrics")?;
        metric(&figures, name).with_context(|| format!("no {name}"))
    }

    /// Runs the `muster` CLI with a context that lists all servers.
    ///
    /// # Errors
    /// Fails if the CLI cannot be started. A non-zero exit code is not an error; see
    /// [`Output::code`].
    pub fn muster(&self, args: &[&str]) -> Result<Output> {
        let mut muster = command(&binaries()?.muster, self.servers[0].home());
        muster.args(args).env("MUSTER_CONFIG", &self.config);
        self.servers[0].rule(&mut muster);
        run(muster, "")
    }

    /// Runs the `muster` CLI, requires it to succeed and returns its standard output.
    ///
    /// # Errors
    /// Fails if [`Output::is_success`] is false.
    pub fn run_ok(&self, args: &[&str]) -> Result<String> {
        let output = self.muster(args)?;
        ensure!(output.is_success(args), "muster {args:?} ended with {}: {}", output.code, output.stderr);
        Ok(output.stdout)
    }

    /// Runs the `muster` CLI with `-o json` and parses its output.
    ///
    /// # Errors
    /// Fails if [`Fleet::run_ok`] fails or the output is not JSON.
    pub fn json(&self, args: &[&str]) -> Result<Value> {
        let text = self.run_ok(&[args, &["-o", "json"]].concat())?;
        serde_json::from_str(&text).with_context(|| format!("muster {args:?} printed no JSON: {text}"))
    }

    /// Returns the first server's enrolment URL and the root CA pin.
    ///
    /// # Errors
    /// Fails if they cannot be read from the server.
    pub fn endpoint(&self) -> Result<EnrolmentEndpoint> {
        self.servers[0].endpoint()
    }

    /// Creates a simulated machine.
    ///
    /// # Errors
    /// Fails if its directory cannot be created.
    pub fn machine(&self, name: &str) -> Result<Machine> {
        Machine::new(self.servers[0].home(), name)
    }

    /// Returns the path of the CLI configuration file that lists all servers.
    pub fn user_config(&self) -> &Path {
        &self.config
    }

    /// Rewrites the CLI configuration with the current address of every server.
    ///
    /// # Errors
    /// Fails if the first server's CLI configuration cannot be read or the new file cannot be
    /// written.
    pub fn update_cli_config(&self) -> Result<()> {
        let text = std::fs::read_to_string(self.servers[0].user_config())?;
        let mut config: toml::Table = text.parse()?;
        let urls: Vec<toml::Value> =
            self.servers.iter().map(|server| format!("https://{}:9445", server.address()).into()).collect();
        let contexts = config.get_mut("contexts").and_then(toml::Value::as_table_mut).context("no contexts")?;
        for (_, context) in contexts.iter_mut() {
            context.as_table_mut().context("no context")?.insert("servers".to_owned(), urls.clone().into());
        }
        Ok(std::fs::write(&self.config, config.to_string())?)
    }
}

/// Finds the value of the metric `name` in Prometheus text output.
fn metric(lines: &str, name: &str) -> Option<f64> {
    lines.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}

/// Parses a `u64` from protobuf JSON, which encodes 64-bit integers as strings.
fn number(value: &Value) -> Result<u64> {
    match value {
        Value::String(text) => Ok(text.parse()?),
        other => other.as_u64().with_context(|| format!("{other} is not a number")),
    }
}
