//! The audit log, which records privileged actions and the release of secrets.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::Digest;

/// One record of the audit log. Its JSON form is the exported line, and the next record holds that
/// line's SHA-256, so `sha256sum` is enough to verify that no record was changed, removed or
/// reordered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRecord {
    /// The sequence number, counted from 1 without gaps.
    pub sequence: u64,
    /// The state's time of the action, in Unix milliseconds.
    pub at_ms: u64,
    /// The SPIFFE ID of the user or server that acted, or a description of a caller that has none.
    pub by: String,
    /// The command, e.g. `ApproveNode`.
    pub action: String,
    /// A description of the action's target. It never contains a secret.
    pub what: String,
    /// The SHA-256 of the previous line, or all zeros for the first record.
    pub previous: Digest,
}

impl AuditRecord {
    /// Returns the record as one line of JSON, without a trailing newline.
    pub fn line(&self) -> String {
        // Numbers and strings can always be serialised.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the SHA-256 of the record's JSON line.
    pub fn digest(&self) -> Digest {
        Digest(Sha256::digest(self.line()).into())
    }
}

/// The head of the audit log and its latest records. The whole log is on the servers' disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditLog {
    /// The sequence number of the last record, or 0 if there is none.
    pub last: u64,
    /// The SHA-256 of the last record's line.
    pub head: Digest,
    /// The latest records, oldest first.
    pub latest: VecDeque<AuditRecord>,
}

impl Default for AuditLog {
    fn default() -> Self {
        Self { last: 0, head: Digest([0; 32]), latest: VecDeque::new() }
    }
}
