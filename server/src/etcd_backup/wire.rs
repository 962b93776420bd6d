//! Parses etcd snapshot uploads and renders snapshot metadata.

use muster_proto::{
    admin::v1::{EtcdSnapshot, EtcdSnapshots, RestoreDrill},
    join::v1::SnapshotChunk as WirePiece,
};
use muster_state::{
    Bytes, State,
    record::{Cluster, Snapshot},
};

use super::SnapshotChunk;
use crate::api::caller::NodeCaller;
use crate::api::wire::time::timestamp;

/// Converts an uploaded chunk of an etcd snapshot from its protobuf message, and adds the identity
/// of the node that sent it.
pub fn parse_piece(NodeCaller { id: node, key }: NodeCaller, wire: WirePiece) -> SnapshotChunk {
    let WirePiece { id, offset, total_bytes, data, simulated } = wire;
    let data = Bytes(data);
    SnapshotChunk { node, key, id, offset, total_bytes, data, simulated }
}

/// Converts an etcd snapshot's metadata to its API message. The snapshot's encryption key is
/// omitted.
pub fn render(state: &State, snapshot: &Snapshot) -> EtcdSnapshot {
    EtcdSnapshot {
        number: snapshot.number,
        taken: timestamp(snapshot.taken_ms),
        node_name: snapshot.node.to_string(),
        revision: snapshot.content.revision,
        bytes: snapshot.content.bytes,
        servers: state.holders(snapshot).collect(),
        simulated: snapshot.content.simulated,
        kubernetes_version: snapshot.content.kubernetes_version.clone(),
        etcd_version: snapshot.content.etcd_version.clone(),
        generation: snapshot.generation,
        without_quorum: snapshot.without_quorum,
        stale_pki: snapshot.content.stale_pki.clone(),
        suspect: snapshot.suspect,
        pins: snapshot.pins.iter().map(ToString::to_string).collect(),
        drill: snapshot.drill.as_ref().map(|drill| {
            let (message, unchecked) = super::drill::findings(drill);
            RestoreDrill { passed: drill.has_passed, ended: timestamp(drill.ended_ms), message, unchecked }
        }),
    }
}

/// Renders a cluster's etcd snapshots, or returns `None` if the cluster is not initialised yet.
pub fn render_all(state: &State, cluster: &Cluster) -> Option<EtcdSnapshots> {
    let last_problem = cluster.snapshots.problem.to_string();
    let problem = match state.snapshot_taker(cluster) {
        _ if cluster.spec.etcd_snapshots == Some(false) => "switched off by etcdSnapshots: false",
        Err(why) => why,
        Ok(_) => &last_problem,
    };
    cluster.initialised.then(|| EtcdSnapshots {
        items: cluster.snapshots.kept.iter().map(|snapshot| render(state, snapshot)).collect(),
        pending_since: state.snapshot_pending_since(cluster).and_then(timestamp),
        problem: problem.to_owned(),
    })
}
