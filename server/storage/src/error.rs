//! The error type of the storage crate.

use std::io;
use std::path::{Path, PathBuf};

/// A storage error. None of these may be retried; see the crate documentation.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another running process has locked the data directory.
    #[error("data directory {} is in use by {holder}: servers cannot share a data directory", directory.display())]
    Locked {
        /// The data directory.
        directory: PathBuf,
        /// The lock holder: "process 4711", or "another process" if its PID is unknown.
        holder: String,
    },
    /// A file operation failed.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// The failed operation as a verb, such as "open" or "fsync".
        action: &'static str,
        /// The affected file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The storage thread could not be spawned.
    #[error("cannot start the storage thread")]
    Thread(#[source] io::Error),
    /// Stored data is corrupt or missing.
    #[error(
        "{what} is damaged: {detail}; this server cannot run safely with damaged data: remove the server from the \
         fleet and add it again, or restore a backup"
    )]
    Damaged {
        /// The affected record or file.
        what: String,
        /// A description of the corruption. It never quotes the data, which may be secret.
        detail: String,
    },
    /// The data was written by a later version of Muster, or by another program.
    #[error("{what} has format {found}, but this binary supports {known}")]
    Format {
        /// The affected record or file.
        what: String,
        /// The format version found.
        found: u32,
        /// The newest supported format version.
        known: u32,
    },
    /// The data directory was written by a pre-release build, whose format is not supported.
    #[error(
        "{}: this data directory was written by a pre-release build (format {found}) and cannot be migrated. Run the build that wrote it, or \
         move the directory away, create a new fleet and add the clusters with `muster cluster import`",
        marker.display()
    )]
    PreRelease {
        /// The file that records the format.
        marker: PathBuf,
        /// The format version found.
        found: u32,
    },
    /// The directory belongs to another server.
    #[error("the Raft log belongs to server {found}, not to server {expected}: was a disk moved?")]
    OtherServer {
        /// The expected server ID.
        expected: u64,
        /// The server ID on disk.
        found: u64,
    },
    /// A value exceeds its size limit.
    #[error("{what} has {bytes} bytes, the limit is {limit}")]
    TooLarge {
        /// A description of the value.
        what: &'static str,
        /// The value's size in bytes.
        bytes: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The caller violated an invariant of the log, for example by leaving a gap.
    #[error("invalid Raft log operation: {0}")]
    Rule(String),
    /// The storage thread has stopped.
    #[error("the Raft storage thread has stopped")]
    Closed,
}

impl Error {
    /// Creates an error for corrupt data. `what` names the data, and `detail` describes the
    /// corruption.
    pub fn damaged(what: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::Damaged { what: what.into(), detail: detail.into() }
    }

    /// Returns an adapter for `map_err` on file operations.
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }
}
