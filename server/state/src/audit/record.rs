//! The audit log, which records privileged actions and the disclosure of secrets.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{Digest, Message};

/// One record of the audit log. Each record holds the SHA-256 of the previous one's JSON line, so
/// changed, removed and reordered records can be detected. [`AuditExport`] renders records for users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRecord {
    /// The sequence number, counted from 1 without gaps.
    pub sequence: u64,
    /// When the action took place, in Unix milliseconds on the replicated state's clock.
    pub at_ms: u64,
    /// The SPIFFE ID of the user or server that acted, or a description of a caller that has none.
    pub by: Message,
    /// The command, e.g. `ApproveNode`.
    pub action: String,
    /// A description of the action's target. It never contains a secret.
    pub what: Message,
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

/// Converts stored audit records, which hold message codes, into readable text for export.
///
/// The exported lines get their own hash chain, so that the export's signature covers the text that
/// users read.
#[derive(Clone, Debug, Default)]
pub struct AuditExport {
    /// The digest of the last exported audit record, before its message codes were converted to
    /// text.
    stored: Digest,
    /// The sequence number and digest of the last exported audit record, after its message codes
    /// were converted to text.
    head: (u64, Digest),
}

impl AuditExport {
    /// Renders the next record. Call this for every record in order, starting with the first.
    pub fn render(&mut self, record: &AuditRecord) -> AuditRecord {
        // Keep a break in the stored chain, so that verification of the export reports it.
        let previous = if record.previous == self.stored { self.head.1 } else { Digest([0xff; 32]) };
        let (by, what) = (record.by.to_string().into(), record.what.to_string().into());
        let rendered = AuditRecord { by, what, previous, ..record.clone() };
        (self.stored, self.head) = (record.digest(), (record.sequence, rendered.digest()));
        rendered
    }

    /// Returns the sequence number and digest of the last rendered record, which the server signs.
    pub fn head(&self) -> (u64, Digest) {
        self.head
    }
}

/// The part of the audit log that is kept in the replicated state: the latest records and the hash
/// of the last one. The whole log is on the servers' disks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditLog {
    /// The sequence number of the last record, or 0 if there is none.
    pub last: u64,
    /// The SHA-256 of the last record's line.
    pub head: Digest,
    /// The latest records, oldest first.
    pub latest: VecDeque<AuditRecord>,
}
