//! Problems of the fleet's scheduled backups.

use muster_proto::admin::v1::ScheduledBackups;
use muster_proto::fix;

use super::{FleetView, Kind, Problem, Severity, duration_suffix, truncated_list};

const FLEET: &str = "the fleet";

/// Returns the problems of scheduled backups. A fleet without a destination has none.
pub(super) fn problems(known: &FleetView<'_>) -> Vec<Problem> {
    let Some(backups) = known.status.and_then(|status| status.backups.as_ref()) else { return Vec::new() };
    failure(known, backups).into_iter().chain(mismatch(backups)).collect()
}

fn failure(known: &FleetView<'_>, backups: &ScheduledBackups) -> Option<Problem> {
    let next = fix!["fix the cause, then" => "muster fleet backup now"];
    if !backups.overdue {
        let problem = Problem::new(Kind::BackupFailed, FLEET, "the last backup had an error", &backups.error, next);
        return (!backups.error.is_empty()).then_some(Problem { severity: Severity::Notice.into(), ..problem });
    }
    let what = match &backups.last {
        Some(last) => format!("no scheduled backup has succeeded{}", duration_suffix(known.since(last.taken.as_ref()))),
        None => "no scheduled backup has succeeded yet".to_owned(),
    };
    let reason = match backups.error.as_str() {
        "" => "an attempt is still running, or the leader has no destination under [backups]",
        error => error,
    };
    Some(Problem::new(Kind::BackupOld, FLEET, &what, reason, next))
}

fn mismatch(backups: &ScheduledBackups) -> Option<Problem> {
    let ids: Vec<String> = backups.unconfigured_servers.iter().map(u64::to_string).collect();
    let (what, reason) = if !ids.is_empty() {
        let ids = truncated_list(ids.iter().map(String::as_str));
        (format!("no backup destination is set on server {ids}"), "no backup is taken while such a server leads")
    } else if backups.settings_differ {
        ("the voters' backup settings differ".to_owned(), "the destination, key or retention changes with the leader")
    } else {
        return None;
    };
    let next = fix![
        "use the same destination, recipient, interval and keep under [backups] on every voter, and \
             restart it";
    ];
    Some(Problem::new(Kind::BackupSettingsMismatch, FLEET, &what, reason, next))
}
