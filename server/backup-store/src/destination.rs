//! Writes, reads and deletes backups.

use std::io::Write;
use std::num::NonZeroUsize;

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, future::ready, stream};
use muster_bytes::Digest;
use muster_secrets::backup::{Receipt, SignedReceipt};
use muster_trust::Pin;
use sha2::{Digest as _, Sha256};

use crate::directory::Directory;
use crate::location::{Kind, Location};
use crate::s3::{S3, S3Access};
use crate::{Catalog, Chunks, Entry, Objects};

/// The suffix that turns the name of a backup into the name of its receipt.
const RECEIPT: &str = ".receipt";
/// The maximum size of a receipt, in bytes. A real one has less than 1 KiB.
const RECEIPT_BYTES_MAX: u64 = 8 * 1024;
/// The number of receipts that are read concurrently.
const CONCURRENT_READS: usize = 8;

/// Returns the name of the backup that `fleet` started at `taken_ms`, in Unix milliseconds.
fn backup_name(fleet: &str, taken_ms: u64) -> String {
    let time = i64::try_from(taken_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    format!("{}-{fleet}.muster", time.unwrap_or_default().strftime("%Y%m%dT%H%M%S%.3fZ"))
}

/// The fleet that stores a backup.
#[derive(Clone, Copy)]
pub struct Author<'a> {
    /// The fleet's ID.
    pub fleet: &'a str,
    /// When the fleet was created or restored, in Unix milliseconds.
    pub fleet_created_ms: u64,
    /// The names of the clusters of which the fleet has no intact etcd snapshot to include.
    pub missing_snapshots: &'a [String],
    /// The root CA's private key in PKCS#8 DER, which signs the receipt.
    pub root_key: &'a [u8],
}

/// A directory or an S3 prefix that holds backups, possibly of several fleets.
pub struct Destination(Box<dyn Objects>);

impl Destination {
    /// Prepares access to `location`, without contacting it.
    ///
    /// # Errors
    /// Returns an error if the S3 credentials or CAs are missing or invalid.
    pub fn open(location: &Location, access: &S3Access) -> anyhow::Result<Self> {
        Ok(Self(match &location.0 {
            Kind::Directory(path) => Box::new(Directory(path.clone())),
            Kind::S3(bucket) => Box::new(S3::open(bucket, access)?),
        }))
    }

    /// Uploads a backup, reads it back, and only then uploads its receipt. `taken_ms`, in Unix
    /// milliseconds, must be unique within the fleet.
    ///
    /// # Errors
    /// Returns an error if `content` or a request fails, or the destination returns other bytes
    /// than it was given. Call [`Self::discard_unfinished`] afterwards.
    pub async fn store(
        &self,
        author: &Author<'_>,
        taken_ms: u64,
        content: Chunks<'_>,
    ) -> anyhow::Result<SignedReceipt> {
        let Author { fleet, fleet_created_ms, missing_snapshots, root_key } = *author;
        let (name, mut hash, mut bytes) = (backup_name(fleet, taken_ms), Sha256::new(), 0);
        let content = content.inspect_ok(|chunk| {
            hash.update(chunk);
            bytes += chunk.len() as u64;
        });
        self.0.put(&name, content.boxed()).await?;
        let sha256 = Digest(hash.finalize().into());
        let receipt = Receipt {
            name,
            fleet: fleet.to_owned(),
            fleet_created_ms,
            taken_ms,
            bytes,
            sha256,
            missing_snapshots: missing_snapshots.to_vec(),
        };
        let is_intact = self.download(&receipt, &mut std::io::sink()).await.context("cannot read the backup back")?;
        ensure!(is_intact, "the destination returned other bytes than were written to it");
        let (name, encoded) = (format!("{}{RECEIPT}", receipt.name), receipt.sign(root_key)?);
        self.0.put(&name, stream::once(ready(Ok(encoded))).boxed()).await?;
        let stored = self.read_receipt(&receipt.name).await.context("cannot read the receipt back")?;
        stored.filter(|stored| stored.receipt == receipt).context("the destination did not keep the backup's receipt")
    }

    /// Deletes what a failed or interrupted [`Self::store`] left behind. Keeps a backup that has a
    /// receipt.
    ///
    /// # Errors
    /// Returns an error if a request fails.
    pub async fn discard_unfinished(&self, fleet: &str, taken_ms: u64) -> anyhow::Result<()> {
        let name = backup_name(fleet, taken_ms);
        match self.0.get(&format!("{name}{RECEIPT}")).await? {
            Some(_) => Ok(()),
            None => self.delete(&name).await,
        }
    }

