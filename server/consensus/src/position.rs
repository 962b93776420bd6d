//! Raft log positions for detecting a rollback. A client receives a position and later sends it
//! back, so that the server can check whether it has lost that entry.
//!
//! A position also identifies the server process that issued it. Term and index are not enough,
//! because a sole voter reuses both if it is started on an old copy of its data.

use serde::{Deserialize, Serialize};

use crate::types::ServerId;

/// The index of an applied Raft log entry, together with the identity of the server process that
/// applied it.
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
    /// The wall-clock start time of this process, used as its id. A stored counter could repeat if
    /// the data directory were restored from an old copy.
    id: u64,
    /// The last log index at startup, or `None` if this server was not the only voter. Used to
    /// detect that applied entries were lost.
    sole_log_end: Option<u64>,
}

impl Run {
    pub(super) fn new(server: ServerId, started_ms: u64, log_end: Option<u64>, is_only_voter: bool) -> Self {
        Self { server, id: started_ms, sole_log_end: log_end.filter(|_| is_only_voter) }
    }

    pub(super) const fn position(&self, index: u64) -> LogPosition {
        LogPosition { server: self.server, run: self.id, index }
    }

    /// Returns whether a previous process of this server applied the log entry at `seen`, but the
    /// entry was missing at startup. Always returns false if this server was not the only voter.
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
