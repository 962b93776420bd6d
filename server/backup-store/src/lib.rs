//! Stores fleet backups in a directory or an S3 bucket.
//!
//! A backup at a [`Destination`] consists of 2 objects: the encrypted file `NAME`, and
//! `NAME.receipt`, in which the fleet's root CA signs the file's name, size and SHA-256. The receipt
//! is written last, after the file has been read back. Anyone may be able to write to a destination,
//! so an object without a valid receipt is neither restored nor deleted.
//!
//! This crate never decrypts a backup.
//!
//! # Examples
//!
//! ```
//! let location: muster_backup_store::Location = "s3://backups/muster?region=eu-west-1".parse()?;
//! assert_eq!(location.to_string(), "s3://backups/muster?region=eu-west-1");
//! # Ok::<(), String>(())
//! ```

mod catalog;
mod destination;
mod directory;
mod location;
mod s3;
#[cfg(test)]
mod tests;

pub use catalog::{Catalog, Entry};
pub use destination::{Author, Destination};
pub use location::Location;
pub use s3::S3Access;

use futures_util::stream::BoxStream;

/// The content of an object, in pieces of bounded size.
pub type Chunks<'a> = BoxStream<'a, anyhow::Result<Vec<u8>>>;

/// A flat set of named objects.
#[async_trait::async_trait]
trait Objects: Send + Sync {
    /// Returns the size in bytes of each object, by name.
    async fn list(&self) -> anyhow::Result<std::collections::BTreeMap<String, u64>>;

    /// Opens an object. Returns `None` if it does not exist.
    async fn get(&self, name: &str) -> anyhow::Result<Option<Chunks<'static>>>;

    /// Creates or replaces an object, which becomes visible only when it is complete.
    async fn put(&self, name: &str, content: Chunks<'_>) -> anyhow::Result<()>;

    /// Deletes an object. Succeeds if it does not exist.
    async fn delete(&self, name: &str) -> anyhow::Result<()>;
}
