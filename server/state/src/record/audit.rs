//! Who did what, and who was given which secret.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::Digest;

/// One record of the audit log. Its JSON is the exported line, and the next record holds the
/// SHA-256 of that line. So `sha256sum` alone can show that no record was changed, removed or
/// moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRecord {
    /// Counts from 1, without a gap.
    pub sequence: u64,
    /// The fleet's time, milliseconds since 1970.
    pub at_ms: u64,
    /// SPIFFE id of the operator or server that did it, or what else is known of it.
    pub by: String,
    /// The command, e.g. `ApproveNode`.
    pub action: String,
    /// What it was done to, in words. Never holds a secret.
    pub what: String,
    /// SHA-256 of the line before; zeros before the first.
    pub previous: Digest,
}

impl AuditRecord {
    /// The record as one line of JSON, without its end.
    pub fn line(&self) -> String {
        // Numbers and strings can always be serialised.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// SHA-256 of that line.
    pub fn digest(&self) -> Digest {
        Digest(Sha256::digest(self.line()).into())
    }
}

/// The head of the audit log and its latest records. The whole log is on the servers' disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditLog {
    /// Sequence of the last record; 0: there is none.
    pub last: u64,
    /// SHA-256 of its line.
    pub head: Digest,
    /// The latest records, oldest first.
    pub latest: VecDeque<AuditRecord>,
}

impl Default for AuditLog {
    fn default() -> Self {
        Self { last: 0, head: Digest([0; 32]), latest: VecDeque::new() }
    }
}
