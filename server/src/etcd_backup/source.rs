//! Reads an encrypted etcd snapshot in chunks, from this server's disk or from another server.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use muster_state::{Bytes, Digest, record::Snapshot};
use sha2::{Digest as _, Sha256};

use super::store::content;
use crate::{
    context::{
        Server,
        files::{self, read_from_peer},
    },
    peers::backend::{FileRequest, SignError},
};

/// A chunked reader of an encrypted etcd snapshot.
pub struct Source {
    server: Server,
    snapshot: Snapshot,
    /// ID of the server whose copy is read.
    holder: u64,
    offset: u64,
    hash: Sha256,
}

impl Source {
    /// Opens the local copy if it is intact, or else the copy on a reachable server. Returns `None`
    /// if there is neither.
    pub async fn open(server: &Server, snapshot: &Snapshot) -> Option<Self> {
        if verify_local_copy(server, snapshot).await {
            return Some(Self::at(server, snapshot, server.id));
        }
        for holder in other_holders(server, snapshot) {
            let source = Self::at(server, snapshot, holder);
            if source.read().await.is_ok() {
                return Some(source);
            }
        }
        None
    }

    /// Opens a copy like [`Self::open`], but first reads another server's copy completely, so that a
    /// damaged one is skipped.
    pub(super) async fn open_intact(server: &Server, snapshot: &Snapshot) -> Option<Self> {
        if verify_local_copy(server, snapshot).await {
            return Some(Self::at(server, snapshot, server.id));
        }
        for holder in other_holders(server, snapshot) {
            let mut source = Self::at(server, snapshot, holder);
            while source.next_chunk().await.is_ok() {
                if source.is_finished() {
                    return Some(Self::at(server, snapshot, holder));
                }
            }
        }
        None
    }

    fn at(server: &Server, snapshot: &Snapshot, holder: u64) -> Self {
        Self { server: server.clone(), snapshot: snapshot.clone(), holder, offset: 0, hash: Sha256::new() }
    }

    /// Returns the size of the encrypted snapshot, in bytes.
    pub const fn bytes(&self) -> u64 {
        self.snapshot.content.bytes
    }

    /// Checks whether the last chunk has been read.
    pub const fn is_finished(&self) -> bool {
        self.offset >= self.bytes()
    }

    /// Returns the next chunk. The last chunk is returned only if the whole snapshot matches the
    /// SHA-256 recorded in the state.
    ///
    /// # Errors
    /// Returns an error if the copy cannot be read or is corrupt.
    pub async fn next_chunk(&mut self) -> anyhow::Result<Vec<u8>> {
        let (number, holder) = (self.snapshot.number, self.holder);
        let chunk = self.read().await.with_context(|| format!("reading snapshot {number} from server {holder}"))?;
        self.offset += chunk.len() as u64;
        self.hash.update(&chunk);
        let is_wrong = self.is_finished() && Digest(self.hash.finalize_reset().into()) != self.snapshot.content.sha256;
        ensure!(!is_wrong && !chunk.is_empty(), "the copy of snapshot {number} on server {holder} is damaged");
        Ok(chunk)
    }

    async fn read(&self) -> anyhow::Result<Vec<u8>> {
        let (server, id, offset) = (&self.server, self.snapshot.key.id.clone(), self.offset);
        if self.holder == server.id {
            return Ok(files::read(server.snapshots.path(&id)?, offset).await?);
        }
        read_from_peer(server, self.holder, FileRequest::EtcdSnapshot { id, offset }).await
    }
}

/// Returns the other servers that have a copy of `snapshot`.
pub(super) fn other_holders(server: &Server, snapshot: &Snapshot) -> Vec<u64> {
    server.store.read(|state| state.holders(snapshot).filter(|id| *id != server.id).collect())
}

/// Checks whether the local copy is intact. A corrupt copy is deleted, so that it is fetched again.
pub(super) async fn verify_local_copy(server: &Server, snapshot: &Snapshot) -> bool {
    let sha256 = content(snapshot).sha256;
    server.snapshots.files.is_intact(&snapshot.key.id, &sha256, Duration::ZERO).await.unwrap_or_default()
}

/// Reads one chunk of the local copy on behalf of server `from`.
///
/// # Errors
/// Returns an error if `from` is not one of the servers that store snapshots, or the copy cannot be
/// read.
pub async fn read_for(server: &Server, from: u64, id: String, offset: u64) -> Result<Bytes, SignError> {
    if !server.store.read(|state| state.snapshot_keepers().contains(&from)) {
        return Err(SignError::Request(format!("server {from} is not assigned to store etcd snapshots")));
    }
    let unavailable = |error: std::io::Error| SignError::Unavailable(error.to_string());
    let path = server.snapshots.path(&id).map_err(unavailable)?;
    files::read(path, offset).await.map(Bytes).map_err(unavailable)
}
