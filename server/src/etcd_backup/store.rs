//! Stores etcd snapshots on this server's disk. Each is one age-encrypted file, named after the ID
//! of its encryption key.

use std::{
    collections::BTreeMap,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use muster_state::{Digest, record::Snapshot};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

use super::verify::Verifier;
use crate::context::files::{CHUNK_BYTES, Content, FileStore, MIB, StoredFile, has_digest};

/// A handle to this server's etcd snapshot directory. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    pub(super) files: FileStore,
    ceiling_bytes: u64,
    /// The unfinished uploads by snapshot ID. Locked only for map operations.
    uploads: Arc<Mutex<BTreeMap<String, Upload>>>,
}

/// An upload from a node. It cannot resume after a restart, because its encryption state is in memory.
pub(super) struct Upload {
    pub(super) verifier: Verifier,
    /// The number of bytes received so far, and their announced total.
    position: (u64, u64),
    /// The size of the re-encrypted file so far, in bytes.
    pub(super) file_bytes: u64,
    hash: Sha256,
}

impl Upload {
    /// Returns the SHA-256 of the re-encrypted file.
    pub(super) fn sha256(&self) -> Digest {
        Digest(self.hash.clone().finalize().into())
    }

    fn is_complete(&self) -> bool {
        self.position.0 == self.position.1
    }

    /// Verifies, re-encrypts and writes a chunk. After the last one, gives the file its final name.
    fn push(&mut self, file: &mut StoredFile, position: (u64, u64), data: &[u8]) -> io::Result<()> {
        let (offset, total_bytes) = position;
        if position != self.position {
            return Err(out_of_order());
        }
        if data.is_empty() || data.len() as u64 > total_bytes - offset {
            return Err(io::Error::other("the snapshot's size differs from the announced size"));
        }
        file.require_space(total_bytes - offset, 0)?;
        let encrypted = self.verifier.push(position, data)?;
        file.write(self.file_bytes, &encrypted)?;
        self.hash.update(&encrypted);
        self.file_bytes += encrypted.len() as u64;
        self.position.0 += data.len() as u64;
        if self.is_complete() { file.commit() } else { Ok(()) }
    }
}

fn out_of_order() -> io::Error {
    io::Error::other("snapshot chunk is out of order: earlier chunks are missing")
}

/// Returns the size and digest of a snapshot's file.
pub(super) fn content(snapshot: &Snapshot) -> Content {
    Content { size: snapshot.content.bytes, sha256: hex::encode(snapshot.content.sha256.0) }
}

impl Store {
    /// Creates the store for `data_dir`. Its directory is created when the first snapshot arrives.
    #[must_use]
    pub fn new(data_dir: &Path, max_size_mib: u32, min_free_mib: u32) -> Self {
        let files = FileStore::new(data_dir.join("etcd-snapshots"), min_free_mib);
        Self { files, ceiling_bytes: u64::from(max_size_mib) * MIB, uploads: Arc::default() }
    }

    /// Returns the maximum total size of all snapshots, in bytes.
    #[must_use]
    pub fn ceiling_bytes(&self) -> u64 {
        self.ceiling_bytes
    }

    /// Returns the path of snapshot `id`.
    ///
    /// # Errors
    /// Returns an error if `id` is not a valid snapshot ID.
    pub fn path(&self, id: &str) -> io::Result<PathBuf> {
        self.files.path(id)
    }

    /// Appends an uploaded chunk to snapshot `id`. `position` is the pair (offset of the chunk, total
    /// size of the upload), in bytes. A `verifier` comes with the first chunk, and restarts the upload.
    /// Returns the upload once its file is complete and durable. On error, discards all its chunks.
    pub(super) async fn receive(
        &self,
        id: &str,
        position: (u64, u64),
        data: Vec<u8>,
        verifier: Option<Verifier>,
    ) -> io::Result<Option<Upload>> {
        let (uploads, name) = (Arc::clone(&self.uploads), id.to_owned());
        let receive = self.files.work(id, move |file| {
            let earlier = uploads.lock().remove(&name);
            let mut upload = match verifier {
                Some(verifier) => {
                    file.discard_partial()?;
                    Upload { verifier, position: (0, position.1), file_bytes: 0, hash: Sha256::new() }
                }
                None => earlier.ok_or_else(out_of_order)?,
            };
            if let Err(error) = upload.push(file, position, &data) {
                file.discard_partial()?;
                return Err(error);
            }
            if upload.is_complete() {
                return Ok(Some(upload));
            }
            uploads.lock().insert(name, upload);
            Ok(None)
        });
        receive.await
    }

