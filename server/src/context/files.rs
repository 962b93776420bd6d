//! The large files that servers keep outside the Raft log: etcd snapshots and artifacts.
//!
//! `store` writes, verifies and deletes them, and `replication` copies them between servers. Each
//! feature has its own [`FileStore`] in its own directory, so that a request for one kind of file
//! cannot reach the other. The feature decides who may read a file, and how long it is kept.

mod bandwidth;
mod replication;
mod store;

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use aws_lc_rs::digest;
use muster_common::files;
use rustix::io::Errno;

pub(crate) use bandwidth::{Bandwidth, Traffic};
pub(crate) use replication::{MissingFile, Pacer, read_from_peer};
pub(crate) use store::{Content, FileStore, LastUse, StoredFile, VERIFY_BEFORE_SERVING, VERIFY_EVERY};

/// Size of a chunk that is read and sent in one message, in bytes.
pub(crate) const CHUNK_BYTES: usize = 256 * 1024;
/// Number of bytes written between fsyncs. This bounds the unsynced data that an fsync of the Raft
/// log on the same disk may have to wait for.
const SYNC_BYTES: u64 = 4 * 1024 * 1024;
pub(crate) const MIB: u64 = 1024 * 1024;

/// A directory on the same disk as the Raft log. It need not exist yet. All methods block.
struct Directory {
    path: PathBuf,
    keep_free_bytes: u64,
}

impl Directory {
    /// Creates a handle to `path`, whose files must leave `min_free_mib` MiB free on their disk.
    fn new(path: PathBuf, min_free_mib: u32) -> Self {
        Self { path, keep_free_bytes: u64::from(min_free_mib) * MIB }
    }

    /// Returns the names of all entries.
    fn names(&self) -> io::Result<Vec<String>> {
        match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
        }
    }

    /// Returns the disk space available for new files, in bytes: the free space minus the space
    /// reserved for the Raft log. May be negative.
    fn available_bytes(&self) -> io::Result<i128> {
        let disk = rustix::fs::statvfs(if self.path.exists() { &self.path } else { files::parent_dir(&self.path) })?;
        Ok(i128::from(disk.f_bavail) * i128::from(disk.f_frsize) - i128::from(self.keep_free_bytes))
    }
}

/// Reads the chunk of a file at `offset`. The chunk is empty at the end of the file.
fn read_chunk(path: &Path, offset: u64) -> io::Result<Vec<u8>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let length = File::open(path)?.read_at(&mut chunk, offset)?;
    chunk.truncate(length);
    Ok(chunk)
}

/// Runs [`read_chunk`] in a blocking thread.
pub(crate) async fn read(path: PathBuf, offset: u64) -> io::Result<Vec<u8>> {
    tokio::task::spawn_blocking(move || read_chunk(&path, offset)).await?
}

/// Checks whether a file has the hexadecimal digest `sha256`. A read that fails with `EIO` counts as
/// a mismatch.
///
/// # Errors
/// Returns any other I/O error, for example if the file does not exist.
pub(crate) fn has_digest(path: &Path, sha256: &str) -> io::Result<bool> {
    let (mut hash, mut offset) = (digest::Context::new(&digest::SHA256), 0);
    loop {
        match read_chunk(path, offset) {
            Ok(chunk) if chunk.is_empty() => return Ok(hex::encode(hash.finish()) == sha256),
            Ok(chunk) => {
                hash.update(&chunk);
                offset += chunk.len() as u64;
            }
            Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
}
