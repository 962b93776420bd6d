//! Scheduled backups: which servers are configured for them, and the result of the last attempt.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Change, Digest, Refusal, State, message::msg, record::ServerStatus, state::Context};

/// The number of intervals without a backup after which backups are overdue, as for etcd snapshots.
const OVERDUE_INTERVALS: u64 = 3;
/// The maximum length of a stored error or location, in characters. Longer text is truncated.
const TEXT_MAX: usize = 1024;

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

    /// Asks the leader to take a backup now. Returns `false` if no voter has a backup schedule.
    pub(crate) fn request_backup(&mut self) -> bool {
        let is_scheduled = self.backup_schedules().any(|(_, schedule)| schedule.is_some());
        if is_scheduled {
            self.backups.requested += 1;
            self.changes.push(Change::Fleet);
        }
        is_scheduled
    }

    /// Checks whether no complete backup has succeeded for 3 intervals. Returns `None` if no voter has a
    /// backup schedule.
    pub fn are_backups_overdue(&self, now_ms: u64) -> Option<bool> {
        let interval_ms = self.backup_schedules().filter_map(|(_, schedule)| Some(schedule?.interval_ms)).min()?;
        let since_ms = self.backups.complete_ms.max(self.backups.enabled_ms);
        Some(now_ms.saturating_sub(since_ms) > interval_ms.saturating_mul(OVERDUE_INTERVALS))
    }
}

/// Records a server's backup schedule, or that it has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordBackupSchedule {
    /// The ID of the server.
    pub server: u64,
    /// The server's schedule.
    pub schedule: Option<BackupSchedule>,
}

impl RecordBackupSchedule {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let State { backups, servers, changes, .. } = state;
        let is_member = |id: &u64| servers.get(id).is_some_and(|it| it.approval_status.is_member());
        backups.schedules.retain(|id, _| is_member(id));
        if backups.schedules.is_empty() {
            backups.enabled_ms = context.now_ms;
        }
        match self.schedule.filter(|_| is_member(&self.server)) {
            Some(schedule) => backups.schedules.insert(self.server, schedule),
            None => backups.schedules.remove(&self.server),
        };
        changes.push(Change::Fleet);
        Ok(())
    }
}

/// Asks the leader to take a scheduled backup now. The reply is the value that
/// [`Backups::answered`] reaches when that attempt has finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestBackup {}

impl RequestBackup {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<u64, Refusal> {
        if !state.request_backup() {
            return Err(Refusal::Fleet(msg::no_backup_destination()));
        }
        Ok(state.backups.requested)
    }
}

/// Authorises and audits a scheduled backup, which contains all of the fleet's keys. The leader
/// builds it only after this command is committed. The reply is the new [`Backups::started_ms`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeginBackup {
    /// The SHA-256 of the age recipient that the backup is encrypted to.
    pub key: Digest,
}

impl BeginBackup {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        if state.fleet.is_none() {
            return Err(Refusal::Fleet(msg::no_fleet_to_back_up()));
        }
        state.backups.started_ms = context.now_ms.max(state.backups.started_ms + 1);
        Ok(state.backups.started_ms)
    }
}

/// Records the result of an attempt to take a scheduled backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordBackup {
    /// The value of [`Backups::requested`] before the attempt started.
    pub answers: u64,
    /// The backup, if it was stored and read back intact.
    pub stored: Option<StoredBackup>,
    /// The error, if any. A stored backup has one if it lacks an etcd snapshot or retention failed.
    pub error: Option<String>,
}

impl RecordBackup {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let (backups, truncate) = (&mut state.backups, |text: String| text.chars().take(TEXT_MAX).collect());
        backups.answered = backups.answered.max(self.answers.min(backups.requested));
        backups.error = self.error.map(truncate);
        if let Some(it) = self.stored {
            backups.complete_ms = if it.is_complete { it.taken_ms } else { backups.complete_ms };
            backups.last = Some(StoredBackup { destination: truncate(it.destination), name: truncate(it.name), ..it });
        }
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
