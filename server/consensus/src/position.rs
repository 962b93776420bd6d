//! Log positions that are given to clients and presented again later, to detect a log that was
//! rolled back.
//!
//! Term and index are not enough: a sole voter that is started on an old copy of its data reuses
//! the same terms and indices.

use serde::{Deserialize, Serialize};

use crate::types::ServerId;

/// The position of an applied log entry, tied to one process run of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    server: ServerId,
    run: u64,
    /// The index of the entry.
    pub index: u64,
}

/// The current run of this server, from process start to exit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    server: ServerId,
    /// Identifies the run by its wall-clock start time. A counter would not work, because it would
    /// be rolled back together with the data directory.
    id: u64,
    /// The last log index at startup if this server was the only voter, and `None` otherwise. Only
    /// a sole voter is certain to have had every applied entry on its own disk.
    sole_log_end: Option<u64>,
}

impl Run {
    pub(super) fn new(server: ServerId, started_ms: u64, log_end: Option<u64>, is_only_voter: bool) -> Self {
        Self { server, id: started_ms, sole_log_end: log_end.filter(|_| is_only_voter) }
    }

    pub(super) const fn position(&self, index: u64) -> LogPosition {
        LogPosition { server: self.server, run: self.id, index }
    }

    /// Returns whether the entry at `seen`, which this server applied before a restart, was missing
    /// from its log at startup. Always false unless this server was the only voter.
    pub(super) fn started_without(&self, seen: LogPosition) -> bool {
        seen.server == self.server && seen.run != self.id && self.sole_log_end.is_some_and(|end| seen.index > end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sole_voter_detects_that_an_entry_applied_before_a_restart_is_missing_from_its_log() {
        let earlier = Run { server: 1, id: 100, sole_log_end: Some(3) };
        let run = Run { id: 200, sole_log_end: Some(10), ..earlier };
        assert!(run.started_without(earlier.position(11)));
        assert!(!run.started_without(earlier.position(10)));
        assert!(!run.started_without(run.position(11)));
        assert!(!run.started_without(Run { server: 2, ..earlier }.position(11)));
        assert!(!Run { sole_log_end: None, ..run }.started_without(earlier.position(11)));
    }
}
