//! Verifies an etcd snapshot, which is a bbolt database followed by its SHA-256. Checks the
//! database's page tree as well as the checksum, because a snapshot of a corrupt database still has
//! a valid checksum.
//!
//! The layout is bbolt's format 2 (go.etcd.io/bbolt, internal/common), in native byte order. Only
//! the few values that [`Database`] describes are loaded into memory.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use muster_model::release::parse_version;
use sha2::{Digest as _, Sha256};

pub(crate) const MAGIC: u32 = 0xED0C_DAED;
/// The size in bytes of a page header, a page element and a bucket header.
pub(crate) const HEADER: usize = 16;
/// The size in bytes of a meta page's fields before their checksum.
pub(super) const META_FIELDS: usize = 56;
const BRANCH: u16 = 1;
pub(crate) const LEAF: u16 = 2;
/// The bucket in which etcd stores all versions of all keys, indexed by revision.
pub(crate) const KEY_BUCKET: &[u8] = b"key";
/// bbolt's maximum key length in bytes.
const KEY_BYTES_MAX: u32 = 32_768;
/// The maximum tree depth, far above that of any real database.
const DEPTH_MAX: u32 = 32;

/// The start of the `mvccpb.KeyValue` of the ConfigMap `kubeadm-config`: field 1, the length of the
/// key, and the key.
const KUBEADM_CONFIG: &[u8] = b"\x0a\x2f/registry/configmaps/kube-system/kubeadm-config";
/// The same for the namespace `kube-system`.
const KUBE_SYSTEM: &[u8] = b"\x0a\x20/registry/namespaces/kube-system";
/// The maximum size in bytes of a value that is loaded. etcd's default request limit is 1.5 MiB.
const VALUE_BYTES_MAX: u32 = 2 << 20;

/// What an etcd database records about itself.
#[derive(Debug, Default)]
pub(super) struct Database {
    /// The size of the snapshot in bytes, including its checksum.
    pub(super) bytes: u64,
    /// The revision of the last change or compaction.
    pub(super) revision: u64,
    /// The higher of etcd's cluster version and storage version, such as `3.6.0`. Empty if neither
    /// is recorded.
    pub(super) version: String,
    /// The last `mvccpb.KeyValue` of the ConfigMap `kubeadm-config`, or empty if there is none.
    pub(super) kubeadm_config: Vec<u8>,
    /// The last `mvccpb.KeyValue` of the namespace `kube-system`, or empty if there is none.
    pub(super) kube_system: Vec<u8>,
}

/// Verifies the etcd snapshot in `file` and describes it.
///
/// # Errors
/// Returns `InvalidData` with a description of the corruption, or any I/O error.
pub(super) fn check(file: &File) -> io::Result<Database> {
    let bytes = file.metadata()?.len().checked_sub(32).ok_or_else(|| damaged("the file is too short"))?;
    let mut hash = Sha256::new();
    for_each_chunk(file, bytes, |_, chunk| {
        hash.update(chunk);
        Ok(())
    })?;
    if read(file, bytes, 32)? != hash.finalize().as_slice() {
        return Err(damaged("the trailing SHA-256 does not match the content"));
    }
    let meta = Meta::newest(file)?;
    if meta.bytes() > bytes {
        return Err(damaged("the file has fewer pages than its meta page declares"));
    }
    let database = Database { bytes: bytes + 32, ..Database::default() };
    let mut walk = Walk { file, meta, pages_left: meta.pages, has_keys: false, database };
    walk.page(meta.root, Bucket::Root, 0, &mut Vec::new())?;
    if walk.has_keys { Ok(walk.database) } else { Err(damaged("the database contains no etcd keys")) }
}

/// Passes the first `bytes` bytes of `file` to `each`, in chunks with their offsets.
pub(super) fn for_each_chunk(
    file: &File,
    bytes: u64,
    mut each: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (mut buffer, mut at) = (vec![0; 64 * 1024], 0);
    while at < bytes {
        let length = usize::try_from(bytes - at).map_or(buffer.len(), |left| left.min(buffer.len()));
        file.read_exact_at(&mut buffer[..length], at)?;
        each(at, &buffer[..length])?;
        at += length as u64;
    }
    Ok(())
}

