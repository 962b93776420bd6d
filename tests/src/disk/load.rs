//! Runs the `storage_load` binary, which proposes serial numbers through Raft and reports each
//! acknowledgement.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::Variable;

/// Maximum lifetime of the process, so that a hang fails the test. Some runs take seconds on a busy
/// machine.
const LIFE_MAX: Duration = Duration::from_secs(120);

/// A running `storage_load` process. It is killed on drop or when it exceeds its maximum lifetime.
pub struct Load {
    child: Child,
    lines: BufReader<ChildStdout>,
    _stdin: ChildStdin,
    /// Dropping this sender cancels the watchdog thread.
    _watchdog: Sender<()>,
}

/// Parameters for starting a `storage_load` process.
pub struct Setup<'a> {
    /// Path of the `storage_load` binary.
    pub program: &'a Path,
    /// The process's data directory.
    pub disk: &'a Path,
    /// Environment variables for the fault-injection shim. Empty for a normal disk.
    pub variables: Vec<Variable>,
}

impl Load {
    /// Starts `storage_load` with a watchdog.
    ///
    /// # Errors
    /// Fails if the process cannot be spawned.
    pub fn start(setup: Setup<'_>) -> Result<Self> {
        let Setup { program, disk, variables } = setup;
        let mut command = Command::new(program);
        command.arg(disk).env("RUST_BACKTRACE", "0");
        command.envs(variables.into_iter().map(|(name, value)| (OsString::from(name), value)));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let stdin = child.stdin.take().context("no standard input")?;
        let lines = BufReader::new(child.stdout.take().context("no standard output")?);
        let (leash, let_go) = channel();
        let pid = Pid::from_child(&child);
        std::thread::spawn(move || {
            if let_go.recv_timeout(LIFE_MAX) == Err(RecvTimeoutError::Timeout) {
                let _ = kill_process(pid, Signal::KILL);
            }
        });
        Ok(Self { child, lines, _stdin: stdin, _watchdog: leash })
    }

    /// Returns the next output line, or `None` once the process has exited.
    ///
    /// # Errors
    /// Fails on a read error or if a serial was applied twice.
    pub fn next_line(&mut self) -> Result<Option<String>> {
        let mut line = String::new();
        let bytes = self.lines.read_line(&mut line)?;
        ensure!(bytes == 0 || !line.starts_with("twice"), "a serial number was applied twice: {line}");
        Ok((bytes > 0).then(|| line.trim_end().to_owned()))
    }

    /// Reads the output up to `ready` and returns the serials recovered at startup.
    ///
    /// # Errors
    /// Fails if the process exits before it is ready.
    pub fn read_until_ready(&mut self) -> Result<BTreeSet<u64>> {
        let mut stored = Vec::new();
        loop {
            match self.next_line()?.as_deref() {
                Some("ready") => return Ok(stored.into_iter().collect()),
                Some(line) => stored.extend(serial_in(line, "have")?),
                None => bail!("failed to open the store: {}", self.child.wait()?),
            }
        }
    }

    /// Waits until `acks` serials are acknowledged and returns them.
    ///
    /// # Errors
    /// Fails if the process exits first.
    pub fn read_acks(&mut self, acks: u64) -> Result<BTreeSet<u64>> {
        let mut acknowledged = BTreeSet::new();
        while (acknowledged.len() as u64) < acks {
            let line = self.next_line()?.context("the process exited unexpectedly")?;
            acknowledged.extend(serial_in(&line, "ack")?);
        }
        Ok(acknowledged)
    }

    /// Kills the process and returns the acknowledged serials that were not read yet.
    ///
    /// # Errors
    /// Fails if the process cannot be killed or its output cannot be read.
    pub fn kill(mut self) -> Result<BTreeSet<u64>> {
        self.child.kill()?;
        let mut acknowledged = BTreeSet::new();
        while let Some(line) = self.next_line()? {
            acknowledged.extend(serial_in(&line, "ack")?);
        }
        Ok(acknowledged)
    }

    /// Waits for the process to exit.
    ///
    /// # Errors
    /// Returns any OS error from waiting.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        Ok(self.child.wait()?)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Parses the serial from a line of the form `<word> <serial>`. Returns `None` for other lines.
///
/// # Errors
/// Fails if the serial is not a number.
pub fn serial_in(line: &str, word: &str) -> Result<Option<u64>> {
    match line.split_once(' ') {
        Some((first, serial)) if first == word => Ok(Some(serial.parse()?)),
        _ => Ok(None),
    }
}
