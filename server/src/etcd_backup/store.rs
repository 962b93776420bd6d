//! Stores etcd snapshots on this server's disk. Each is one age-encrypted file, named after the ID
//! of its encryption key. A file gets that name only once it is complete and durable.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Read, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use muster_common::files;
use muster_state::{Digest, etcd_backup::is_snapshot_id};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;

use super::verify::Verifier;
use crate::context::files::{CHUNK_BYTES, Directory, MIB, SYNC_BYTES, has_digest, read_chunk};

/// File name prefix of incomplete snapshots.
const PARTIAL: &str = "partial-";

/// A handle to this server's etcd snapshot directory. Cheap to clone.
#[derive(Clone)]
pub struct Store(Arc<Disk>);

/// Blocking access to the etcd snapshot directory. In async code, use [`Store::work`].
pub struct Disk {
    directory: Directory,
    ceiling_bytes: u64,
    // Locked only for map operations.
    incoming: Mutex<BTreeMap<String, PartialSnapshot>>,
}

/// A partially received snapshot. Its file is deleted on drop.
struct PartialSnapshot {
    file: NamedTempFile,
    hash: Sha256,
    bytes: u64,
    total_bytes: u64,
    verifier: Option<Verifier>,
}

/// A completely received snapshot. Its file is deleted on drop unless it is passed to `Disk::keep`.
pub(super) struct CompleteSnapshot {
    /// Size of the file, in bytes.
    pub(super) bytes: u64,
    /// SHA-256 of the file.
    pub(super) sha256: Digest,
    /// The verifier that checked the snapshot as it arrived, if one was used.
    pub(super) verifier: Option<Verifier>,
    id: String,
    file: NamedTempFile,
}

impl Store {
    /// Creates the store for `data_dir`. Its directory is created when the first snapshot arrives.
    #[must_use]
    pub fn new(data_dir: &Path, max_size_mib: u32, min_free_mib: u32) -> Self {
        let directory = Directory::new(data_dir.join("etcd-snapshots"), min_free_mib);
        Self(Arc::new(Disk { directory, ceiling_bytes: u64::from(max_size_mib) * MIB, incoming: Mutex::default() }))
    }

    /// Returns the maximum total size of all snapshots, in bytes.
    #[must_use]
    pub fn ceiling_bytes(&self) -> u64 {
        self.0.ceiling_bytes
    }

    /// Returns blocking access to the directory, for offline commands in which no other tasks run.
    #[must_use]
    pub fn disk(&self) -> &Disk {
        &self.0
    }

    /// Runs `work` on the directory in a blocking thread.
    pub(super) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let disk = Arc::clone(&self.0);
        tokio::task::spawn_blocking(move || work(&disk)).await?
    }
}

impl Disk {
    /// Returns the path of snapshot `id`.
    ///
    /// # Errors
    /// Returns an error if `id` is not a valid snapshot ID.
    pub fn path(&self, id: &str) -> io::Result<PathBuf> {
        is_snapshot_id(id).then(|| self.directory.path.join(id)).ok_or_else(|| io::Error::other("invalid snapshot ID"))
    }

    /// Returns the IDs of the complete snapshots on this disk.
    pub(super) fn list(&self) -> io::Result<BTreeSet<String>> {
        Ok(self.directory.names()?.into_iter().filter(|name| is_snapshot_id(name)).collect())
    }

    /// Returns the IDs of the partially received snapshots.
    pub(super) fn incoming(&self) -> Vec<String> {
        self.incoming.lock().keys().cloned().collect()
    }

    /// Deletes the partial files left by an earlier run of the server. Call this at startup.
    pub fn clean(&self) {
        for name in self.directory.names().unwrap_or_default().iter().filter(|name| name.starts_with(PARTIAL)) {
            drop(fs::remove_file(self.directory.path.join(name)));
        }
    }

    /// Deletes a snapshot, whether complete or partial.
    pub(super) fn remove(&self, id: &str) -> io::Result<()> {
        let incoming = self.incoming.lock().remove(id);
        drop(incoming);
        let path = self.path(id)?;
        if path.exists() { files::remove(&path) } else { Ok(()) }
    }

    /// Returns the disk space available for snapshots, in bytes: the free space minus the space
    /// reserved for the Raft log. May be negative.
    pub(super) fn available_bytes(&self) -> io::Result<i128> {
        self.directory.available_bytes()
    }

    /// Appends a chunk to snapshot `id`. `position` is the pair (offset of the chunk, total size of
    /// the snapshot), in bytes. Returns the complete snapshot after the last chunk. On error, all
    /// received chunks are discarded.
    pub(super) fn append(&self, id: &str, position: (u64, u64), data: &[u8]) -> io::Result<Option<CompleteSnapshot>> {
        self.append_verified(id, position, data, None)
    }

