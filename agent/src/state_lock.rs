//! Ensures that only one agent uses a state directory at a time. Otherwise 2 agents would share one
//! identity and join twice.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use muster_common::files;

/// The name of the lock file in the state directory. The file contains the agent's process ID and a
/// random ID for its current run.
const FILE: &str = "agent.lock";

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
        match file.try_lock() {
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

fn read_field(dir: &Path, at: usize) -> Option<String> {
    let text = fs::read_to_string(dir.join(FILE)).ok()?;
    text.split_whitespace().nth(at).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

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
