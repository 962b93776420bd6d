//! One error for all of storage: each says what was being done to which file.

use std::io;
use std::path::{Path, PathBuf};

/// Why storage could not do what was asked. None of these may be retried: see the module's header.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another live process owns the data directory.
    #[error("data directory {} is in use by {holder}: only one server may run on it", directory.display())]
    Locked {
        /// The directory that was asked for.
        directory: PathBuf,
        /// "process 4711", or "another process" when its pid is not known.
        holder: String,
    },
    /// A file operation failed.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// What was tried, as a verb: "open", "fsync".
        action: &'static str,
        /// On which file or directory.
        path: PathBuf,
        /// What the operating system said.
        #[source]
        source: io::Error,
    },
    /// The operating system gives no thread for the log.
    #[error("cannot start the storage thread")]
    Thread(#[source] io::Error),
    /// Stored data is corrupt or missing.
    #[error(
        "{what} is damaged: {detail}; this server must not run on it: remove it from the fleet and add it anew, or restore a backup"
    )]
    Damaged {
        /// Which record or file.
        what: String,
        /// What is wrong with it. Never quotes the bytes: they may be secret.
        detail: String,
    },
    /// The bytes were written by a later version of this program, or by another program.
    #[error("{what} has format {found}, this program knows {known}")]
    Format {
        /// Which record or file.
        what: String,
        /// The number found.
        found: u32,
        /// The newest number known here.
        known: u32,
    },
    /// The data directory has a format that was never released.
    #[error(
        "{}: this data directory was written by a pre-release build (format {found}) and cannot be migrated. Run the build that wrote it, or \
         move the directory away, create a new fleet and add the clusters with `muster cluster import`",
        marker.display()
    )]
    PreRelease {
        /// The file that records the format.
        marker: PathBuf,
        /// The format found.
        found: u32,
    },
    /// The directory belongs to another server.
    #[error("the log belongs to server {found}, not to server {expected}: was a disk moved?")]
    OtherServer {
        /// The id in the settings.
        expected: u64,
        /// The id on disk.
        found: u64,
    },
    /// A value does not fit where it should go.
    #[error("{what} has {bytes} bytes, the limit is {limit}")]
    TooLarge {
        /// The value that is too large.
        what: &'static str,
        /// Its size in bytes.
        bytes: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The caller broke a rule of the log, for instance by leaving a hole.
    #[error("the log was asked for something it must not do: {0}")]
    Rule(String),
    /// The storage thread has ended.
    #[error("storage is closed")]
    Closed,
}

impl Error {
    /// An error for corrupt data: `what` was read, and `detail` says what is wrong with it.
    pub fn damaged(what: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::Damaged { what: what.into(), detail: detail.into() }
    }

    /// An adapter for `map_err` on file operations.
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }
}
