//! The steps that this machine has begun and ended. It is written to disk before the agent acts, so
//! that work resumes after a reboot.
//!
//! The journal holds no secret: names of steps, paths, scrubbed messages.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::instruction::{JobKind, Key};
use crate::preflight::Standing;
use crate::report::{Failure, Seen};
use muster_common::files;

/// Grows when an agent can no longer read what the one before wrote.
const FORMAT: u32 = 4;

/// What became of one piece of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "state")]
pub enum State {
    /// The call was about to be made. After a restart, the agent must find out how far it got.
    Started {
        /// The last phase that kubeadm was seen to enter, for people.
        phase: String,
    },
    /// It succeeded and must never be made again.
    Succeeded {
        /// What it saw, for the report.
        seen: Seen,
        /// Its duration in milliseconds.
        elapsed_ms: u64,
        /// A server has recorded it.
        reported: bool,
    },
    /// It failed; only a new attempt makes it again.
    Failed {
        /// The cause of the failure.
        failure: Failure,
        /// Its duration in milliseconds.
        elapsed_ms: u64,
        /// A server has recorded it.
        reported: bool,
    },
}

impl State {
    /// Whether nothing more will happen to it.
    pub const fn is_terminal(&self) -> bool {
        !matches!(self, State::Started { .. })
    }

    /// Whether a server still has to be told.
    pub const fn is_unreported(&self) -> bool {
        matches!(self, State::Succeeded { reported: false, .. } | State::Failed { reported: false, .. })
    }
}

/// One piece of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The work of the step.
    pub kind: JobKind,
    /// What became of it.
    #[serde(flatten)]
    pub state: State,
}

/// Everything that must outlive this process, identity aside.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Journal {
    /// The id of the node that this journal belongs to; empty before the first enrolment.
    pub node: String,
    /// The attempt that this machine works on; it never goes back.
    pub attempt: u32,
    /// By name.
    pub entries: BTreeMap<Key, Entry>,
    /// The attempt whose calls have changed the machine and were not undone by a reset.
    pub changed_by: Option<u32>,
    /// The step of the join that began here and has neither succeeded nor been reset.
    pub unfinished: Option<JobKind>,
    /// This machine is a member of its cluster.
    pub joined: bool,
    /// Where this attempt's kubeadm configuration lies.
    pub config_path: Option<String>,
    /// Paths of the files on this machine that hold credentials of this join.
    pub litter: Vec<String>,
}

/// What every format begins with.
#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

/// The stored form. JSON can't have two-part keys, so the entries are a list.
#[derive(Serialize, Deserialize)]
struct StoredJournal {
    format: u32,
    node: String,
    attempt: u32,
    changed_by: Option<u32>,
    unfinished: Option<JobKind>,
    joined: bool,
    config_path: Option<String>,
    litter: Vec<String>,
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
    /// The bytes on disk.
    pub fn to_json(&self) -> Vec<u8> {
        let stored = StoredJournal {
            format: FORMAT,
            node: self.node.clone(),
            attempt: self.attempt,
            changed_by: self.changed_by,
            unfinished: self.unfinished,
            joined: self.joined,
            config_path: self.config_path.clone(),
            litter: self.litter.clone(),
            entries: self
                .entries
                .iter()
                .map(|(key, entry)| StoredEntry { key: key.clone(), entry: entry.clone() })
                .collect(),
        };
        // Maps with string keys, numbers, strings and lists only: this cannot fail.
        serde_json::to_vec_pretty(&stored).unwrap_or_default()
    }

    /// The journal of node `id`: this one, or a new one if this belongs to another node, because
    /// attempts and steps are counted per node.
    ///
    /// A new journal inherits the files to remove, and a half-done join that needs a reset. It does
    /// not inherit a finished join: the operator who admitted the machine as another node decides
    /// what happens to the old one.
    #[must_use]
    pub fn of_node(self, id: &str) -> Self {
        if self.node == id {
            return self;
        }
        let is_half_done = self.is_half_done();
        // Attempts are counted from 1, so attempt 0 is always an earlier one.
        Self { node: id.to_owned(), changed_by: is_half_done.then_some(0), litter: self.litter, ..Self::default() }
    }

