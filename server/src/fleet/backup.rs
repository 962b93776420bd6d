//! Builds a backup of the fleet, encrypted to a user's key. An audit record of the backup is
//! committed first.

use std::collections::VecDeque;

use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use muster_backup_store::Chunks;
use muster_secrets::backup::{Archive, ArchiveInput, Head, Recipient, SnapshotInput};
use muster_secrets::seal::{Sealer, SecretBytes};
use muster_state::{
    Digest, Request, State,
    command::ReleaseBackup,
    record::{Cluster, Fleet, Snapshot},
};
use sha2::{Digest as _, Sha256};

use crate::history::History;
use crate::{audit::log, context::keyring};
use crate::{
    context::{OperationError, Server, sealed_secret::Secret},
    etcd_backup::Source,
};

/// A backup that is ready to be streamed.
pub struct Backup {
    /// The signed and encrypted backup. It ends with an error if an etcd snapshot cannot be read.
    pub content: Chunks<'static>,
    /// The key of the root CA that signed the backup, in PKCS#8 DER.
    pub root_key: SecretBytes,
    /// The names of the clusters whose etcd snapshots are missing from the backup because none
    /// could be read.
    pub missing: Vec<String>,
}

/// What a backup needs of one consistent state. A clone would take several times the memory.
pub struct Capture {
    fleet: Fleet,
    /// The clusters that have etcd snapshots.
    pub clusters: Vec<Cluster>,
    now_ms: u64,
    /// The state, serialised as a Raft snapshot.
    state: Vec<u8>,
    audit: log::Frozen,
}

impl Capture {
    /// Captures `state`. Get `last_stored` from [`last_stored_audit_record`] before locking the state.
    ///
    /// # Errors
    /// Returns an error if the fleet has not been created.
    pub fn new(state: &State, history: &History, last_stored: u64) -> anyhow::Result<Self> {
        Ok(Self {
            fleet: state.fleet.clone().context("the fleet has not been created")?,
            clusters: state.clusters.values().filter(|it| !it.snapshots.kept.is_empty()).cloned().collect(),
            now_ms: state.now_ms,
            state: state.to_snapshot().context("serialising the fleet's state")?,
            audit: log::Frozen::new(history.clone(), last_stored, state),
        })
    }
}

/// Returns the sequence number of the last audit record on disk, or 0. Blocks on the disk.
///
/// # Errors
/// Returns an error if the on-disk log cannot be read.
pub fn last_stored_audit_record(history: &History) -> anyhow::Result<u64> {
    Ok(history.read_last().context("reading the audit log")?.map_or(0, |record| record.sequence))
}

/// Commits the audit record of a backup for `recipient`. Call this before [`build`].
///
/// # Errors
/// Returns an error if this server is not a voter, or the record cannot be committed.
pub async fn authorize(server: &Server, request: Request, recipient: &Recipient) -> Result<(), OperationError> {
    // Check first, so that no release is recorded for a backup that this server cannot build.
    server.keys()?;
    let (key, caller) = (key_digest(recipient), request.caller.clone());
    server.store.propose_for(request, ReleaseBackup { key, caller, server: server.spiffe.clone() }).await?;
    Ok(())
}

/// Returns the SHA-256 by which the audit log identifies `recipient`.
pub(super) fn key_digest(recipient: &Recipient) -> Digest {
    Digest(Sha256::digest(recipient.to_string()).into())
}

