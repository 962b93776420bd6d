//! Access to the large files that servers keep outside the Raft log: etcd snapshots and artifacts.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use aws_lc_rs::digest;
use muster_common::files;
use rustix::io::Errno;

use super::Server;
use crate::peers::backend::FileRequest;

/// Size of a chunk that is read and sent in one message, in bytes.
pub(crate) const CHUNK_BYTES: usize = 256 * 1024;
/// Number of bytes written between fsyncs. This bounds the unsynced data that an fsync of the Raft
/// log on the same disk may have to wait for.
pub(crate) const SYNC_BYTES: u64 = 4 * 1024 * 1024;
pub(crate) const MIB: u64 = 1024 * 1024;
/// Timeout for reading one chunk from another server.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(15);

/// A directory on the same disk as the Raft log. It need not exist yet. All methods block.
pub(crate) struct Directory {
    pub(crate) path: PathBuf,
    keep_free_bytes: u64,
}

impl Directory {
    /// Creates a handle to `path`, whose files must leave `min_free_mib` MiB free on their disk.
    pub(crate) fn new(path: PathBuf, min_free_mib: u32) -> Self {
        Self { path, keep_free_bytes: u64::from(min_free_mib) * MIB }
    }

    /// Returns the names of all entries.
    pub(crate) fn names(&self) -> io::Result<Vec<String>> {
        match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
        }
    }

    /// Returns the disk space available for new files, in bytes: the free space minus the space
    /// reserved for the Raft log. May be negative.
    pub(crate) fn available_bytes(&self) -> io::Result<i128> {
        let disk = rustix::fs::statvfs(if self.path.exists() { &self.path } else { files::parent_dir(&self.path) })?;
        Ok(i128::from(disk.f_bavail) * i128::from(disk.f_frsize) - i128::from(self.keep_free_bytes))
    }
}

/// Reads the chunk of a file at `offset`. The chunk is empty at the end of the file.
pub(crate) fn read_chunk(path: &Path, offset: u64) -> io::Result<Vec<u8>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let length = File::open(path)?.read_at(&mut chunk, offset)?;
    chunk.truncate(length);
    Ok(chunk)
}

/// Checks whether a file has the digest `sha256`. A read that fails with `EIO` counts as a mismatch.
///
/// # Errors
/// Returns any other I/O error, for example if the file does not exist.
pub(crate) fn has_digest(path: &Path, sha256: &[u8]) -> io::Result<bool> {
    let (mut hash, mut offset) = (digest::Context::new(&digest::SHA256), 0);
    loop {
        match read_chunk(path, offset) {
            Ok(chunk) if chunk.is_empty() => return Ok(hash.finish().as_ref() == sha256),
            Ok(chunk) => {
                hash.update(&chunk);
                offset += chunk.len() as u64;
            }
            Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
}

/// Reads one chunk of a file from the server `holder`.
///
/// # Errors
/// Fails if that server is not a member of the fleet, is unreachable, or cannot read the file.
pub(crate) async fn read_from_peer(server: &Server, holder: u64, request: FileRequest) -> anyhow::Result<Vec<u8>> {
    let peer = server.store.status().members.get(&holder).map(|member| member.peer.clone());
    let peer = peer.with_context(|| format!("server {holder} is not a member of the fleet"))?;
    Ok(server.peers.read_file(holder, &peer, request, CHUNK_TIMEOUT).await??.0)
}