    /// Returns whether a join has changed the machine, and has neither completed nor been reset.
    pub const fn is_half_done(&self) -> bool {
        self.changed_by.is_some() && !self.joined
    }

    /// How far this machine's join has come.
    pub const fn standing(&self) -> Standing {
        Standing { joined: self.joined, begun: self.changed_by.is_some() }
    }

    /// Reads what [`Journal::to_json`] wrote.
    ///
    /// # Errors
    /// If it is not a journal of a format that this agent knows.
    pub fn from_json(bytes: &[u8]) -> Result<Self, JournalError> {
        // The format first: the rest of another format does not parse, and is not damaged.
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
            litter: stored.litter,
            entries: stored.entries.into_iter().map(|stored| (stored.key, stored.entry)).collect(),
        })
    }
}

/// Why a journal cannot be used. An unreadable journal is never taken for an empty one: that would
/// run calls twice.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The disk refused.
    #[error("cannot read or write {}: {source}", path.display())]
    Disk {
        /// The journal's file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// It is not a journal.
    #[error("the journal is damaged: {0}")]
    Unreadable(serde_json::Error),
    /// An agent of another version wrote it.
    #[error(
        "the journal has format {found}, this agent knows {FORMAT}; run the agent that wrote it. Only if this machine is to leave its cluster: `muster-agent reset`"
    )]
    Format {
        /// Its number.
        found: u32,
    },
}

/// The journal's file.
#[derive(Debug, Clone)]
pub struct JournalFile {
    path: PathBuf,
}

impl JournalFile {
    /// The journal of the agent whose state lies in `state_dir`.
    pub fn in_dir(state_dir: &Path) -> Self {
        Self { path: state_dir.join("journal.json") }
    }

    /// What it holds; an absent file is an empty journal.
    ///
    /// # Errors
    /// [`JournalError`].
    pub fn load(&self) -> Result<Journal, JournalError> {
        match std::fs::read(&self.path) {
            Ok(bytes) => Journal::from_json(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Journal::default()),
            Err(source) => Err(JournalError::Disk { path: self.path.clone(), source }),
        }
    }

    /// Replaces it; it is on the disk when this returns.
    ///
    /// # Errors
    /// [`JournalError::Disk`].
    pub fn save(&self, journal: &Journal) -> Result<(), JournalError> {
        files::replace(&self.path, 0o600, &journal.to_json())
            .map_err(|source| JournalError::Disk { path: self.path.clone(), source })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubeadm::Cause;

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
            litter: vec!["/etc/muster/join.yaml".to_owned()],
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
                        State::Succeeded { seen: Seen::default(), elapsed_ms: 1, reported: false },
                    ),
                ),
            ]),
        }
    }

    #[test]
    fn a_journal_survives_the_disk() {
        let dir = tempfile::tempdir().unwrap();
        let file = JournalFile::in_dir(dir.path());
        assert_eq!(file.load().unwrap(), Journal::default());
        file.save(&mk_journal()).unwrap();
        assert_eq!(file.load().unwrap(), mk_journal());
    }

    #[test]
    fn another_node_begins_a_journal_of_its_own_and_a_half_done_join_is_still_to_be_reset() {
        let half_done = mk_journal();
        assert_eq!(half_done.clone().of_node("node-1"), half_done);
        let other = half_done.clone().of_node("node-2");
        assert_eq!((other.node.as_str(), other.attempt, other.entries.len()), ("node-2", 0, 0));
        assert_eq!((other.changed_by, &other.litter), (Some(0), &half_done.litter));
        assert!(other.standing().begun);
        let joined = Journal { joined: true, ..half_done };
        assert_eq!(joined.of_node("node-2").standing(), Standing::default());
    }

    #[test]
    fn a_damaged_or_newer_journal_is_refused_rather_than_forgotten() {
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
