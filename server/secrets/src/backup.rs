//! Fleet backups: everything needed to restore a fleet elsewhere, in one file that only the
//! administrator's backup key can decrypt.
//!
//! ```text
//! the CLI generates a key pair ──public key──> a voter encrypts state and data keys to it
//!    │                                                       │ header, chunks
//!    └─ private key, under a passphrase or key file ──> file <┘
//! ```
//!
//! [`archive`] encrypts and decrypts the contents, [`key`] handles the administrator's key,
//! [`file`] defines the on-disk format, and [`etcd_snapshots`] adds etcd snapshots to it. Plaintext
//! exists only in memory, on both the client and the server.
//!
//! This module does no networking and does not restore the contents (see
//! `operations::restore_fleet`).

pub mod archive;
mod error;
pub mod etcd_snapshots;
pub mod file;
pub mod key;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, reason = "only tests use it")]
pub mod testing;

pub use archive::{Archive, ArchiveDecryptor, Contents, Head};
pub use error::BackupError;
pub use etcd_snapshots::EmbeddedEtcdSnapshot;
pub use file::{BackupFile, Writer};
pub use key::BackupKey;
