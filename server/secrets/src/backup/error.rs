//! The error type for backups.

/// An error creating or opening a backup. No variant contains backup contents.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// The file is not a backup.
    #[error("it is not a backup of Muster")]
    NotABackup,
    /// The backup was created by a Muster version with an unsupported format.
    #[error(
        "it is a backup of format {found}, and this program knows formats 3 and {}; use the version of muster that made it",
        super::file::FORMAT
    )]
    Format {
        /// The backup's format number.
        found: u32,
    },
    /// The backup has a format that was never released.
    #[error(
        "it was made by a pre-release build (format {found}) and cannot be migrated. Restore it with the build that made it, or create a new \
         fleet and add the clusters with `muster cluster import`"
    )]
    PreRelease {
        /// The backup's format number.
        found: u32,
    },
    /// The file is truncated.
    #[error("it is cut off: the file ends after {bytes} bytes, in the middle of the backup; take another copy of it")]
    Truncated {
        /// The size of the file in bytes.
        bytes: usize,
    },
    /// The file is corrupt: its checksum or structure is invalid.
    #[error("it is damaged: its checksum is wrong; take another copy of it")]
    Damaged,
    /// The backup exceeds the maximum size.
    #[error("it is longer than {limit} bytes, which no backup is")]
    TooLarge {
        /// The limit in bytes.
        limit: u64,
    },
    /// The key file or passphrase is wrong.
    #[error("the key does not open it: it was made with another key file or passphrase")]
    WrongKey,
    /// A passphrase was given for a backup that needs a key file, or vice versa.
    #[error("the key does not open it: it was made with the other kind of key (passphrase or key file)")]
    OtherKind,
    /// The checksum and the key are correct, but a chunk fails authentication.
    #[error("part {part} of it is not what the server sealed: it was altered, or put together from several backups")]
    Altered {
        /// The 0-based index of the chunk.
        part: u64,
    },
    /// The server's stream ended early.
    #[error("the server ended before the last part of the backup")]
    Incomplete,
    /// The contents are inconsistent or from a newer version.
    #[error("its contents can't be used: {0}")]
    Contents(String),
    /// Sealing failed.
    #[error("the system has no randomness, or the key to seal to is not usable")]
    Seal,
}
