//! The `[backups]` section: scheduled backups of the fleet.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_backup_store::Location;
use muster_secrets::backup::Recipient;
use serde::{Deserialize, Serialize};

use crate::config::Span;

/// The shortest interval between backups. It keeps a typo from flooding the audit log.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The settings of scheduled backups. All voters need the same values, except for the 2 files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Backups {
    /// The directory or S3 URL that receives the backups. Without it, none are taken.
    pub destination: Option<Location>,
    /// The age recipient (public key) that backups are encrypted to.
    pub recipient: Option<String>,
    /// The time between backups.
    pub interval: Span,
    /// The number of this fleet's backups to keep at the destination.
    pub keep: NonZeroUsize,
    /// The file with the S3 credentials. Defaults to the `AWS_*` environment variables.
    pub s3_credentials_file: Option<PathBuf>,
    /// The PEM file with the S3 server's CA. Defaults to the host's CA bundle.
    pub s3_ca_file: Option<PathBuf>,
}

impl Default for Backups {
    fn default() -> Self {
        // 4 backups a day for a week.
        let (interval, keep) = (Span::seconds(6 * 3600), NonZeroUsize::new(28).expect("28 is not 0"));
        Self { destination: None, recipient: None, interval, keep, s3_credentials_file: None, s3_ca_file: None }
    }
}

impl Backups {
    /// Validates the section. An error has the key and the problem, and never quotes the value.
    pub(crate) fn check(&self, data_dir: &Path) -> Result<(), (&'static str, &'static str)> {
        if self.recipient.as_ref().is_some_and(|recipient| recipient.parse::<Recipient>().is_err()) {
            return Err(("recipient", "must be the public key (age1…) that `muster fleet backup key FILE` prints"));
        }
        if self.interval.duration() < INTERVAL_MIN {
            return Err(("interval", "must be at least 1s"));
        }
        match (&self.destination, &self.recipient) {
            (Some(_), None) => {
                Err(("destination", "needs backups.recipient, which `muster fleet backup key FILE` prints"))
            }
            (Some(location), _) if location.directory().is_some_and(|path| path.starts_with(data_dir)) => {
                Err(("destination", "must not be in the data directory: the backups would be lost with the data"))
            }
            _ => Ok(()),
        }
    }
}
