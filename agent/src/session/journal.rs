//! The on-disk record of the steps that this machine has started and finished. It is written before
//! the agent acts, so that work resumes after a crash or reboot.
//!
//! The journal contains no secrets, only step names, paths and redacted messages.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use muster_common::files;
use serde::{Deserialize, Serialize};

use crate::instruction::{JobKind, Key};
use crate::preflight::JoinProgress;
use crate::report::{Failure, Observations};

/// The journal's format version, incremented on every incompatible change.
const FORMAT: u32 = 4;

/// The recorded state of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "state")]
pub enum State {
    /// The job was started but has no result yet. This state is saved just before the job runs, so
    /// a crash may have occurred at any point of the job.
    Started {
        /// The last kubeadm phase observed. Informational only.
        phase: String,
    },
    /// The job succeeded and must never run again.
    Succeeded {
        /// What the job observed, such as the etcd members or the Node's status. Sent to the server
        /// with the result.
        seen: Observations,
        /// The job's duration in milliseconds.
        elapsed_ms: u64,
        /// Whether a server has acknowledged the result.
        reported: bool,
    },
    /// The job failed. It runs again only in a new join attempt.
    Failed {
        /// The cause of the failure.
        failure: Failure,
        /// The job's duration in milliseconds.
        elapsed_ms: u64,
        /// Whether a server has acknowledged the result.
        reported: bool,
    },
}

impl State {
    /// Returns whether the job has succeeded or failed.
    pub const fn is_terminal(&self) -> bool {
        !matches!(self, State::Started { .. })
    }

    /// Returns whether the job has a result that no server has acknowledged yet.
    pub const fn is_unreported(&self) -> bool {
        matches!(self, State::Succeeded { reported: false, .. } | State::Failed { reported: false, .. })
    }
}

/// The journal record of one job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The kind of job.
    pub kind: JobKind,
    /// The job's state.
    #[serde(flatten)]
    pub state: State,
}

/// The agent's persistent state, apart from its identity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Journal {
    /// The ID of the node that this journal belongs to. Empty before the first enrolment.
    pub node: String,
    /// The number of the machine's current attempt to join the cluster. It never decreases.
    pub attempt: u32,
    /// The job records, by join attempt and step ID.
    pub entries: BTreeMap<Key, Entry>,
    /// The number of the attempt to join the cluster during which the machine was modified. `None`
    /// if the machine is unmodified or has since been reset.
    pub changed_by: Option<u32>,
    /// The kind of the join step that was started but has not succeeded. Cleared when the machine
    /// is reset.
    pub unfinished: Option<JobKind>,
    /// Whether this machine has joined its cluster.
    pub joined: bool,
    /// The path of the kubeadm configuration for the current join attempt.
    pub config_path: Option<String>,
    /// The paths of temporary credential files that still have to be deleted.
    pub transient_files: Vec<String>,
}

/// The format version field of a journal file. It is parsed first, because it is readable in every
/// version of the format.
#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

/// The serialised form of a journal. The entries are a list, because JSON has no composite keys.
#[derive(Serialize, Deserialize)]
struct StoredJournal {
    format: u32,
    node: String,
    attempt: u32,
    changed_by: Option<u32>,
    unfinished: Option<JobKind>,
    joined: bool,
    config_path: Option<String>,
    transient_files: Vec<String>,
    entries: Vec<StoredEntry>,
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    #[serde(flatten)]
    key: Key,
    #[serde(flatten)]
    entry: Entry,
}

impl Journal {
    /// Returns the join attempt as the machine's facts state it.
    pub(super) fn claimed_attempt(&self) -> u16 {
        self.attempt.try_into().unwrap_or(u16::MAX)
    }

    /// Serialises the journal to its on-disk JSON form.
    pub fn to_json(&self) -> Vec<u8> {
        let stored = StoredJournal {
            format: FORMAT,
            node: self.node.clone(),
            attempt: self.attempt,
            changed_by: self.changed_by,
            unfinished: self.unfinished,
            joined: self.joined,
            config_path: self.config_path.clone(),
            transient_files: self.transient_files.clone(),
            entries: self
                .entries
                .iter()
                .map(|(key, entry)| StoredEntry { key: key.clone(), entry: entry.clone() })
                .collect(),
        };
        // Maps with string keys, numbers, strings and lists only: this cannot fail.
        serde_json::to_vec_pretty(&stored).unwrap_or_default()
    }

    /// Returns this journal if it belongs to the node `id`, or else a new journal for that node.
    ///
    /// A new journal inherits only two things: which temporary files must still be deleted, and
    /// whether an incomplete join requires the machine to be reset.
    #[must_use]
    pub fn for_node(self, id: &str) -> Self {
        if self.node == id {
            return self;
        }
        let is_half_done = self.has_partial_join();
        // Attempts are counted from 1, so attempt 0 is always an earlier one.
        Self {
            node: id.to_owned(),
            changed_by: is_half_done.then_some(0),
            transient_files: self.transient_files,
            ..Self::default()
        }
    }

    /// Returns whether an unfinished join has left changes on the machine.
    pub const fn has_partial_join(&self) -> bool {
        self.changed_by.is_some() && !self.joined
    }

    /// Returns the progress of this machine's join.
    pub const fn join_progress(&self) -> JoinProgress {
        JoinProgress { joined: self.joined, begun: self.changed_by.is_some() || self.unfinished.is_some() }
    }

    /// Records that the machine belongs to no cluster, and has no files from a join.
    pub fn mark_clean(&mut self) {
        (self.joined, self.changed_by, self.unfinished) = (false, None, None);
    }

