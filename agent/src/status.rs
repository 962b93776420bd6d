//! What the running agent says of itself, for the machine's screen: a small file in its state
//! directory that is replaced when something changes.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use crate::clock::unix_ms;

const FILE: &str = "status.json";

/// The machine's progress, in words.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// Fingerprint of the machine's key, which an operator compares.
    pub key: String,
    /// The servers that it was told of.
    pub servers: Vec<String>,
    /// Cluster and name that the fleet gave it; empty before.
    pub cluster: String,
    /// See `cluster`.
    pub node: String,
    /// A phase of the fleet, or what the agent does before it has one.
    pub phase: String,
    /// What it waits for, as a sentence.
    pub message: String,
    /// Since when the phase is this one, milliseconds since the Unix epoch.
    pub since_ms: u64,
}

impl Status {
    /// What the agent that uses this state directory said last; `None` if there was none.
    pub fn read(state_dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(state_dir.join(FILE)).ok()?).ok()
    }
}

/// The status file and its current content. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct StatusFile {
    /// `None` in a rehearsal of many machines, where nobody reads the file.
    path: Option<PathBuf>,
    now: Arc<Mutex<Status>>,
}

impl StatusFile {
    pub(crate) fn in_dir(state_dir: &Path) -> Self {
        Self { path: Some(state_dir.join(FILE)), now: Arc::default() }
    }

    /// Changes the status. A failed write only leaves the screen out of date.
    pub(crate) fn tell(&self, change: impl FnOnce(&mut Status)) {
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
                tracing::debug!(%error, "the machine's screen can't be kept up to date");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_screen_shows_what_was_said_last_and_since_when() {
        let dir = tempfile::tempdir().unwrap();
        let file = StatusFile::in_dir(dir.path());
        assert_eq!(Status::read(dir.path()), None);
        file.tell(|now| now.phase = "PendingApproval".into());
        let first = Status::read(dir.path()).unwrap();
        file.tell(|now| now.message = "compare the fingerprint".into());
        let second = Status::read(dir.path()).unwrap();
        assert_eq!((second.since_ms, second.message.as_str()), (first.since_ms, "compare the fingerprint"));
        assert!(first.since_ms > 0);
    }
}
