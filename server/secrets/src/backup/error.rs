//! The error type for backups.

use std::io;

/// An error creating or opening a backup. No variant contains backup contents.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is not age-encrypted, or the decrypted data is not a Muster backup archive.
    #[error("the file is not a Muster backup")]
    NotABackup,
    /// The backup was created by a Muster version with an unsupported format.
    #[error(
        "the backup has format {found}, but this version supports format {}; use the muster version that created it",
        super::manifest::FORMAT
    )]
    Format {
        /// The backup's format number.
        found: u32,
    },
    /// The file is truncated: it ends inside its age header or at a boundary between encrypted
    /// chunks.
    #[error("the file is truncated; use another copy")]
    Truncated,
    /// The encrypted file fails its integrity check. It was either modified or truncated in the
    /// middle of a chunk.
    #[error("the file is damaged or truncated; use another copy")]
    Damaged,
    /// The state exceeds the maximum size.
    #[error("the backup exceeds the maximum size of {limit} bytes")]
    TooLarge {
        /// The limit in bytes.
        limit: u64,
    },
    /// The key file or passphrase is wrong, or the key data in the backup's age header is corrupt.
    #[error("wrong key: the file was created with another key file or passphrase")]
    WrongKey,
    /// A passphrase was given for a backup that needs a key file, or vice versa.
    #[error("wrong key: the backup needs a passphrase but a key file was given, or vice versa")]
    OtherKind,
    /// The backup was signed by a key other than the expected root CA key.
    #[error("the backup was not signed by the root CA with the pin {expected}: it is forged, or from another root CA")]
    UnknownSigner {
        /// The pin (public key hash) of the expected root CA, as supplied by the user.
        expected: muster_trust::Pin,
    },
    /// The signature is invalid, or the files differ from the signed manifest.
    #[error("the backup does not match its signature: it was modified or forged; do not restore it")]
    Forged,
    /// The size of an etcd snapshot differs from the size recorded for it in the replicated state.
    #[error("the size of an etcd snapshot differs from the size recorded in the fleet's state")]
    SnapshotSize,
    /// The backup's contents are inconsistent, or were written by a newer Muster version.
    #[error("the backup's contents can't be used: {0}")]
    Contents(String),
    /// The text is not a usable age recipient.
    #[error("not a valid age recipient (expected a public key that starts with age1)")]
    Recipient,
    /// Signing the backup with the root CA key failed.
    #[error("cannot sign the backup with the root CA key")]
    Signing,
}

impl BackupError {
    /// Classifies an error from reading decrypted data.
    pub(super) fn from_read(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Truncated,
            io::ErrorKind::InvalidData => Self::Damaged,
            // The tar crate reports malformed archives with this kind; the operating system never does.
            io::ErrorKind::Other => Self::NotABackup,
            _ => Self::Io(error),
        }
    }

    /// Classifies an error from parsing or decrypting an age header.
    pub(super) fn from_header(error: age::DecryptError) -> Self {
        match error {
            age::DecryptError::Io(error) => Self::from_read(error),
            age::DecryptError::NoMatchingKeys | age::DecryptError::DecryptionFailed => Self::WrongKey,
            _ => Self::Damaged,
        }
    }
}