    /// Discards the unfinished upload of snapshot `id`, if there is one.
    pub(super) async fn cancel_upload(&self, id: &str) -> io::Result<()> {
        let (uploads, name) = (Arc::clone(&self.uploads), id.to_owned());
        let cancel = self.files.work(id, move |file| {
            let upload = uploads.lock().remove(&name);
            if upload.is_some() { file.discard_partial() } else { Ok(()) }
        });
        cancel.await
    }

    /// Deletes the partial files of an earlier process. Each upload has its own file key, so its file cannot
    /// be continued from another server's copy.
    pub(super) async fn discard_leftovers(&self) -> io::Result<()> {
        for id in self.files.list().await?.all {
            let (uploads, name) = (Arc::clone(&self.uploads), id.clone());
            let is_running = move || uploads.lock().contains_key(&name);
            self.files.work(&id, move |file| if is_running() { Ok(()) } else { file.discard_partial() }).await?;
        }
        Ok(())
    }

    /// Deletes a snapshot, whether complete or partial.
    pub(super) async fn remove(&self, id: &str) -> io::Result<()> {
        self.cancel_upload(id).await?;
        self.files.work(id, |file| file.remove()).await
    }

    /// Stores a snapshot read from `from`, verifying its size and SHA-256. Blocks, and is meant for a
    /// stopped server.
    ///
    /// # Errors
    /// Returns an error if the size or digest does not match, or on any I/O error.
    pub fn put(&self, id: &str, (size, sha256): (u64, Digest), mut from: impl Read) -> io::Result<()> {
        let (mut file, content) = (self.files.unlocked(id)?, Content { size, sha256: hex::encode(sha256.0) });
        let (mut buffer, mut offset) = (vec![0; CHUNK_BYTES], 0);
        while offset < size {
            let appended = from.read(&mut buffer).and_then(|length| match length {
                0 => Err(io::Error::other("the snapshot is truncated")),
                _ => file.append(&content, offset, &buffer[..length], 0),
            });
            offset = appended.inspect_err(|_| drop(file.discard_partial()))?;
        }
        Ok(())
    }

    /// Checks whether this disk has an intact copy of `snapshot`. Blocks, and changes nothing.
    #[must_use]
    pub fn is_intact(&self, snapshot: &Snapshot) -> bool {
        self.path(&snapshot.key.id).and_then(|path| has_digest(&path, &content(snapshot).sha256)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn partial_file_of_an_earlier_process_is_discarded() {
        let (temp_dir, [whole, partial]) = (tempfile::tempdir().unwrap(), ["a", "b"].map(|it| it.repeat(64)));
        let store = Store::new(temp_dir.path(), 1, 0);
        store.put(&whole, (2, Digest(Sha256::digest(b"ab").into())), b"ab".as_slice()).unwrap();
        store.files.work(&partial, |file| file.write(0, b"a")).await.unwrap();
        assert_eq!(store.files.work(&partial, |file| Ok(file.partial_bytes())).await.unwrap(), 1);
        store.discard_leftovers().await.unwrap();
        assert_eq!(Vec::from_iter(store.files.list().await.unwrap().all), [whole]);
    }

    #[test]
    fn failed_snapshot_write_leaves_no_file() {
        let (temp_dir, id) = (tempfile::tempdir().unwrap(), "a".repeat(64));
        let (store, sha256) = (Store::new(temp_dir.path(), 1, 0), Digest(Sha256::digest(b"abcd").into()));
        let count = || std::fs::read_dir(temp_dir.path().join("etcd-snapshots")).unwrap().count();
        for rest in ["cX", "cde", ""] {
            assert!(store.put(&id, (4, sha256), b"ab".as_slice().chain(rest.as_bytes())).is_err(), "{rest}");
            assert_eq!(count(), 0, "{rest}");
        }
        assert!(store.put("../log", (4, sha256), b"abcd".as_slice()).is_err());
        let full = Store::new(temp_dir.path(), 1, u32::MAX).put(&id, (4, sha256), b"abcd".as_slice());
        assert_eq!((full.unwrap_err().kind(), count()), (io::ErrorKind::StorageFull, 0));
        store.put(&id, (4, sha256), b"abcd".as_slice()).unwrap();
        assert_eq!((std::fs::read(store.path(&id).unwrap()).unwrap(), count()), (b"abcd".to_vec(), 1));
    }
}
