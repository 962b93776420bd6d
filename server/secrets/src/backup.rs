//! Fleet backups: a signed tar archive, encrypted with [age](https://age-encryption.org/v1).
//!
//! `age --decrypt --identity backup.key fleet.backup | tar --extract` yields:
//!
//! ```text
//! manifest.json                              metadata, and the size and SHA-256 of each file below
//! manifest.sig                               ECDSA P-256 SHA-256 signature of manifest.json, in DER
//! root-ca.pub                                public key of the signer: the fleet's root CA
//! data-keys.txt                              one line for each data key: epoch and hexadecimal key
//! state.json                                 the replicated state, its secrets sealed with the data keys
//! etcd-snapshots/CLUSTER/identity.txt        the age identity that decrypts snapshot.tar.age
//! audit.jsonl                                the audit log
//! etcd-snapshots/CLUSTER/snapshot.tar.age    the etcd snapshot, as the servers store it
//! ```
//!
//! A voter writes a backup with [`Archive`], and needs only the public [`Recipient`]. Since anyone
//! who knows the recipient can encrypt to it, [`BackupFile`] checks the signer against the fleet's
//! pin, which the user supplies. Plaintext exists only in memory, and the audit log and etcd snapshots
//! are streamed.
//!
//! This module does no networking and does not restore the contents (see
//! `operations::restore_fleet`).

mod archive;
mod contents;
mod error;
mod file;
mod key;
mod manifest;
mod receipt;
mod stream;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, reason = "only tests use it")]
pub mod testing;
#[cfg(test)]
mod tests;

pub use archive::{Archive, ArchiveInput, Pages, SnapshotInput};
pub use contents::{Counts, RawContents};
pub use error::BackupError;
pub use file::{BackupFile, EmbeddedFile, ExpectedSigner, reencrypt};
pub use key::{BackupKey, Recipient};
pub use manifest::Head;
pub use receipt::{Receipt, SignedReceipt};
pub use stream::{Decryptor, Encryptor};
