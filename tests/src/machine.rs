//! A simulated machine: the real agent with its own directory and fake hardware.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use muster_agent::identity::Keyring;
use rustix::process::{Pid, Signal, kill_process};

use crate::network::{NetworkHost, command_in};
use crate::process::{Process, command, tail};
use crate::{Clock, EnrolmentEndpoint, MEDIUM_TIMEOUT, Server, binaries, eventually};

/// A simulated machine. Dropping it kills its agent.
#[derive(Debug)]
pub struct Machine {
    home: PathBuf,
    name: String,
    hardware: String,
    clock: Option<Clock>,
    /// An agent binary from another revision, to run instead of the current one.
    agent: Option<PathBuf>,
    /// The network namespace in which the agent runs, if any.
    namespace: Option<String>,
    process: Option<Process>,
    orphaned_agent: Option<OrphanedAgent>,
}

/// An agent that has outlived its terminal. It is killed on drop.
#[derive(Debug)]
struct OrphanedAgent(Pid);

impl Drop for OrphanedAgent {
    fn drop(&mut self) {
        let _ = kill_process(self.0, Signal::KILL);
    }
}

impl Machine {
    pub(crate) fn new(home: &Path, name: &str) -> Result<Self> {
        let home = home.join("machines").join(name);
        fs::create_dir_all(&home)?;
        Ok(Self {
            home,
            name: name.to_owned(),
            hardware: name.to_owned(),
            clock: None,
            agent: None,
            namespace: None,
            process: None,
            orphaned_agent: None,
        })
    }

    /// Uses the UUID, serial number and MAC address of `other`, to simulate a clone or the same
    /// machine with a new disk.
    #[must_use]
    pub fn with_hardware_of(mut self, other: &Self) -> Self {
        self.hardware.clone_from(&other.hardware);
        self
    }

    /// Sets the wall clock that the agent uses from its next start.
    pub fn set_clock(&mut self, clock: &Clock) {
        self.clock = Some(clock.clone());
    }

    /// Sets the agent binary to run from the next start, such as that of another revision.
    pub fn install(&mut self, agent: &Path) {
        self.agent = Some(agent.to_owned());
    }

    /// Runs the agent in the network namespace of `host` from its next start.
    pub fn set_network_host(&mut self, host: NetworkHost) {
        self.namespace = Some(host.namespace);
    }

