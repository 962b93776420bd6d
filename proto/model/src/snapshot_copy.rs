//! The argument and the result of the job `run-snapshot-copy`, which starts etcd and an API server on a stored etcd
//! snapshot, isolated from the live cluster. See docs/clusters/verify-snapshots.md.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{Display, EnumString};

/// The longest time for which a copy stays open, in milliseconds.
pub const OPEN_MS_MAX: u64 = 4 * 3_600_000;
/// Separates what a drill has checked from what it could not check, in its summary.
const UNCHECKED: &str = "; not checked: ";

/// The reason for which a copy runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display, EnumString)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum CopyPurpose {
    /// A restore drill, which lists every resource.
    #[default]
    Drill,
    /// An administrator reads the snapshot's objects.
    Open,
}

/// The argument of the job `run-snapshot-copy`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CopyJob {
    /// The number of the snapshot.
    pub snapshot: u64,
    /// The size of the stored snapshot in bytes, from which the agent derives the memory and disk space that it needs.
    pub bytes: u64,
    /// What the job does with the copy.
    pub purpose: CopyPurpose,
    /// For `open`, how long the copy stays open, in milliseconds.
    pub open_ms: u64,
}

impl CopyJob {
    /// Returns the argument for `purpose`, without a snapshot.
    #[must_use]
    pub fn new(purpose: CopyPurpose) -> Self {
        Self { purpose, ..Self::default() }
    }

    /// Returns the time after which the agent ends the copy. A drill ends before the next hourly snapshot would end it.
    #[must_use]
    pub fn limit(&self) -> std::time::Duration {
        std::time::Duration::from_millis(match self.purpose {
            CopyPurpose::Drill => 50 * 60_000,
            CopyPurpose::Open => 50 * 60_000 + self.open_ms.min(OPEN_MS_MAX),
        })
    }
}

/// Returns the summary of a drill that has passed. `unchecked` names what it could not check, each with the reason.
#[must_use]
pub fn drill_summary(checked: &str, unchecked: &[String]) -> String {
    if unchecked.is_empty() { checked.to_owned() } else { format!("{checked}{UNCHECKED}{}", unchecked.join(", ")) }
}

/// Splits a [`drill_summary`] into what was checked and what was not. The second part is empty after a complete drill.
#[must_use]
pub fn split_drill_summary(summary: &str) -> (&str, &str) {
    summary.split_once(UNCHECKED).unwrap_or((summary, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_separates_what_was_not_checked() {
        let summary = drill_summary("listed 5 objects", &["a (KMS)".to_owned(), "b (KMS)".to_owned()]);
        assert_eq!(split_drill_summary(&summary), ("listed 5 objects", "a (KMS), b (KMS)"));
        assert_eq!(split_drill_summary(&drill_summary("listed 5 objects", &[])), ("listed 5 objects", ""));
    }

    #[test]
    fn no_copy_outlasts_the_timeout_of_its_job() {
        let longest = CopyJob { open_ms: u64::MAX, ..CopyJob::new(CopyPurpose::Open) };
        assert!(longest.limit().as_millis() < u128::from(crate::JobKind::RunSnapshotCopy.limit_ms()));
    }
}
