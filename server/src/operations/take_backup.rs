//! Builds a backup encrypted to a user's key, after its release has been committed.

use anyhow::Context as _;
use muster_secrets::backup::{Archive, Head};
use muster_secrets::seal::Sealer;
use muster_state::{Digest, Request, State, command::ReleaseBackup, record::Snapshot};
use muster_trust::sealing::SealingPublicKey;
use sha2::{Digest as _, Sha256};

use super::{OperationError, Server, audit_log};
use crate::history::History;

/// Cluster names, each with its etcd snapshots, oldest first. Clusters without snapshots are
/// omitted.
pub type ClusterSnapshots = Vec<(String, Vec<Snapshot>)>;

/// Builds a backup from one consistent copy of the state, taken at or after the release. It
/// contains every write acknowledged before the call, and the keys of the returned etcd snapshots.
pub async fn run(
    server: &Server,
    request: Request,
    public: &SealingPublicKey,
) -> Result<(Archive, ClusterSnapshots), OperationError> {
    // Check first, so that no release is recorded for a backup that this server cannot build.
    server.keys()?;
    let (key, caller) = (Digest(Sha256::digest(public.as_bytes()).into()), request.caller.clone());
    let release = ReleaseBackup { key, caller, server: server.spiffe.clone() };
    server.ledger.propose_for(request, release).await?;
    let index = server.ledger.status().applied_index.unwrap_or_default();
    let (server, public) = (server.clone(), *public);
    let sealed = tokio::task::spawn_blocking(move || {
        let (state, keys) = (server.ledger.read(State::clone), server.keys()?);
        let clusters = state.clusters.values().filter(|cluster| !cluster.snapshots.kept.is_empty());
        let snapshots = clusters.map(|cluster| (cluster.spec.name.clone(), cluster.snapshots.kept.clone())).collect();
        Ok((seal((&state, &server.history), &keys.sealer, index, &public)?, snapshots))
    });
    sealed.await.context("building the backup")?
}

/// Encrypts a backup to the key `public`. It contains `state` as of log entry `index`, the data
/// keys of its secrets, and the audit log.
///
/// # Errors
/// Returns [`OperationError::NotNow`] if this server has not loaded one of the data keys yet.
pub fn seal(
    (state, history): (&State, &History),
    sealer: &Sealer,
    index: u64,
    public: &SealingPublicKey,
) -> Result<Archive, OperationError> {
    let audit = audit_log::all(state, history).context("reading the audit log")?;
    let fleet = state.fleet.as_ref().context("the fleet has not been created")?;
    let data_keys = fleet.epochs.keys().map(|epoch| {
        let closed = || format!("data key {epoch} is not loaded on this server yet; try again in a moment");
        sealer.data_key(*epoch).ok_or_else(|| OperationError::NotNow(closed()))
    });
    let data_keys = data_keys.collect::<Result<Vec<_>, _>>()?;
    let head = Head {
        fleet: fleet.id.to_string(),
        made_ms: state.now_ms,
        index,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    let state = state.to_snapshot().context("serialising the state")?;
    Archive::new(public, &head, data_keys, &state, audit.as_bytes())
        .context("sealing the backup")
        .map_err(OperationError::Internal)
}