fn damaged(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn read(file: &File, at: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, at).map(|()| bytes)
}

/// Returns the `N` bytes at offset `at`, or zeros if they are out of range.
fn field<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes.get(at..).and_then(|rest| rest.first_chunk().copied()).unwrap_or([0; N])
}

/// Computes the 64-bit FNV-1a hash that bbolt uses for meta pages.
pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// A bbolt meta page, which describes one committed transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Meta {
    page_bytes: u64,
    root: u64,
    pages: u64,
    transaction: u64,
}

impl Meta {
    /// Reads both meta pages of a database, and returns that of the last transaction.
    pub(super) fn newest(file: &File) -> io::Result<Self> {
        let first = Self::read(file, 0)?;
        let second = Self::read(file, first.page_bytes)?;
        Ok(if second.transaction > first.transaction { second } else { first })
    }

    /// Returns the size in bytes of the pages in use. The file may be longer.
    pub(super) const fn bytes(self) -> u64 {
        self.pages.saturating_mul(self.page_bytes)
    }

    fn read(file: &File, at: u64) -> io::Result<Self> {
        let fields = read(file, at + HEADER as u64, META_FIELDS + 8)?;
        let [magic, version, page_bytes] = [0, 4, 8].map(|at| u32::from_ne_bytes(field(&fields, at)));
        let [root, pages, transaction, sum] = [16, 40, 48, 56].map(|at| u64::from_ne_bytes(field(&fields, at)));
        if magic != MAGIC || version != 2 || page_bytes < 512 || sum != checksum(&fields[..META_FIELDS]) {
            return Err(damaged("a meta page is damaged"));
        }
        Ok(Self { page_bytes: page_bytes.into(), root, pages, transaction })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Bucket {
    Root,
    Keys,
    /// The buckets `meta` and `cluster`, which hold etcd's versions and compaction revisions.
    Metadata,
    Other,
}

struct Walk<'a> {
    file: &'a File,
    meta: Meta,
    /// How many more database pages may be visited. This limit stops the traversal if corrupt pages
    /// form a cycle.
    pages_left: u64,
    has_keys: bool,
    database: Database,
}

impl Walk<'_> {
    /// Validates the bbolt page `id` and its descendants. `last` holds the most recently visited
    /// key of `bucket`, and is used to check that keys are in order.
    fn page(&mut self, id: u64, bucket: Bucket, depth: u32, last: &mut Vec<u8>) -> io::Result<()> {
        let wrong = || damaged(&format!("page {id} is damaged"));
        if id < 2 || id >= self.meta.pages {
            return Err(wrong());
        }
        let at = id * self.meta.page_bytes;
        let header = read(self.file, at, HEADER)?;
        let pages = 1 + u64::from(u32::from_ne_bytes(field(&header, 12)));
        if u64::from_ne_bytes(field(&header, 0)) != id || id + pages > self.meta.pages {
            return Err(wrong());
        }
        self.pages_left = self.pages_left.checked_sub(pages).ok_or_else(wrong)?;
        self.elements((at, at + pages * self.meta.page_bytes), bucket, depth, last)
    }