/// Builds a backup from one consistent copy of the state. It contains every write that this server
/// has applied and, if `with_snapshots`, each cluster's newest available etcd snapshot that is not
/// suspect.
///
/// # Errors
/// Returns the errors of [`seal`].
pub async fn build(server: &Server, recipient: Recipient, with_snapshots: bool) -> Result<Backup, OperationError> {
    let (index, own) = (server.store.status().applied_index.unwrap_or_default(), server.clone());
    let capture = tokio::task::spawn_blocking(move || {
        let last_stored = last_stored_audit_record(&own.history)?;
        own.store.read(|state| Capture::new(state, &own.history, last_stored))
    });
    let (capture, keys) = (capture.await.context("copying the fleet's state")??, server.keys()?);
    let (mut inputs, mut snapshots, mut missing) = (Vec::new(), Vec::new(), Vec::new());
    for cluster in capture.clusters.iter().filter(|_| with_snapshots) {
        match newest_available(server, cluster).await {
            Some((snapshot, source)) => {
                inputs.push(snapshot_input(&keys.sealer, cluster, snapshot)?);
                snapshots.push(source);
            }
            None => missing.push(cluster.spec.name.clone()),
        }
    }
    let root_key = keyring::root_key(&capture.fleet, &keys.sealer)?;
    let archive = tokio::task::spawn_blocking(move || seal(&capture, &keys.sealer, index, &recipient, inputs));
    let archive = archive.await.context("building the backup")??;
    Ok(Backup { content: chunks(archive, snapshots.into()), root_key, missing })
}

/// Encrypts `archive` and then its etcd snapshots, one chunk at a time.
fn chunks(archive: Archive, snapshots: VecDeque<Source>) -> Chunks<'static> {
    let chunks = stream::try_unfold((Some(archive), snapshots), |(archive, mut snapshots)| async move {
        let Some(mut archive) = archive else { return anyhow::Ok(None) };
        snapshots.retain(|source| !source.is_finished());
        let (next, mut archive) = tokio::task::spawn_blocking(move || (archive.next_chunk(), archive)).await?;
        let chunk = match (next?, snapshots.front_mut()) {
            (Some(chunk), _) => chunk,
            (None, Some(source)) => {
                let piece = source.next_chunk().await?;
                archive.push_snapshot(&piece)?
            }
            (None, None) => return Ok(Some((archive.finish()?, (None, snapshots)))),
        };
        Ok(Some((chunk, (Some(archive), snapshots))))
    });
    chunks.boxed()
}

async fn newest_available<'a>(server: &Server, cluster: &'a Cluster) -> Option<(&'a Snapshot, Source)> {
    for snapshot in cluster.snapshots.good().rev() {
        if let Some(source) = Source::open(server, snapshot).await {
            return Some((snapshot, source));
        }
    }
    None
}

/// Returns the metadata and decrypted key of an etcd snapshot, for inclusion in a backup.
///
/// # Errors
/// Returns an error if `sealer` cannot decrypt the key.
pub fn snapshot_input(sealer: &Sealer, cluster: &Cluster, snapshot: &Snapshot) -> anyhow::Result<SnapshotInput> {
    let key = Secret::SnapshotKey(&cluster.id, &snapshot.key.id).open(sealer, &snapshot.key.secret)?.into();
    let content = &snapshot.content;
    Ok(SnapshotInput { cluster: cluster.spec.name.clone(), bytes: content.bytes, sha256: content.sha256, key })
}

/// Creates a backup that is signed with the root CA key and encrypted to `recipient`. The backup
/// contains the state as of Raft log entry `index`, the data keys that decrypt the state's secrets,
/// the audit log and `snapshots`.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if this server has not loaded one of the data
/// keys yet.
pub fn seal(
    Capture { fleet, now_ms, state, audit, .. }: &Capture,
    sealer: &Sealer,
    index: u64,
    recipient: &Recipient,
    snapshots: Vec<SnapshotInput>,
) -> Result<Archive, OperationError> {
    let data_keys = fleet.epochs.keys().map(|epoch| {
        let closed = || format!("data key {epoch} is not loaded on this server yet; try again in a moment");
        sealer.data_key(*epoch).ok_or_else(|| OperationError::FailedPrecondition(closed()))
    });
    let data_keys = data_keys.collect::<Result<Vec<_>, _>>()?;
    let head =
        Head { fleet: fleet.id.to_string(), created_ms: *now_ms, index, version: env!("CARGO_PKG_VERSION").to_owned() };
    let root_key = keyring::root_key(fleet, sealer)?;
    let input = ArchiveInput { head, root_key, data_keys, state, audit: Box::new(|| audit.clone().pages()), snapshots };
    Archive::new(recipient, input).context("encrypting the backup").map_err(OperationError::Internal)
}