    /// Sets a simulated fault, such as `KubeletDown`. An empty string clears it.
    ///
    /// # Errors
    /// Fails if the fault file cannot be written.
    pub fn set_fault(&self, fault: &str) -> Result<()> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(self.state_dir())?;
        Ok(fs::write(self.state_dir().join("simulator.faults"), fault)?)
    }

    /// Sets the faults of a joined machine and waits until the agent has reported them to `server`.
    /// Cluster-level faults, such as `Blocks=NODE`, then take effect in the simulated cluster.
    ///
    /// # Errors
    /// Fails if the faults cannot be written or are not reported within the timeout.
    pub fn report_fault(&self, server: &Server, fault: &str) -> Result<()> {
        self.set_fault(fault)?;
        eventually(&format!("{} reports {fault:?}", self.name), MEDIUM_TIMEOUT, || {
            let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
            let node = nodes.iter().find(|node| node["facts"]["hostname"] == *self.hardware).ok_or("no such node")?;
            let reported = node["preflight"]["simulatedFaults"].as_str().unwrap_or_default();
            if reported == fault { Ok(()) } else { Err(node["preflight"].to_string()) }
        })
    }

    /// Sends SIGTERM to the agent, as during a system shutdown.
    ///
    /// # Errors
    /// Fails if the agent was not started.
    pub fn stop(&mut self) -> Result<()> {
        self.process.as_mut().context("the agent was not started")?.signal(Signal::TERM)
    }

    /// Returns the machine's name in the test.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the directory that holds the agent's keys and journal.
    pub fn state_dir(&self) -> PathBuf {
        self.home.join("state")
    }

    /// Returns the path of the file that captures the agent's output.
    pub fn log_file(&self) -> PathBuf {
        self.home.join("agent.log")
    }

    /// Returns the contents of [`Machine::log_file`].
    pub fn log(&self) -> String {
        fs::read(self.log_file()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
    }

    /// Runs a join command in a shell on this machine, with `more` appended. The shell reads the
    /// command from standard input, so that the harness adds no secrets to an argument list.
    ///
    /// # Errors
    /// Fails if the shell cannot be started.
    pub fn paste(&mut self, line: &str, more: &str) -> Result<()> {
        let mut shell = self.command(Path::new("/bin/sh"))?;
        shell.env("PATH", self.path_with_agent()?);
        let script = format!("{line} --simulate --simulate-as {} {more}\n", self.hardware);
        self.start(shell, &script)
    }

    /// Starts `muster-agent run` in simulation mode with the extra arguments in `more`. The token
    /// is passed on standard input.
    ///
    /// # Errors
    /// Fails if the agent cannot be started.
    pub fn run(&mut self, endpoint: &EnrolmentEndpoint, token: Option<&str>, more: &[&str]) -> Result<()> {
        let mut agent = self.command(self.agent()?)?;
        agent.args(["run", "--server", &endpoint.server, "--ca-hash", &endpoint.pin]);
        agent.args(["--simulate", "--simulate-as", &self.hardware]);
        if token.is_some() {
            agent.args(["--token-file", "-"]);
        }
        agent.args(more);
        self.start(agent, token.unwrap_or_default())
    }

    /// Starts the agent without a server address or token, as its service does after a reboot.
    ///
    /// # Errors
    /// Fails if the agent cannot be started.
    pub fn run_with_saved_config(&mut self) -> Result<()> {
        let mut agent = self.command(self.agent()?)?;
        agent.args(["run", "--simulate", "--simulate-as", &self.hardware]);
        self.start(agent, "")
    }

    /// Runs a join command in a pseudo-terminal, as in an SSH session.
    ///
    /// # Errors
    /// Fails if `script`, which provides the terminal, cannot be started.
    pub fn paste_in_terminal(&mut self, line: &str) -> Result<()> {
        let file = self.home.join("pasted");
        fs::write(&file, format!("{line} --simulate --simulate-as {}\n", self.hardware))?;
        let mut terminal = self.command(Path::new("script"))?;
        terminal.env("PATH", self.path_with_agent()?).env("SHELL", "/bin/sh");
        terminal.args(["-q", "-f", "-c", &format!("sh {}", file.display()), "/dev/null"]);
        self.start(terminal, "")
    }

    /// Closes the agent's terminal, so that the agent receives SIGHUP and its writes to the
    /// terminal fail.
    ///
    /// # Errors
    /// Fails if there is no terminal or no running agent.
    pub fn close_terminal(&mut self) -> Result<()> {
        let lock = fs::read_to_string(self.state_dir().join("agent.lock"))?;
        let agent = lock.split_whitespace().next().and_then(|number| number.parse().ok()).and_then(Pid::from_raw);
        // The agent runs in its own session, so this kills only the terminal.
        self.process.take().context("there is no terminal")?.kill()?;
        self.orphaned_agent = Some(OrphanedAgent(agent.context("the agent is not running")?));
        Ok(())
    }

    fn agent(&self) -> Result<&Path> {
        Ok(match &self.agent {
            Some(agent) => agent,
            None => &binaries()?.agent,
        })
    }

    fn path_with_agent(&self) -> Result<String> {
        let agents = self.agent()?.parent().context("the agent binary has no parent directory")?;
        Ok(format!("{}:{}", agents.display(), std::env::var("PATH").unwrap_or_default()))
    }

    fn command(&self, program: &Path) -> Result<Command> {
        let mut command = match &self.namespace {
            Some(namespace) => command_in(namespace, program, &self.home)?,
            None => command(program, &self.home),
        };
        command.env("MUSTER_AGENT_STATE_DIR", self.state_dir()).env("MUSTER_LOG", "info");
        if let Some(clock) = &self.clock {
            clock.apply_to_command(&mut command);
        }
        Ok(command)
    }

    fn start(&mut self, command: Command, input: &str) -> Result<()> {
        // Kill any previous agent first, because a machine runs only one.
        self.process = None;
        self.process = Some(Process::start(command, input, &self.log_file())?);
        Ok(())
    }

    /// Kills the agent with SIGKILL and returns whether it was running.
    ///
    /// # Errors
    /// Fails if the agent cannot be killed.
    pub fn kill(&mut self) -> Result<bool> {
        let was_orphaned = self.orphaned_agent.take().is_some();
        let Some(process) = &mut self.process else { return Ok(was_orphaned) };
        let was_running = process.try_wait()?.is_none();
        process.kill()?;
        // An agent started by a join command is a child of the shell and may exit after it.
        if let Ok(lock) = fs::File::open(self.state_dir().join("agent.lock")) {
            eventually("the agent to exit", crate::MEDIUM_TIMEOUT, || {
                lock.try_lock().map_err(|error| error.to_string())
            })?;
            lock.unlock()?;
        }
        Ok(was_running)
    }

    /// Suspends the agent with SIGSTOP. It stops responding without closing its connections, like a
    /// machine that has lost power.
    ///
    /// # Errors
    /// Fails if the agent was not started.
    pub fn freeze(&mut self) -> Result<()> {
        self.process.as_mut().context("the agent was not started")?.signal(Signal::STOP)
    }

    /// Returns the agent's exit code, or `None` if it is still running.
    ///
    /// # Errors
    /// Fails if the agent was not started.
    pub fn try_wait(&mut self) -> Result<Option<i32>> {
        self.process.as_mut().context("the agent was not started")?.try_wait()
    }

    /// Waits for the agent to exit and returns its exit code.
    ///
    /// # Errors
    /// Fails if the agent was not started or does not exit in time.
    pub fn wait_for_exit(&mut self, within: Duration) -> Result<i32> {
        let process = self.process.as_mut().context("the agent was not started")?;
        process.wait(within).with_context(|| self.name.clone())
    }

    /// Waits for a line in the agent's log that contains all of `words`, and returns it.
    ///
    /// # Errors
    /// Fails if no such line appears in time.
    pub fn wait_log(&self, within: Duration, words: &[&str]) -> Result<String> {
        eventually(&format!("{}: a log line with {words:?}", self.name), within, || {
            let log = self.log();
            let found = log.lines().find(|line| words.iter().all(|word| line.contains(word)));
            found.map(str::to_owned).ok_or_else(|| tail(&self.log_file()))
        })
    }

    /// Returns the steps that the agent has simulated, in order, as `<attempt> <step>` or
    /// `<attempt> <step> reset`.
    pub fn simulated_steps(&self) -> Vec<String> {
        let log = fs::read_to_string(self.state_dir().join("simulator.log")).unwrap_or_default();
        log.lines().map(str::to_owned).collect()
    }

    /// Returns the fingerprint of the agent's first identity key, as shown on its console.
    ///
    /// # Errors
    /// Fails if the key does not exist or cannot be read.
    pub fn fingerprint(&self) -> Result<String> {
        Ok(Keyring::open(&self.state_dir())?.key(1)?.fingerprint().to_string())
    }

    /// Waits for the agent to generate its first identity key and returns the fingerprint.
    ///
    /// # Errors
    /// Fails if no key appears within the timeout.
    pub fn wait_for_fingerprint(&self) -> Result<String> {
        let key = self.state_dir().join("identity-1.key");
        let key_exists = || if key.exists() { Ok(()) } else { Err(tail(&self.log_file())) };
        eventually(&format!("{}: an identity key", self.name), MEDIUM_TIMEOUT, key_exists)?;
        self.fingerprint()
    }

    /// Kills the agent and deletes its keys, certificate and journal, to simulate disk loss.
    ///
    /// # Errors
    /// Fails if the state directory cannot be removed.
    pub fn lose_state(&mut self) -> Result<()> {
        self.kill()?;
        Ok(fs::remove_dir_all(self.state_dir())?)
    }
}
