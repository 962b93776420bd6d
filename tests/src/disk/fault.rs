//! Injectable disk faults.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use super::Variable;

/// A disk fault for one process. A "sync" is an fsync or fdatasync of a file or directory, and
/// syncs are numbered from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The power is cut during the nth sync, which does not complete.
    CutAt(u64),
    /// The sync with this number fails with EIO. As on Linux, the error is reported once per open
    /// handle of the file.
    FailAt(u64),
    /// The first sync of a path that contains this text fails with EIO.
    FailIn(&'static str),
    /// The disk becomes permanently full after this many bytes have been written.
    FullAt(u64),
    /// Syncs are delayed.
    Stall {
        /// The delay added to a sync.
        by: Duration,
        /// Only every nth sync is delayed; 1 delays all of them.
        every: u64,
        /// If set, syncs are delayed only while this file exists.
        only_while: Option<PathBuf>,
    },
}

impl Fault {
    /// Returns the environment variables that configure this fault in the preload shim.
    #[must_use]
    pub fn variables(&self) -> Vec<Variable> {
        let number = |number: u64| OsString::from(number.to_string());
        match self {
            Self::CutAt(at) => vec![("SHIM_CUT_AT", number(*at))],
            Self::FailAt(at) => vec![("SHIM_FAIL_AT", number(*at))],
            Self::FailIn(part) => vec![("SHIM_FAIL_IN", part.into())],
            Self::FullAt(bytes) => vec![("SHIM_FULL_AT", number(*bytes))],
            Self::Stall { by, every, only_while } => {
                let by = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
                let mut variables = vec![("SHIM_STALL_MS", number(by)), ("SHIM_STALL_EVERY", number(*every))];
                variables.extend(only_while.iter().map(|path| ("SHIM_STALL_WHILE", path.clone().into_os_string())));
                variables
            }
        }
    }
}
