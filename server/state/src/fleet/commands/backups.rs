//! The commands that schedule, request and record backups.

use serde::{Deserialize, Serialize};

use crate::{
    Change, Digest, Refusal, State,
    fleet::backups::{BackupSchedule, StoredBackup},
    message::msg,
    state::Context,
};

/// The maximum length of a stored error or location, in characters. Longer text is truncated.
const TEXT_MAX: usize = 1024;

impl State {
    /// Asks the leader to take a backup now. Returns `false` if no voter has a backup schedule.
    pub(crate) fn request_backup(&mut self) -> bool {
        let is_scheduled = self.backup_schedules().any(|(_, schedule)| schedule.is_some());
        if is_scheduled {
            self.backups.requested += 1;
            self.changes.push(Change::Fleet);
        }
        is_scheduled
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
