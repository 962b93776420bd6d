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
    /// The file ends in the age header or between two chunks.
    #[error("the file is truncated; use another copy")]
    Truncated,
    /// The age header or a chunk fails authentication. The file was modified or was truncated
    /// within a chunk; the two cases cannot be told apart.
    #[error("the file is damaged or truncated; use another copy")]
    Damaged,
    /// The state and audit log exceed the maximum size.
    #[error("the backup exceeds the maximum size of {limit} bytes")]
    TooLarge {
        /// The limit in bytes.
        limit: u64,
    },
    /// The key file or passphrase is wrong, or the encrypted file key is corrupt.
    #[error("wrong key: the file was created with another key file or passphrase")]
    WrongKey,
    /// A passphrase was given for a backup that needs a key file, or vice versa.
    #[error("wrong key: the backup needs a passphrase but a key file was given, or vice versa")]
    OtherKind,
    /// The signer's public key does not match the expected pin.
    #[error("the backup was not signed by the root CA with the pin {expected}: it is forged, or from another root CA")]
    UnknownSigner {
        /// The pin that the user supplied.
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
    /// The root CA key cannot sign.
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
