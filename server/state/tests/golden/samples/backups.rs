//! Sample commands and replies of scheduled backups.

use muster_state::command::{BeginBackup, RecordBackup, RecordBackupSchedule, RequestBackup};
use muster_state::record::{BackupSchedule, StoredBackup};
use muster_state::{CommandEnvelope, Digest, Reply};

pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let settings = Digest([5; 32]);
    let schedule = Some(BackupSchedule { settings, interval_ms: 3_600_000 });
    let stored = Some(StoredBackup {
        is_complete: true,
        destination: "s3://backups/muster".into(),
        name: "20261122T000000.000Z-fleet.muster".into(),
        taken_ms: 1_795_305_600_000,
        bytes: 4096,
        sha256: Digest([6; 32]),
        settings,
    });
    vec![
        ("RecordBackupSchedule", RecordBackupSchedule { server: 1, schedule }.into()),
        ("RequestBackup", RequestBackup {}.into()),
        ("BeginBackup", BeginBackup { key: Digest([4; 32]) }.into()),
        ("RecordBackup", RecordBackup { answers: 1, stored, error: Some("AccessDenied".into()) }.into()),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("RecordBackupSchedule", Reply::RecordBackupSchedule(())),
        ("RequestBackup", Reply::RequestBackup(1)),
        ("BeginBackup", Reply::BeginBackup(1_795_305_600_000)),
        ("RecordBackup", Reply::RecordBackup(())),
    ]
}
