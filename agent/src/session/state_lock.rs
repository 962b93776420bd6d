//! Ensures that only one agent uses a state directory at a time. Otherwise 2 agents would share one
//! identity and join twice.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use muster_common::files;

/// The name of the lock file in the state directory. The file contains the agent's process ID and a
/// random ID for its current run.
const FILE: &str = "agent.lock";

/// How long to wait for a killed agent to exit. A process in `syncfs` keeps its lock until the call
/// returns, even after SIGKILL.
const EXIT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// An exclusive lock on a state directory. The kernel releases it when the process exits, even
/// after a crash.
#[derive(Debug)]
pub struct StateLock {
    _file: File,
}

/// An error while locking a state directory.
#[derive(Debug, thiserror::Error)]
pub enum StateLockError {
    /// Another agent holds the lock.
    #[error(
        "another agent is already running: process {process} uses {}. Stop it first: `systemctl stop \
         muster-agent`, or `kill {process}`",
        dir.display()
    )]
    InUse {
        /// The state directory.
        dir: PathBuf,
        /// The ID of the process that holds the lock.
        process: String,
    },
    /// The lock file could not be created, locked or written.
    #[error("cannot use {}: {source}", path.display())]
    Disk {
        /// The path of the lock file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl StateLock {
    /// Locks `dir`, creating it with mode 0700 if necessary. Writes the process ID and `instance`,
    /// a random ID for this run of the agent, to the lock file.
    ///
    /// # Errors
    /// Returns a [`StateLockError`] if another agent holds the lock, or on an I/O error.
    pub fn acquire(dir: &Path, instance: u64) -> Result<Self, StateLockError> {
        let path = dir.join(FILE);
        let disk = |source| StateLockError::Disk { path: path.clone(), source };
        files::make_directory(dir, 0o700).map_err(disk)?;
        let open = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&path);
        let mut file = open.map_err(disk)?;
        let deadline = Instant::now() + EXIT_TIMEOUT;
        let locked = loop {
            // Checked first, because the holder may finish exiting between the two checks.
            let is_exiting = read_field(dir, 0).is_some_and(|process| is_exiting(&process));
            match file.try_lock() {
                Err(TryLockError::WouldBlock) if is_exiting && Instant::now() < deadline => sleep(POLL_INTERVAL),
                locked => break locked,
            }
        };
        match locked {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let process = read_field(dir, 0).unwrap_or_else(|| "(unknown)".to_owned());
                return Err(StateLockError::InUse { dir: dir.to_owned(), process });
            }
            Err(TryLockError::Error(source)) => return Err(disk(source)),
        }
        let words = format!("{} {instance}\n", std::process::id());
        file.set_len(0).and_then(|()| file.write_all(words.as_bytes())).map_err(disk)?;
        Ok(Self { _file: file })
    }

    /// Returns the instance ID (a random ID for one run of the agent) of the agent that holds the
    /// lock on `dir`, or held it last.
    pub fn instance(dir: &Path) -> Option<u64> {
        read_field(dir, 1)?.parse().ok()
    }
}

/// Checks whether a process has received SIGKILL or its main thread has exited (proc_pid_status(5)).
fn is_exiting(process: &str) -> bool {
    const SIGKILL_MASK: u64 = 1 << 8;
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    status.lines().filter_map(|line| line.split_once(":\t")).any(|(name, value)| match name {
        "State" => value.starts_with('Z'),
        "SigPnd" | "ShdPnd" => u64::from_str_radix(value, 16).is_ok_and(|pending| pending & SIGKILL_MASK != 0),
        _ => false,
    })
}

fn read_field(dir: &Path, at: usize) -> Option<String> {
    let text = fs::read_to_string(dir.join(FILE)).ok()?;
    text.split_whitespace().nth(at).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_agent_waits_until_a_killed_agent_has_released_the_lock() {
        let dir = tempfile::tempdir().unwrap();
        let held = StateLock::acquire(dir.path(), 1).unwrap();
        // A killed child that is not yet reaped stands in for the holder.
        let mut killed = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        fs::write(dir.path().join(FILE), format!("{} 1\n", killed.id())).unwrap();
        assert!(StateLock::acquire(dir.path(), 2).is_err(), "a running holder is not awaited");
        killed.kill().unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                sleep(POLL_INTERVAL * 4);
                drop(held);
            });
            StateLock::acquire(dir.path(), 2).unwrap();
        });
        killed.wait().unwrap();
    }

    #[test]
    fn second_agent_is_rejected_until_lock_is_released() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        let first = StateLock::acquire(&state, 1).unwrap();
        let refused = StateLock::acquire(&state, 2).unwrap_err().to_string();
        assert!(
            refused.contains(&format!("process {}", std::process::id())) && refused.contains("systemctl stop"),
            "{refused}"
        );
        assert_eq!(StateLock::instance(&state), Some(1));
        drop(first);
        StateLock::acquire(&state, 2).unwrap();
        assert_eq!(StateLock::instance(&state), Some(2));
    }
}
