//! Builds a backup of the fleet, encrypted to a user's key. An audit record of the backup is
//! committed first.

use std::collections::VecDeque;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use muster_destination::Chunks;
use muster_secrets::backup::{Archive, ArchiveInput, Head, Recipient, SnapshotInput};
use muster_secrets::seal::{Sealer, SecretBytes};
use muster_state::{
    Digest, Request, State,
    command::ReleaseBackup,
    record::{Cluster, Snapshot},
};
use sha2::{Digest as _, Sha256};

use crate::audit::log;
use crate::history::History;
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
    let state = tokio::task::spawn_blocking(move || Arc::new(own.store.read(State::clone))).await;
    let (state, keys) = (state.context("copying the fleet's state")?, server.keys()?);
    let (mut inputs, mut snapshots, mut missing) = (Vec::new(), Vec::new(), Vec::new());
    for cluster in state.clusters.values() {
        if !with_snapshots || cluster.snapshots.kept.is_empty() {
            continue;
        }
        match newest_available(server, cluster).await {
            Some((snapshot, source)) => {
                inputs.push(snapshot_input(&keys.sealer, cluster, snapshot)?);
                snapshots.push(source);
            }
            None => missing.push(cluster.spec.name.clone()),
        }
    }
    let (own, root_key) = (server.clone(), root_key(&state, &keys.sealer)?);
    let archive =
        tokio::task::spawn_blocking(move || seal((&state, &own.history), &keys.sealer, index, &recipient, inputs));
    let archive = archive.await.context("building the backup")??;
    Ok(Backup { content: chunks(archive, snapshots.into()), root_key, missing })
}

/// Encrypts `archive` and then its etcd snapshots, one chunk at a time.
fn chunks(archive: Archive, snapshots: VecDeque<Source>) -> Chunks<'static> {
    let chunks = stream::try_unfold((Some(archive), snapshots), |(archive, mut snapshots)| async move {
        let Some(mut archive) = archive else { return anyhow::Ok(None) };
        snapshots.retain(|source| !source.is_finished());
        let chunk = match (archive.next_chunk()?, snapshots.front_mut()) {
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

fn root_key(state: &State, sealer: &Sealer) -> anyhow::Result<SecretBytes> {
    let sealed = state.fleet.as_ref().and_then(|fleet| fleet.keys.get("root"));
    Ok(Secret::FleetKey("root").open(sealer, sealed.context("the fleet has no root CA key")?)?.into())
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
/// contains `state` as of Raft log entry `index`, the data keys that decrypt the state's secrets,
/// the audit log and `snapshots`.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if this server has not loaded one of the data
/// keys yet.
pub fn seal(
    (state, history): (&State, &History),
    sealer: &Sealer,
    index: u64,
    recipient: &Recipient,
    snapshots: Vec<SnapshotInput>,
) -> Result<Archive, OperationError> {
    let audit = log::all(state, history).context("reading the audit log")?;
    let fleet = state.fleet.as_ref().context("the fleet has not been created")?;
    let data_keys = fleet.epochs.keys().map(|epoch| {
        let closed = || format!("data key {epoch} is not loaded on this server yet; try again in a moment");
        sealer.data_key(*epoch).ok_or_else(|| OperationError::FailedPrecondition(closed()))
    });
    let data_keys = data_keys.collect::<Result<Vec<_>, _>>()?;
    let head = Head {
        fleet: fleet.id.to_string(),
        created_ms: state.now_ms,
        index,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    let root_key = root_key(state, sealer)?;
    let state = state.to_snapshot().context("serialising the fleet's state")?;
    let input = ArchiveInput { head, root_key, data_keys, state: &state, audit: audit.as_bytes(), snapshots };
    Archive::new(recipient, input).context("encrypting the backup").map_err(OperationError::Internal)
}
