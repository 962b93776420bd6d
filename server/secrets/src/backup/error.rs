//! The error type for backups.

/// An error creating or opening a backup. No variant contains backup contents.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// The file is not a backup.
    #[error("the file is not a Muster backup")]
    NotABackup,
    /// The backup was created by a Muster version with an unsupported format.
    #[error(
        "the backup has format {found}, but this version supports formats 3 and {}; use the muster version that \
         created it",
        super::file::FORMAT
    )]
    Format {
        /// The backup's format number.
        found: u32,
    },
    /// The backup has a format that was never released.
    #[error(
        "the backup was created by a pre-release build (format {found}) and cannot be migrated. Restore it with \
         that build, or create a new fleet and add the clusters with `muster cluster import`"
    )]
    PreRelease {
        /// The backup's format number.
        found: u32,
    },
    /// The file is truncated.
    #[error("the backup is truncated: the file ends after {bytes} bytes; use another copy")]
    Truncated {
        /// The size of the file in bytes.
        bytes: usize,
    },
    /// The file is corrupt: its checksum or structure is invalid.
    #[error("the backup is damaged: its checksum is wrong; use another copy")]
    Damaged,
    /// The backup exceeds the maximum size.
    #[error("the backup exceeds the maximum size of {limit} bytes")]
    TooLarge {
        /// The limit in bytes.
        limit: u64,
    },
    /// The key file or passphrase is wrong.
    #[error("wrong key: the backup was created with another key file or passphrase")]
    WrongKey,
    /// A passphrase was given for a backup that needs a key file, or vice versa.
    #[error("wrong key: the backup was created with the other kind of key (passphrase or key file)")]
    OtherKind,
    /// The checksum and the key are correct, but a chunk fails authentication.
    #[error("part {part} of the backup failed authentication: it was altered, or assembled from several backups")]
    Altered {
        /// The 0-based index of the chunk.
        part: u64,
    },
    /// The server's stream ended early.
    #[error("the server's stream ended before the last part of the backup")]
    Incomplete,
    /// The contents are inconsistent or from a newer version.
    #[error("the backup's contents can't be used: {0}")]
    Contents(String),
    /// Sealing failed.
    #[error("encryption failed: no randomness is available, or the public key is invalid")]
    Seal,
}