    /// Parses the output of [`Journal::to_json`].
    ///
    /// # Errors
    /// Fails if the data is corrupt or has an unsupported format version.
    pub fn from_json(bytes: &[u8]) -> Result<Self, JournalError> {
        // Check the version first, so that another format is not reported as corruption.
        let FormatOnly { format } = serde_json::from_slice(bytes).map_err(JournalError::Unreadable)?;
        if format != FORMAT {
            return Err(JournalError::Format { found: format });
        }
        let stored: StoredJournal = serde_json::from_slice(bytes).map_err(JournalError::Unreadable)?;
        Ok(Self {
            node: stored.node,
            attempt: stored.attempt,
            changed_by: stored.changed_by,
            unfinished: stored.unfinished,
            joined: stored.joined,
            config_path: stored.config_path,
            transient_files: stored.transient_files,
            entries: stored.entries.into_iter().map(|stored| (stored.key, stored.entry)).collect(),
        })
    }
}

/// An error while loading or saving the journal. An unreadable journal is never treated as empty,
/// because jobs would then run twice.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The file could not be read or written.
    #[error("cannot read or write {}: {source}", path.display())]
    Disk {
        /// The path of the journal.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file is not a valid journal.
    #[error("the agent's journal.json is damaged: {0}")]
    Unreadable(serde_json::Error),
    /// The journal was written by an agent with a different format version.
    #[error(
        "journal.json has format {found}, but this agent supports only {FORMAT}; run the agent version that wrote \
         it. Use `muster-agent reset` only to remove this machine from its cluster"
    )]
    Format {
        /// The format version in the file.
        found: u32,
    },
}

/// The file in which the journal is stored.
#[derive(Debug, Clone)]
pub struct JournalFile {
    path: PathBuf,
}

impl JournalFile {
    /// Returns the journal file in `state_dir`.
    pub fn in_dir(state_dir: &Path) -> Self {
        Self { path: state_dir.join("journal.json") }
    }

    /// Loads the journal. Returns an empty journal if the file does not exist.
    ///
    /// # Errors
    /// Returns a [`JournalError`] if the file is unreadable, corrupt or has an unsupported format.
    pub fn load(&self) -> Result<Journal, JournalError> {
        match std::fs::read(&self.path) {
            Ok(bytes) => Journal::from_json(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Journal::default()),
            Err(source) => Err(JournalError::Disk { path: self.path.clone(), source }),
        }
    }

    /// Writes the journal atomically and durably.
    ///
    /// # Errors
    /// Returns [`JournalError::Disk`] on an I/O error.
    pub fn save(&self, journal: &Journal) -> Result<(), JournalError> {
        files::replace(&self.path, 0o600, &journal.to_json())
            .map_err(|source| JournalError::Disk { path: self.path.clone(), source })
    }
}

#[cfg(test)]
mod tests {
    use muster_model::Cause;

    use super::*;

    fn mk_journal() -> Journal {
        let key = |step: &str| Key { attempt: 2, step: step.to_owned() };
        let entry = |kind, state| Entry { kind, state };
        Journal {
            node: "node-1".to_owned(),
            attempt: 2,
            changed_by: Some(2),
            unfinished: Some(JobKind::JoinPrepare),
            joined: false,
            config_path: Some("/etc/muster/join.yaml".to_owned()),
            transient_files: vec!["/etc/muster/join.yaml".to_owned()],
            entries: BTreeMap::from([
                (key("prepare"), entry(JobKind::JoinPrepare, State::Started { phase: "certs".to_owned() })),
                (
                    key("etcd-join"),
                    entry(
                        JobKind::JoinEtcd,
                        State::Failed {
                            failure: Failure::untouched(Cause::TooManyLearners, "full"),
                            elapsed_ms: 7,
                            reported: true,
                        },
                    ),
                ),
                (
                    key("ready"),
                    entry(
                        JobKind::WaitReady,
                        State::Succeeded { seen: Observations::default(), elapsed_ms: 1, reported: false },
                    ),
                ),
            ]),
        }
    }

    #[test]
    fn journal_round_trips_through_disk() {
        let dir = tempfile::tempdir().unwrap();
        let file = JournalFile::in_dir(dir.path());
        assert_eq!(file.load().unwrap(), Journal::default());
        file.save(&mk_journal()).unwrap();
        assert_eq!(file.load().unwrap(), mk_journal());
    }

    #[test]
    fn journal_still_records_an_incomplete_join_after_the_node_id_changes() {
        let half_done = mk_journal();
        assert_eq!(half_done.clone().for_node("node-1"), half_done);
        let other = half_done.clone().for_node("node-2");
        assert_eq!((other.node.as_str(), other.attempt, other.entries.len()), ("node-2", 0, 0));
        assert_eq!((other.changed_by, &other.transient_files), (Some(0), &half_done.transient_files));
        assert!(other.join_progress().begun);
        let joined = Journal { joined: true, ..half_done };
        assert_eq!(joined.for_node("node-2").join_progress(), JoinProgress::default());
    }

    #[test]
    fn corrupt_or_incompatible_journal_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let file = JournalFile::in_dir(dir.path());
        std::fs::write(dir.path().join("journal.json"), b"{").unwrap();
        assert!(matches!(file.load(), Err(JournalError::Unreadable(_))));
        let newer = String::from_utf8(mk_journal().to_json()).unwrap().replace("\"format\": 4", "\"format\": 9");
        std::fs::write(dir.path().join("journal.json"), newer).unwrap();
        assert!(matches!(file.load(), Err(JournalError::Format { found: 9 })));
        assert!(matches!(Journal::from_json(br#"{"format":3,"entries":7}"#), Err(JournalError::Format { found: 3 })));
    }
}
