//! A rehearsed machine: the real agent with a directory of its own and invented hardware.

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
use crate::{Clock, EnrolmentEndpoint, SOON, Server, binaries, eventually};

/// A machine. Dropping it kills its agent.
#[derive(Debug)]
pub struct Machine {
    home: PathBuf,
    name: String,
    hardware: String,
    clock: Option<Clock>,
    /// Another revision's program, if it has one.
    agent: Option<PathBuf>,
    /// Its network namespace, if it has one.
    namespace: Option<String>,
    process: Option<Process>,
    left_alone: Option<LeftAlone>,
}

/// An agent whose terminal is gone. Dropping it kills it.
#[derive(Debug)]
struct LeftAlone(Pid);

impl Drop for LeftAlone {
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
            left_alone: None,
        })
    }

    /// The same UUID, serial number and MAC address as another machine has: a clone, or the same
    /// box with a new disk.
    #[must_use]
    pub fn with_hardware_of(mut self, other: &Self) -> Self {
        self.hardware.clone_from(&other.hardware);
        self
    }

    /// Gives it a clock, from its agent's next start on.
    pub fn set_clock(&mut self, clock: &Clock) {
        self.clock = Some(clock.clone());
    }

    /// Has it run the agent of another revision, from the next start on.
    pub fn install(&mut self, agent: &Path) {
        self.agent = Some(agent.to_owned());
    }

    /// Puts it on a host of a network, from its agent's next start on.
    pub fn place_at(&mut self, host: NetworkHost) {
        self.namespace = Some(host.namespace);
    }

    /// Gives it a fault that a rehearsal knows, such as `KubeletDown`; an empty word mends it.
    ///
    /// # Errors
    /// If that can't be written.
    pub fn set_fault(&self, fault: &str) -> Result<()> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(self.state_dir())?;
        Ok(fs::write(self.state_dir().join("rehearsal.faults"), fault)?)
    }

    /// Sets the faults of a joined machine, and waits until `server` has recorded its report of them.
    /// From then on the simulated cluster shows those that are its own, such as `Blocks=NODE`.
    ///
    /// # Errors
    /// If they cannot be written, or are not reported soon.
    pub fn report_fault(&self, server: &Server, fault: &str) -> Result<()> {
        self.set_fault(fault)?;
        eventually(&format!("{} reports {fault:?}", self.name), SOON, || {
            let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
            let node = nodes.iter().find(|node| node["facts"]["hostname"] == *self.hardware).ok_or("no such node")?;
            let reported = node["preflight"]["simulatedFaults"].as_str().unwrap_or_default();
            if reported == fault { Ok(()) } else { Err(node["preflight"].to_string()) }
        })
    }

    /// SIGTERM, as at a shutdown.
    ///
    /// # Errors
    /// If it was not started.
    pub fn stop(&mut self) -> Result<()> {
        self.process.as_mut().context("the agent was not started")?.signal(Signal::TERM)
    }

    /// Its name in this scenario.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The agent's keys and journal.
    pub fn state_dir(&self) -> PathBuf {
        self.home.join("state")
    }

    /// Everything that the agent wrote.
    pub fn log_file(&self) -> PathBuf {
        self.home.join("agent.log")
    }

    /// The text of [`Machine::log_file`].
    pub fn log(&self) -> String {
        fs::read(self.log_file()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
    }

    /// Pastes a printed line into this machine's shell, as an operator would, with `more` at its
    /// end. The shell reads it from standard input, so that nothing of it is in an argument list
    /// but what the line itself puts there.
    ///
    /// # Errors
    /// If no shell can be started.
    pub fn paste(&mut self, line: &str, more: &str) -> Result<()> {
        let mut shell = self.command(Path::new("/bin/sh"))?;
        shell.env("PATH", self.path_with_agent()?);
        let script = format!("{line} --rehearse --rehearse-as {} {more}\n", self.hardware);
        self.start(shell, &script)
    }

    /// Runs `muster-agent run` with these arguments besides those of a rehearsal; a token goes in
    /// by standard input.
    ///
    /// # Errors
    /// If it can't be started.
    pub fn run(&mut self, endpoint: &EnrolmentEndpoint, token: Option<&str>, more: &[&str]) -> Result<()> {
        let mut agent = self.command(self.agent()?)?;
        agent.args(["run", "--server", &endpoint.server, "--ca-hash", &endpoint.pin]);
        agent.args(["--rehearse", "--rehearse-as", &self.hardware]);
        if token.is_some() {
            agent.args(["--token-file", "-"]);
        }
        agent.args(more);
        self.start(agent, token.unwrap_or_default())
    }

    /// Starts an agent as the machine's service does after a reboot: it is told nothing.
    ///
    /// # Errors
    /// If it can't be started.
    pub fn run_as_told_before(&mut self) -> Result<()> {
        let mut agent = self.command(self.agent()?)?;
        agent.args(["run", "--rehearse", "--rehearse-as", &self.hardware]);
        self.start(agent, "")
    }

    /// Pastes a printed line into a terminal, as by SSH.
    ///
    /// # Errors
    /// If there is no terminal to be had, which `script` makes.
    pub fn paste_in_terminal(&mut self, line: &str) -> Result<()> {
        let file = self.home.join("pasted");
        fs::write(&file, format!("{line} --rehearse --rehearse-as {}\n", self.hardware))?;
        let mut terminal = self.command(Path::new("script"))?;
        terminal.env("PATH", self.path_with_agent()?).env("SHELL", "/bin/sh");
        terminal.args(["-q", "-f", "-c", &format!("sh {}", file.display()), "/dev/null"]);
        self.start(terminal, "")
    }

    /// Takes the terminal away from whatever runs in it: SIGHUP, and nothing can be written any
    /// more.
    ///
    /// # Errors
    /// If there is none.
    pub fn close_terminal(&mut self) -> Result<()> {
        let lock = fs::read_to_string(self.state_dir().join("agent.lock"))?;
        let agent = lock.split_whitespace().next().and_then(|number| number.parse().ok()).and_then(Pid::from_raw);
        // The agent is in a session of its own, so this reaches the terminal alone.
        self.process.take().context("there is no terminal")?.kill()?;
        self.left_alone = Some(LeftAlone(agent.context("no agent runs")?));
        Ok(())
    }

    fn agent(&self) -> Result<&Path> {
        Ok(match &self.agent {
            Some(agent) => agent,
            None => &binaries()?.agent,
        })
    }

    fn path_with_agent(&self) -> Result<String> {
        let agents = self.agent()?.parent().context("the agent lies nowhere")?;
        Ok(format!("{}:{}", agents.display(), std::env::var("PATH").unwrap_or_default()))
    }

    fn command(&self, program: &Path) -> Result<Command> {
        let mut command = match &self.namespace {
            Some(namespace) => command_in(namespace, program, &self.home)?,
            None => command(program, &self.home),
        };
        command.env("MUSTER_AGENT_STATE_DIR", self.state_dir()).env("MUSTER_LOG", "info");
        if let Some(clock) = &self.clock {
            clock.rule(&mut command);
        }
        Ok(command)
    }

    fn start(&mut self, command: Command, input: &str) -> Result<()> {
        // The one before is dead or dies now: a machine has one agent.
        self.process = None;
        self.process = Some(Process::start(command, input, &self.log_file())?);
        Ok(())
    }

    /// SIGKILL, if it runs. True if it did.
    ///
    /// # Errors
    /// If it can't be killed.
    pub fn kill(&mut self) -> Result<bool> {
        let was_alone = self.left_alone.take().is_some();
        let Some(process) = &mut self.process else { return Ok(was_alone) };
        let ran = process.ended()?.is_none();
        process.kill()?;
        // The agent of a pasted line is a child of the shell, and may end later than the shell.
        if let Ok(lock) = fs::File::open(self.state_dir().join("agent.lock")) {
            eventually("the end of the agent", crate::SOON, || lock.try_lock().map_err(|error| error.to_string()))?;
            lock.unlock()?;
        }
        Ok(ran)
    }

    /// SIGSTOP: it says nothing more and closes no connection, as a machine that has lost power.
    ///
    /// # Errors
    /// If it was not started.
    pub fn freeze(&mut self) -> Result<()> {
        self.process.as_mut().context("the agent was not started")?.signal(Signal::STOP)
    }

    /// Its exit code, if its agent has ended.
    ///
    /// # Errors
    /// If it was not started.
    pub fn ended(&mut self) -> Result<Option<i32>> {
        self.process.as_mut().context("the agent was not started")?.ended()
    }

    /// Waits until its agent ends by itself and gives its exit code.
    ///
    /// # Errors
    /// If it does not end.
    pub fn wait_end(&mut self, within: Duration) -> Result<i32> {
        let process = self.process.as_mut().context("the agent was not started")?;
        process.wait(within).with_context(|| self.name.clone())
    }

    /// Waits until its log has a line with all of `words`, and gives that line.
    ///
    /// # Errors
    /// If there is none in time.
    pub fn wait_log(&self, within: Duration, words: &[&str]) -> Result<String> {
        eventually(&format!("{}: a log line with {words:?}", self.name), within, || {
            let log = self.log();
            let found = log.lines().find(|line| words.iter().all(|word| line.contains(word)));
            found.map(str::to_owned).ok_or_else(|| tail(&self.log_file()))
        })
    }

    /// What it rehearsed: `<attempt> <step>` or `<attempt> <step> reset`, in order.
    pub fn rehearsed(&self) -> Vec<String> {
        let log = fs::read_to_string(self.state_dir().join("rehearsal.log")).unwrap_or_default();
        log.lines().map(str::to_owned).collect()
    }

    /// The fingerprint of its first identity key, as its console shows it.
    ///
    /// # Errors
    /// If it has none.
    pub fn fingerprint(&self) -> Result<String> {
        Ok(Keyring::open(&self.state_dir())?.key(1)?.fingerprint().to_string())
    }

    /// The same for an agent that may just have been started.
    ///
    /// # Errors
    /// If it makes no key soon.
    pub fn fingerprint_soon(&self) -> Result<String> {
        let key = self.state_dir().join("identity-1.key");
        let made = || if key.exists() { Ok(()) } else { Err(tail(&self.log_file())) };
        eventually(&format!("{}: an identity key", self.name), SOON, made)?;
        self.fingerprint()
    }

    /// Loses its disk: keys, certificate and journal.
    ///
    /// # Errors
    /// If they can't be removed.
    pub fn lose_state(&mut self) -> Result<()> {
        self.kill()?;
        Ok(fs::remove_dir_all(self.state_dir())?)
    }
}