    /// Appends a chunk like [`Self::append`], and optionally verifies it. To verify and re-encrypt
    /// all chunks of a snapshot, pass a `verifier` with the first chunk.
    pub(super) fn append_verified(
        &self,
        id: &str,
        (offset, total_bytes): (u64, u64),
        data: &[u8],
        verifier: Option<Verifier>,
    ) -> io::Result<Option<CompleteSnapshot>> {
        let before = self.incoming.lock().remove(id);
        let mut it = match before.filter(|it| offset > 0 && (it.bytes, it.total_bytes) == (offset, total_bytes)) {
            Some(it) => it,
            None if offset == 0 => {
                files::make_directory(&self.directory.path, 0o700)?;
                let file = tempfile::Builder::new().prefix(PARTIAL).tempfile_in(&self.directory.path)?;
                PartialSnapshot { file, hash: Sha256::new(), bytes: 0, total_bytes, verifier }
            }
            None => return Err(io::Error::other("snapshot chunk is out of order: earlier chunks are missing")),
        };
        it.bytes += data.len() as u64;
        if data.is_empty() || it.bytes > total_bytes {
            return Err(io::Error::other("the snapshot's size differs from the announced size"));
        }
        // Check for every chunk, because other writers share this disk.
        if self.available_bytes()? < i128::from(total_bytes - offset) {
            let why = format!("storing {total_bytes} bytes would leave less disk space than snapshots.min_free_mib");
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        let encrypted = it.verifier.as_mut().map(|verifier| verifier.push((offset, total_bytes), data)).transpose()?;
        let data = encrypted.as_deref().unwrap_or(data);
        it.file.write_all(data)?;
        it.hash.update(data);
        if it.bytes == total_bytes || it.bytes / SYNC_BYTES > offset / SYNC_BYTES {
            it.file.as_file().sync_data()?;
        }
        if it.bytes == total_bytes {
            let (bytes, sha256) = (it.file.as_file().metadata()?.len(), Digest(it.hash.finalize().into()));
            return Ok(Some(CompleteSnapshot {
                bytes,
                sha256,
                verifier: it.verifier,
                id: id.to_owned(),
                file: it.file,
            }));
        }
        self.incoming.lock().insert(id.to_owned(), it);
        Ok(None)
    }

    /// Persists a completely received snapshot under its final name.
    pub(super) fn keep(&self, whole: CompleteSnapshot) -> io::Result<()> {
        let path = self.path(&whole.id)?;
        whole.file.persist(path).map_err(|error| error.error)?;
        files::sync_directory(&self.directory.path)
    }

    /// Stores a snapshot read from `from`, verifying its size and SHA-256.
    ///
    /// # Errors
    /// Returns an error if the size or digest does not match, or on any I/O error.
    pub fn put(&self, id: &str, (bytes, sha256): (u64, Digest), mut from: impl Read) -> io::Result<()> {
        let (mut buffer, mut offset) = (vec![0; CHUNK_BYTES], 0);
        loop {
            let length = from.read(&mut buffer)?;
            match self.append(id, (offset, bytes), &buffer[..length])? {
                Some(whole) if whole.sha256 == sha256 => return self.keep(whole),
                Some(_) => return Err(io::Error::other("the snapshot is damaged")),
                None => offset += length as u64,
            }
        }
    }

    /// Reads the chunk of a snapshot at `offset`. The chunk is empty at the end of the file.
    pub(super) fn read(&self, id: &str, offset: u64) -> io::Result<Vec<u8>> {
        read_chunk(&self.path(id)?, offset)
    }

    /// Checks whether the file of snapshot `id` has the digest `sha256`. A read that fails with
    /// `EIO` counts as a mismatch.
    ///
    /// # Errors
    /// Returns any other I/O error, for example if the file does not exist.
    pub fn is_intact(&self, id: &str, sha256: Digest) -> io::Result<bool> {
        has_digest(&self.path(id)?, &sha256.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_snapshot_write_leaves_no_file() {
        let (temp_dir, id) = (tempfile::tempdir().unwrap(), "a".repeat(64));
        let (store, sha256) = (Store::new(temp_dir.path(), 1, 0), Digest(Sha256::digest(b"abcd").into()));
        let disk = store.disk();
        for (offset, data) in [(3, "d"), (2, "cde"), (2, "")] {
            assert!(disk.append(&id, (0, 4), b"ab").unwrap().is_none());
            assert!(disk.append(&id, (offset, 4), data.as_bytes()).is_err());
        }
        assert!(disk.put(&id, (4, sha256), b"abcX".as_slice()).is_err());
        assert!(disk.put("../log", (4, sha256), b"abcd".as_slice()).is_err());
        let full = Store::new(temp_dir.path(), 1, u32::MAX).disk().put(&id, (4, sha256), b"abcd".as_slice());
        assert_eq!(full.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert!(disk.directory.names().unwrap().is_empty());
        disk.put(&id, (4, sha256), b"abcd".as_slice()).unwrap();
        assert!(disk.is_intact(&id, sha256).unwrap() && !disk.is_intact(&id, Digest([0; 32])).unwrap());
        assert_eq!(disk.directory.names().unwrap(), [id]);
    }
}
