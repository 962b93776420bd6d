//! The agent's status for the local console, stored in a small file in the state directory that is
//! replaced on every change.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use crate::host::clock::unix_ms;

const FILE: &str = "status.json";

/// The human-readable status of the agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// The fingerprint of the machine's key, which a user verifies before approval.
    pub key: String,
    /// The configured server addresses.
    pub servers: Vec<String>,
    /// The name of this machine's cluster. Empty until a server assigns one.
    pub cluster: String,
    /// This machine's node name. Empty until a server assigns one.
    pub node: String,
    /// The node's lifecycle phase, as reported by a server. Until a server reports one, this
    /// describes what the agent is doing.
    pub phase: String,
    /// A message that explains what the agent is waiting for.
    pub message: String,
    /// The time of the last phase change, in milliseconds since the Unix epoch.
    pub since_ms: u64,
}

impl Status {
    /// Reads the last status written to `state_dir`. Returns `None` if it is missing or invalid.
    pub fn read(state_dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(state_dir.join(FILE)).ok()?).ok()
    }
}

/// The status file and its current content. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct StatusFile {
    /// The file's path, or `None` when simulating many machines, where the file is not needed.
    path: Option<PathBuf>,
    now: Arc<Mutex<Status>>,
}

impl StatusFile {
    pub(crate) fn in_dir(state_dir: &Path) -> Self {
        Self { path: Some(state_dir.join(FILE)), now: Arc::default() }
    }

    /// Applies `change` to the agent's status, and rewrites the status file if the status changed.
    /// A write error is not fatal.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Status)) {
        let Some(path) = &self.path else { return };
        let mut now = self.now.lock().unwrap_or_else(PoisonError::into_inner);
        let before = now.clone();
        change(&mut now);
        if now.phase != before.phase {
            now.since_ms = unix_ms();
        }
        if *now != before {
            // The rename gives readers a complete file. No fsync is needed: after a power cut it is
            // written again.
            let new = path.with_extension("new");
            let written = serde_json::to_vec(&*now).map_err(Into::into).and_then(|text| fs::write(&new, text));
            if let Err(error) = written.and_then(|()| fs::rename(&new, path)) {
                tracing::debug!(%error, "cannot write the console status file");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn updating_the_status_message_does_not_change_the_time_at_which_the_phase_started() {
        let dir = tempfile::tempdir().unwrap();
        let file = StatusFile::in_dir(dir.path());
        assert_eq!(Status::read(dir.path()), None);
        file.update(|now| now.phase = "PendingApproval".into());
        let first = Status::read(dir.path()).unwrap();
        file.update(|now| now.message = "compare the fingerprint".into());
        let second = Status::read(dir.path()).unwrap();
        assert_eq!((second.since_ms, second.message.as_str()), (first.since_ms, "compare the fingerprint"));
        assert!(first.since_ms > 0);
    }
}
