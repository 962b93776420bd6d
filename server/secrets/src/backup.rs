//! Backups: everything needed to restore a fleet elsewhere, in one file that only the operator's
//! key opens.
//!
//! ```text
//! the command line makes a key pair ──public half──> a voter seals state and data keys to it
//!        │                                                       │ header, chunks
//!        └─ private half, under a passphrase or key file ──> file <┘
//! ```
//!
//! In reading order: [`archive`] (what a voter seals and who opens it), [`key`] (what the operator
//! keeps), [`file`] (the bytes on disk), [`enclosed`] (snapshots of etcd in it). Plaintext is in
//! memory only, here as on the server.
//!
//! Deliberately absent: sockets, and what becomes of the contents (`operations::restore_fleet`).

pub mod archive;
pub mod enclosed;
mod error;
pub mod file;
pub mod key;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, reason = "only tests use it")]
pub mod testing;

pub use archive::{Archive, Contents, Head, Opening};
pub use enclosed::Enclosed;
pub use error::BackupError;
pub use file::{BackupFile, Writer};
pub use key::BackupKey;
