//! One agent at a time on a state directory: two would fight for one identity, and join twice.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use muster_common::files;

/// The lock file. It holds the process id and the instance id.
const FILE: &str = "agent.lock";

/// The right to use a state directory. The kernel takes it back when the process ends, however it
/// ends.
#[derive(Debug)]
pub struct StateLock {
    _file: File,
}

/// Why a state directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StateLockError {
    /// Another agent does.
    #[error(
        "this machine has its agent already: process {process} uses {}. To run this one, end that one first: `systemctl stop muster-agent`, \
         or `kill {process}`",
        dir.display()
    )]
    InUse {
        /// The directory.
        dir: PathBuf,
        /// The id of the other process.
        process: String,
    },
    /// The disk refused.
    #[error("cannot use {}: {source}", path.display())]
    Disk {
        /// The lock file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
}

impl StateLock {
    /// Locks the directory for the agent `instance` of this process. A missing directory is made
    /// with mode 0700.
    ///
    /// # Errors
    /// [`StateLockError`].
    pub fn take(dir: &Path, instance: u64) -> Result<Self, StateLockError> {
        let path = dir.join(FILE);
        let disk = |source| StateLockError::Disk { path: path.clone(), source };
        files::make_directory(dir, 0o700).map_err(disk)?;
        let open = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&path);
        let mut file = open.map_err(disk)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let process = word(dir, 0).unwrap_or_else(|| "(unknown)".to_owned());
                return Err(StateLockError::InUse { dir: dir.to_owned(), process });
            }
            Err(TryLockError::Error(source)) => return Err(disk(source)),
        }
        let words = format!("{} {instance}\n", std::process::id());
        file.set_len(0).and_then(|()| file.write_all(words.as_bytes())).map_err(disk)?;
        Ok(Self { _file: file })
    }

    /// The instance id of the agent that uses the directory, or used it last.
    pub fn instance(dir: &Path) -> Option<u64> {
        word(dir, 1)?.parse().ok()
    }
}

fn word(dir: &Path, at: usize) -> Option<String> {
    let text = fs::read_to_string(dir.join(FILE)).ok()?;
    text.split_whitespace().nth(at).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_agent_is_refused_by_the_name_of_the_first_until_that_has_ended() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        let first = StateLock::take(&state, 1).unwrap();
        let refused = StateLock::take(&state, 2).unwrap_err().to_string();
        assert!(
            refused.contains(&format!("process {}", std::process::id())) && refused.contains("systemctl stop"),
            "{refused}"
        );
        assert_eq!(StateLock::instance(&state), Some(1));
        drop(first);
        StateLock::take(&state, 2).unwrap();
        assert_eq!(StateLock::instance(&state), Some(2));
    }
}
