use serde::{Deserialize, Serialize};

use crate::{
    Change, NodeId, Refusal, State,
    message::Message,
    record::{Snapshot, SnapshotContent},
    state::Context,
};

/// Records that a voter has stored a new etcd snapshot and verified the node's signature. Also
/// prunes older snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSnapshot {
    /// The control plane that took the snapshot.
    pub node: NodeId,
    /// The ID of the snapshot's key.
    pub id: String,
    /// The size, checksum and etcd revision of the snapshot.
    pub content: SnapshotContent,
    /// The ID of the voter that stored the file.
    pub server: u64,
    /// The maximum total size of all etcd snapshots in bytes, from that voter's settings.
    pub ceiling_bytes: u64,
}

impl RecordSnapshot {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { node, id, content, server, ceiling_bytes } = self;
        let place = state.check_snapshot(&node, &id, content.bytes, ceiling_bytes)?.clone();
        let Some(snapshots) = state.clusters.get_mut(&place.cluster).map(|it| &mut it.snapshots) else { return Ok(()) };
        let Some(key) = snapshots.pending.take() else { return Ok(()) };
        let (number, taken_ms) = (snapshots.kept.last().map_or(1, |last| last.number + 1), snapshots.asked_ms);
        snapshots.kept.push(Snapshot { number, key, taken_ms, node: place.name, content, servers: [server].into() });
        (snapshots.failures, snapshots.problem) = (0, Message::default());
        state.prune_snapshots(&place.cluster, ceiling_bytes, context.now_ms);
        state.changes.push(Change::Cluster(place.cluster));
        Ok(())
    }
}
