//! The files of bundles and OS images on the servers' disks.
//!
//! - [`Store`] holds this server's files, named by their SHA-256.
//! - `reconcile` copies missing files from other voters, and deletes unneeded ones.
//! - `api` receives uploads from users and serves downloads to agents.
//!
//! The replicated state holds only the records; see [`muster_state::record::StoredArtifact`].

pub(crate) mod api;
mod queue;
mod reconcile;
mod wire;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use muster_state::{Bytes, State, record::StoredArtifact};

use crate::{
    context::{
        Server,
        files::{self, FileStore, VERIFY_BEFORE_SERVING},
    },
    peers::backend::SignError,
};
use queue::Queue;
pub use reconcile::reconcile;

/// A handle to this server's artifact directory. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    files: FileStore,
    /// Orders and limits the downloads of agents.
    downloads: Arc<Queue>,
}

impl Store {
    /// Creates the store for `data_dir`. Its files leave `min_free_mib` MiB free on the disk.
    #[must_use]
    pub fn new(data_dir: &Path, min_free_mib: u32) -> Self {
        let files = FileStore::new(data_dir.join("artifacts"), min_free_mib);
        Self { files, downloads: Arc::new(Queue::new()) }
    }
}

/// The reason why this server cannot serve a file.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// No artifact has the file.
    #[error("no bundle or OS image has this file; it may have been replaced or deleted")]
    Unknown,
    /// No server has all files of the artifact.
    #[error(
        "no server has the files of {artifact}, because they were damaged or the fleet was restored from a backup: \
         upload it again with `{command}`"
    )]
    Lost {
        /// The identity of the artifact.
        artifact: String,
        /// The CLI command that uploads it.
        command: &'static str,
    },
    /// Another server has the file.
    #[error("server {0} has not copied this file from the other servers yet; try another server")]
    NotHere(u64),
    /// The disk returned an error.
    #[error("the server cannot read the file: {0}")]
    Io(#[from] std::io::Error),
}

/// Returns the path of the file with the digest `sha256`, after checking that an artifact has it and
/// that this server's copy is intact. May read the whole file, which takes seconds per GB.
///
/// # Errors
/// Returns the reason why this server cannot serve the file.
pub async fn verified_path(server: &Server, sha256: &str) -> Result<PathBuf, ServeError> {
    server.store.read(|state| owners(state, sha256).next().map(drop)).ok_or(ServeError::Unknown)?;
    if server.artifacts.files.is_intact(sha256, sha256, VERIFY_BEFORE_SERVING).await? {
        return Ok(server.artifacts.files.path(sha256)?);
    }
    Err(server.store.read(|state| {
        let is_elsewhere = owners(state, sha256).any(|it| state.artifact_holders(it).any(|id| id != server.id));
        match owners(state, sha256).next() {
            Some(StoredArtifact { artifact, .. }) if !is_elsewhere => {
                ServeError::Lost { artifact: artifact.to_string(), command: artifact.kind.upload_command() }
            }
            _ => ServeError::NotHere(server.id),
        }
    }))
}

/// Reads one chunk of a file on behalf of another server.
///
/// # Errors
/// Fails if this server has no intact copy.
pub async fn read_for_peer(server: &Server, sha256: &str, offset: u64) -> Result<Bytes, SignError> {
    let chunk = async { Ok(files::read(verified_path(server, sha256).await?, offset).await?) };
    chunk.await.map(Bytes).map_err(|error: ServeError| SignError::Unavailable(error.to_string()))
}

/// Returns the artifacts that have a file with the digest `sha256`.
fn owners<'a>(state: &'a State, sha256: &'a str) -> impl Iterator<Item = &'a StoredArtifact> {
    state.artifacts.iter().filter(move |stored| stored.artifact.files.iter().any(|file| file.sha256 == sha256))
}

/// Returns the disk space in bytes that artifacts must leave for etcd snapshots: room for 2 more of
/// the largest. Without it, an upload would evict snapshots or prevent the next one.
fn reserved_bytes(server: &Server) -> u64 {
    server.store.read(|state| {
        let newest = state.clusters.values().filter_map(|cluster| cluster.snapshots.kept.last());
        newest.map(|snapshot| snapshot.content.bytes.saturating_mul(2)).max().unwrap_or_default()
    })
}
