//! The result of a restore drill.

use muster_model::snapshot_copy::split_drill_summary;
use serde::{Deserialize, Serialize};

use crate::message::Message;

/// A restore drill that has passed or failed. One that was skipped has no such record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drill {
    /// The number of the snapshot.
    pub snapshot: u64,
    /// When the drill ended, in Unix milliseconds.
    pub ended_ms: u64,
    /// Whether the drill has read everything that a copy can read.
    pub has_passed: bool,
    /// The agent's summary or error, quoted as untrusted.
    pub evidence: Message,
}

impl Drill {
    /// Returns what the drill has checked, or the cause of its failure, and what it could not check.
    pub fn findings(&self) -> (&str, &str) {
        let text = self.evidence.quoted_text().unwrap_or_default();
        if self.has_passed { split_drill_summary(text) } else { (text, "") }
    }
}
