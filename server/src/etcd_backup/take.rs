//! Requests etcd snapshots from control-plane nodes, hourly or on demand.

use std::time::Duration;

use anyhow::Context as _;
use muster_state::{
    ClusterId, NodeId, NodeName, Refusal, State,
    command::BeginSnapshot,
    etcd_backup::COPIES,
    record::{Cluster, Snapshot, SnapshotKey},
};
use muster_trust::sealing::SealingPrivateKey;
use tokio::time::{sleep, timeout};

use crate::{
    context::{OperationError, Server, sealed_secret::Secret},
    store::ProposeError,
};

/// Interval between checks for snapshots that are due or have timed out.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of concurrent hourly snapshots, however many clusters are due.
const MAX_CONCURRENT: usize = 4;
/// Timeout for an on-demand snapshot to be replicated to a second server.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts the hourly etcd snapshots that are due, while this server is the leader.
pub async fn hourly(server: Server) {
    let lead = async |server: Server| {
        loop {
            sleep(POLL_INTERVAL).await;
            let now_ms = server.store.now_ms();
            for (cluster, node) in server.store.read(|state| due(state, now_ms)) {
                match begin(&server, &cluster, node).await {
                    // The state has changed, or this server is no longer the leader.
                    Ok(_) | Err(OperationError::Propose(_) | OperationError::NotAVoter(_)) => {}
                    Err(err) => tracing::warn!(%cluster, err = %format!("{err:#}"), "failed to start an etcd snapshot"),
                }
            }
        }
    };
    server.store.while_leading(|store| lead(Server { store, ..server.clone() })).await;
}

/// Returns the clusters that are due for an etcd snapshot, each with the control-plane node that
/// should take it. The cluster that has waited longest comes first.
fn due(state: &State, now_ms: u64) -> Vec<(ClusterId, NodeId)> {
    let in_progress = state.clusters.values().filter_map(|cluster| state.snapshot_in_progress(cluster, now_ms)).count();
    let mut due: Vec<&Cluster> = state.clusters.values().filter(|it| state.is_snapshot_due(it, now_ms)).collect();
    due.sort_by_key(|cluster| cluster.snapshots.requested_ms);
    let able = due.into_iter().filter_map(|cluster| {
        let taker = state.snapshot_taker(cluster).ok()?;
        (!state.snapshot_waits_for_copy(cluster, taker, now_ms)).then(|| (cluster.id.clone(), taker.id.clone()))
    });
    able.take(MAX_CONCURRENT.saturating_sub(in_progress)).collect()
}

/// Requests an etcd snapshot from `node`, and returns the ID of the key generated to encrypt that
/// snapshot.
///
/// # Errors
/// Returns an error if this server has no data keys, or the state machine rejects the request.
pub async fn begin(server: &Server, cluster: &ClusterId, node: NodeId) -> Result<String, OperationError> {
    request(server, cluster, node, false).await
}

async fn request(
    server: &Server,
    cluster: &ClusterId,
    node: NodeId,
    without_quorum: bool,
) -> Result<String, OperationError> {
    let private = SealingPrivateKey::generate().context("generating the etcd snapshot's encryption key")?;
    let id = hex::encode(private.public().as_bytes());
    let secret = Secret::SnapshotKey(cluster, &id).seal(&server.keys()?.sealer, 1, private.to_bytes().as_slice())?;
    let key = SnapshotKey { id: id.clone(), secret };
    server.store.propose(BeginSnapshot { cluster: cluster.clone(), node, key, without_quorum }).await?;
    Ok(id)
}

/// The result of an on-demand etcd snapshot.
#[derive(Debug)]
pub enum Taken {
    /// The servers store the snapshot.
    Stored(Box<Snapshot>),
    /// A snapshot without quorum was not kept, because the newest snapshot has a higher revision.
    Discarded {
        /// The node that took it.
        node: NodeName,
        /// Its etcd revision.
        revision: u64,
    },
}

/// Returns the ID and name of `node`, or else of the control plane whose turn it is.
fn taker(state: &State, cluster: &Cluster, node: Option<&NodeId>) -> Result<(NodeId, NodeName), String> {
    let node = match node {
        None => state.snapshot_taker(cluster)?,
        Some(id) => state
            .joined_control_planes(&cluster.id)
            .find(|node| node.id == *id && node.attached.is_some())
            .ok_or("the node must be a joined, unlocked control plane of this cluster, with a connected agent")?,
    };
    Ok((node.id.clone(), node.placement().ok_or("the node is not approved")?.name.clone()))
}

/// Takes an etcd snapshot on demand, first waiting for any snapshot in progress. Returns once
/// enough servers have a copy, or replication times out. Chooses a control plane if `node` is `None`.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] with the reason if no snapshot could be taken.
pub async fn now(
    server: &Server,
    cluster: &ClusterId,
    node: Option<NodeId>,
    without_quorum: bool,
) -> Result<Taken, OperationError> {
    let not_now = |why: String| OperationError::FailedPrecondition(format!("no snapshot was taken: {why}"));
    let (id, name) = loop {
        let found = until(server, cluster, |state, cluster, now_ms| {
            state.snapshot_in_progress(cluster, now_ms).is_none().then(|| taker(state, cluster, node.as_ref()))
        });
        let (node, name) = found.await?.map_err(not_now)?;
        match request(server, cluster, node, without_quorum).await {
            Err(OperationError::Propose(ProposeError::Refused(Refusal::Exists { .. }))) => sleep(POLL_INTERVAL).await,
            started => break (started?, name),
        }
    };
    let find = |cluster: &Cluster| cluster.snapshots.kept.iter().find(|it| it.key.id == id).cloned().map(Box::new);
    let taken = until(server, cluster, |state, cluster, now_ms| {
        if let Some(discarded) = cluster.snapshots.discarded.as_ref().filter(|it| it.id == id) {
            return Some(Ok(Taken::Discarded { node: name.clone(), revision: discarded.revision }));
        }
        if cluster.snapshots.pending.as_ref().is_none_or(|key| key.id != id) {
            return Some(find(cluster).map(Taken::Stored).ok_or_else(|| cluster.snapshots.problem.to_string()));
        }
        let is_lost = state.snapshot_in_progress(cluster, now_ms).is_none();
        is_lost.then(|| Err("the control plane's agent disconnected or timed out".to_owned()))
    });
    let stored = match taken.await?.map_err(not_now)? {
        Taken::Stored(stored) => stored,
        discarded @ Taken::Discarded { .. } => return Ok(discarded),
    };
    let copied = until(server, cluster, |state, cluster, _| {
        find(cluster).filter(|it| state.holders(it).count() >= state.snapshot_keepers().len().min(COPIES))
    });
    timeout(REPLICATION_TIMEOUT, copied).await.unwrap_or(Ok(stored)).map(Taken::Stored)
}

/// Waits until `check` returns `Some` for a cluster. The last argument to `check` is the current
/// time in milliseconds, at most [`POLL_INTERVAL`] old.
async fn until<T>(
    server: &Server,
    id: &ClusterId,
    check: impl Fn(&State, &Cluster, u64) -> Option<T>,
) -> Result<T, OperationError> {
    loop {
        let now_ms = server.store.now_ms();
        let check = |state: &State| state.cluster(id).map(|cluster| check(state, cluster, now_ms)).transpose();
        let found = server.store.until_in_cluster(id, &check);
        if let Ok(found) = timeout(POLL_INTERVAL, found).await {
            let found = found.map_err(|stopped| OperationError::FailedPrecondition(stopped.to_string()))?;
            return Ok(found.map_err(ProposeError::Refused)?);
        }
    }
}