    /// Copies a backup to `output`. Returns `false` if it is missing or does not match `receipt`.
    ///
    /// # Errors
    /// Returns an error if a request or a write fails. The backup may then still be intact.
    pub async fn download(&self, receipt: &Receipt, output: &mut (impl Write + Send)) -> anyhow::Result<bool> {
        Ok(self.copy(&receipt.name, receipt.bytes, output).await? == Some(receipt.sha256))
    }

    /// Lists the backups. Only those whose receipt is signed by the root CA with `pin` are genuine.
    ///
    /// # Errors
    /// Returns an error if a request fails, so that no backup is overlooked.
    pub async fn catalog(&self, pin: Pin) -> anyhow::Result<Catalog> {
        let sizes = self.0.list().await.context("cannot list the backups")?;
        let names: Vec<String> = sizes.keys().filter_map(|name| Some(name.strip_suffix(RECEIPT)?.to_owned())).collect();
        let reads = stream::iter(names).map(|name| async move { self.read_receipt(&name).await });
        let receipts: Vec<_> = reads.buffer_unordered(CONCURRENT_READS).try_collect().await?;
        let mut catalog = Catalog::default();
        for SignedReceipt { receipt, signer } in receipts.into_iter().flatten() {
            if signer == pin {
                catalog.genuine.push(Entry { is_complete: sizes.get(&receipt.name) == Some(&receipt.bytes), receipt });
            } else {
                catalog.of_other_signers.push(receipt);
            }
        }
        catalog.genuine.sort_by_key(|entry| std::cmp::Reverse(entry.receipt.taken_ms));
        Ok(catalog)
    }

    /// Deletes the oldest backups of a fleet, so that `keep` complete ones remain. `verified` is the
    /// result of the [`Self::store`] that has just finished. Only older backups with the same fleet
    /// ID and signer are deleted, so this is also safe on a former leader.
    ///
    /// # Errors
    /// Returns an error if a request fails, or `verified` is no longer at the destination.
    pub async fn prune(&self, verified: &SignedReceipt, keep: NonZeroUsize) -> anyhow::Result<()> {
        let SignedReceipt { receipt: newest, signer } = verified;
        let entries = self.catalog(*signer).await?.genuine;
        let is_listed = entries.iter().any(|entry| entry.is_complete && entry.receipt == *newest);
        ensure!(is_listed, "the new backup is missing from the destination's listing");
        let mut kept = 1;
        for Entry { receipt, is_complete } in entries {
            if receipt.fleet != newest.fleet || receipt.taken_ms >= newest.taken_ms {
                continue;
            }
            if kept < keep.get() {
                kept += usize::from(is_complete);
            } else {
                self.delete(&receipt.name).await?;
            }
        }
        Ok(())
    }

    /// Deletes the receipt last, so that an interrupted deletion is completed later.
    async fn delete(&self, name: &str) -> anyhow::Result<()> {
        self.0.delete(name).await?;
        self.0.delete(&format!("{name}{RECEIPT}")).await
    }

    /// Returns the receipt of the backup `name`, or `None` if it is missing, invalid or renamed.
    async fn read_receipt(&self, name: &str) -> anyhow::Result<Option<SignedReceipt>> {
        let mut encoded = Vec::new();
        let copied = self.copy(&format!("{name}{RECEIPT}"), RECEIPT_BYTES_MAX, &mut encoded).await?;
        Ok(copied.and_then(|_| SignedReceipt::verify(&encoded)).filter(|signed| signed.receipt.name == name))
    }

    /// Copies an object to `output` and returns its SHA-256. Returns `None` if it is missing or
    /// larger than `bytes_max`.
    async fn copy(
        &self,
        name: &str,
        bytes_max: u64,
        output: &mut (impl Write + Send),
    ) -> anyhow::Result<Option<Digest>> {
        let Some(mut chunks) = self.0.get(name).await? else { return Ok(None) };
        let (mut hash, mut bytes) = (Sha256::new(), 0);
        while let Some(chunk) = chunks.try_next().await? {
            bytes += chunk.len() as u64;
            if bytes > bytes_max {
                return Ok(None);
            }
            hash.update(&chunk);
            output.write_all(&chunk).context("cannot write the downloaded backup")?;
        }
        Ok(Some(Digest(hash.finalize().into())))
    }
}
