//! Builds and saves Raft snapshots, and restores the state from them.

use std::io;

use muster_storage::process::blocking;
use muster_storage::snapshots::{self, Snapshots};
use openraft::RaftSnapshotBuilder;
use tokio::sync::watch;

use super::Current;
use crate::codec;
use crate::machine::ReplicatedState;
use crate::state_hash::StateHashes;
use crate::types::{LogId, Snapshot, SnapshotMeta, TypeConfig};

pub(crate) fn restore<M: ReplicatedState>(meta: &SnapshotMeta, state: &[u8]) -> Result<Current<M>, codec::Error> {
    let (sessions, left, machine) = codec::parse_state::<M>(state)?;
    let machine = M::from_snapshot(machine).map_err(|detail| codec::Error::form("a snapshot's state", detail))?;
    let membership = meta.last_membership.clone();
    let (last_applied, hashes) = (meta.last_log_id, StateHashes::after(meta.last_log_id.map(|id| id.index)));
    Ok(Current { machine, last_applied, membership, left, sessions, hashes })
}

/// Encodes and saves one snapshot while the state machine keeps applying entries.
pub struct SnapshotBuilder<M: ReplicatedState> {
    /// A copy of the state, until it is encoded.
    pub(super) current: Option<Box<Current<M>>>,
    pub(super) snapshots: Snapshots,
    pub(super) saved: watch::Sender<Option<u64>>,
}

impl<M: ReplicatedState> RaftSnapshotBuilder<TypeConfig<M>> for SnapshotBuilder<M> {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let current = self.current.take().ok_or_else(|| io::Error::other("the snapshot has already been built"))?;
        let meta = SnapshotMeta { last_log_id: current.last_applied, last_membership: current.membership.clone() };
        let rendered = blocking(move || {
            let machine = current.machine.to_snapshot().map_err(|detail| codec::Error::form("the state", detail))?;
            // Each copy of the state adds to the server's peak memory.
            drop(current.machine);
            codec::render_state(&current.sessions, &current.left, machine)
        });
        let state = rendered.await.map_err(io::Error::other)?;
        let state = save(self.snapshots.clone(), &meta, state).await;
        publish_saved_index(&self.saved, meta.last_log_id);
        Ok(Snapshot { meta, snapshot: state })
    }
}

/// Saves a Raft snapshot durably, and returns `state`. Aborts the process on a disk error, so that no further writes are
/// acknowledged.
pub(super) fn save(
    snapshots: Snapshots,
    meta: &SnapshotMeta,
    state: Vec<u8>,
) -> impl Future<Output = Vec<u8>> + Send + use<> {
    let index = meta.last_log_id.map_or(0, |id| id.index);
    let snapshot = snapshots::Snapshot { index, meta: codec::render_meta(meta), state };
    blocking(move || {
        snapshots.save(&snapshot).unwrap_or_else(|error| muster_storage::end("a snapshot", &error));
        snapshot.state
    })
}

/// Advances `saved`, the log index of the newest durable snapshot, to the index of `last`. Does
/// nothing if `saved` is already higher.
pub(super) fn publish_saved_index(saved: &watch::Sender<Option<u64>>, last: Option<LogId>) {
    let index = last.map(|id| id.index);
    saved.send_if_modified(|saved| {
        let is_further = *saved < index;
        *saved = (*saved).max(index);
        is_further
    });
}