    /// Validates the elements of the bbolt page stored in the byte range `at..end`.
    fn elements(&mut self, (at, end): (u64, u64), bucket: Bucket, depth: u32, last: &mut Vec<u8>) -> io::Result<()> {
        let wrong = || damaged(&format!("the page at byte {at} is damaged"));
        let header = read(self.file, at, HEADER)?;
        let [kind, count] = [8, 10].map(|at| u16::from_ne_bytes(field(&header, at)));
        if depth > DEPTH_MAX || !matches!(kind, BRANCH | LEAF) || at + HEADER as u64 * (1 + u64::from(count)) > end {
            return Err(wrong());
        }
        for element_at in (1..=u64::from(count)).map(|number| at + number * HEADER as u64) {
            let element = read(self.file, element_at, HEADER)?;
            if kind == BRANCH {
                self.page(u64::from_ne_bytes(field(&element, 8)), bucket, depth + 1, last)?;
                continue;
            }
            let [flags, offset, key_bytes, value_bytes] =
                [0, 4, 8, 12].map(|at| u32::from_ne_bytes(field(&element, at)));
            let key_at = element_at + u64::from(offset);
            let value_at = key_at + u64::from(key_bytes);
            let value_end = value_at + u64::from(value_bytes);
            if key_bytes > KEY_BYTES_MAX || value_end > end {
                return Err(wrong());
            }
            let key = read(self.file, key_at, key_bytes as usize)?;
            if key <= *last {
                return Err(wrong());
            }
            if flags & 1 == 1 {
                let inner = match (bucket, key.as_slice()) {
                    (Bucket::Root, KEY_BUCKET) => Bucket::Keys,
                    (Bucket::Root, b"meta" | b"cluster") => Bucket::Metadata,
                    _ => Bucket::Other,
                };
                match u64::from_ne_bytes(field(&read(self.file, value_at, HEADER)?, 0)) {
                    0 => self.elements((value_at + HEADER as u64, value_end), inner, depth + 1, &mut Vec::new())?,
                    root => self.page(root, inner, depth + 1, &mut Vec::new())?,
                }
            } else {
                self.record(bucket, &key, (value_at, value_bytes))?;
            }
            *last = key;
        }
        Ok(())
    }

    /// Updates the database's description from one entry, whose value has `bytes` bytes at `at`.
    fn record(&mut self, bucket: Bucket, key: &[u8], (at, bytes): (u64, u32)) -> io::Result<()> {
        let (file, database) = (self.file, &mut self.database);
        let value = |length: usize| read(file, at, length.min(bytes as usize));
        match (bucket, key) {
            (Bucket::Keys, _) => {
                self.has_keys = true;
                database.revision = database.revision.max(u64::from_be_bytes(field(key, 0)));
                // Entries are sorted by revision, so the last match is the current version.
                let start = value(KUBEADM_CONFIG.len().max(KUBE_SYSTEM.len()))?;
                if start.starts_with(KUBEADM_CONFIG) {
                    database.kubeadm_config = value(VALUE_BYTES_MAX as usize)?;
                } else if start.starts_with(KUBE_SYSTEM) {
                    database.kube_system = value(VALUE_BYTES_MAX as usize)?;
                }
            }
            // A compaction can remove the last change, if that was a deletion.
            (Bucket::Metadata, b"finishedCompactRev" | b"scheduledCompactRev") => {
                database.revision = database.revision.max(u64::from_be_bytes(field(&value(8)?, 0)));
            }
            (Bucket::Metadata, b"clusterVersion" | b"storageVersion") => {
                let version = String::from_utf8_lossy(&value(32)?).into_owned();
                if parse_version(&version) > parse_version(&database.version) {
                    database.version = version;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::jobs::etcd_backup::simulated::{PAGE, database};

    fn checked(bytes: &[u8]) -> Result<u64, String> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(bytes).unwrap();
        check(&file).map(|database| database.revision).map_err(|error| error.to_string())
    }

    #[test]
    fn truncated_or_modified_snapshot_is_rejected() {
        let mut whole = database(42);
        assert_eq!(checked(&whole), Ok(42));
        for end in [0, 31, PAGE, whole.len() - 32, whole.len() - 1] {
            assert!(checked(&whole[..end]).is_err(), "cut at {end}");
        }
        whole[3 * PAGE + 999] ^= 1;
        assert!(checked(&whole).unwrap_err().contains("SHA-256"));
    }

    #[test]
    fn corrupt_database_with_valid_checksum_is_rejected() {
        let changed = |at: usize| {
            let mut bytes = database(42);
            bytes.truncate(bytes.len() - 32);
            bytes[at] ^= 0x80;
            let sum = Sha256::digest(&bytes);
            checked(&[bytes.as_slice(), sum.as_slice()].concat())
        };
        // Both meta pages; the root's id, kind and overflow; its element's size; the bucket's name.
        for at in [16, PAGE + 40, 3 * PAGE, 3 * PAGE + 8, 3 * PAGE + 12, 3 * PAGE + 30, 3 * PAGE + 32] {
            assert!(changed(at).is_err_and(|why| !why.contains("SHA-256")), "byte {at}");
        }
        // No corruption may cause a panic or an infinite loop.
        (3 * PAGE..3 * PAGE + 160).for_each(|at| drop(changed(at)));
    }
}
