//! Scheduled backups: which servers are configured for them, and the result of the last attempt.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Digest, State, record::ServerStatus};

/// The number of intervals without a backup after which backups are overdue, as for etcd snapshots.
const OVERDUE_INTERVALS: u64 = 3;

/// The state of the fleet's scheduled backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Backups {
    /// The schedule of each server that has a backup destination, by server ID.
    pub schedules: BTreeMap<u64, BackupSchedule>,
    /// When the first of the current schedules was recorded, in Unix milliseconds.
    pub enabled_ms: u64,
    /// The number of times that a user, a rollout or a withdrawal of access has requested a backup.
    pub requested: u64,
    /// The number of requests that were followed by a finished attempt.
    pub answered: u64,
    /// When the last attempt started, in Unix milliseconds. No two attempts have the same value.
    pub started_ms: u64,
    /// The last backup that was read back intact.
    pub last: Option<StoredBackup>,
    /// When the last backup that had every cluster's etcd snapshot was started, in Unix milliseconds.
    pub complete_ms: u64,
    /// The error of the last finished attempt, if it had one.
    pub error: Option<String>,
}

/// A summary of one server's `[backups]` settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupSchedule {
    /// The SHA-256 of the settings that must be equal on all voters.
    pub settings: Digest,
    /// The time between backups, in milliseconds.
    pub interval_ms: u64,
}

/// A backup at a destination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredBackup {
    /// The directory or S3 URL, which contains no credentials.
    pub destination: String,
    /// The name of the backup at the destination.
    pub name: String,
    /// When the backup was started, in Unix milliseconds.
    pub taken_ms: u64,
    /// The size of the encrypted backup, in bytes.
    pub bytes: u64,
    /// The SHA-256 of the encrypted backup.
    pub sha256: Digest,
    /// The [`BackupSchedule::settings`] with which it was taken.
    pub settings: Digest,
    /// Whether it has an etcd snapshot of every cluster that has any.
    pub is_complete: bool,
}

impl State {
    /// Returns the ID of each voter, with its backup schedule if it has one.
    pub fn backup_schedules(&self) -> impl Iterator<Item = (u64, Option<&BackupSchedule>)> {
        let voters = self.servers.values().filter(|server| server.approval_status == ServerStatus::Voter);
        voters.map(|server| (server.id, self.backups.schedules.get(&server.id)))
    }

    /// Checks whether no complete backup has succeeded for 3 intervals. Returns `None` if no voter has a
    /// backup schedule.
    pub fn are_backups_overdue(&self, now_ms: u64) -> Option<bool> {
        let interval_ms = self.backup_schedules().filter_map(|(_, schedule)| Some(schedule?.interval_ms)).min()?;
        let since_ms = self.backups.complete_ms.max(self.backups.enabled_ms);
        Some(now_ms.saturating_sub(since_ms) > interval_ms.saturating_mul(OVERDUE_INTERVALS))
    }
}
