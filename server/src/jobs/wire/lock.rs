//! Renders cluster locks for the admin API, with their holders and waiting nodes. A lock makes
//! nodes run a disruptive operation one at a time.

use muster_proto::admin::v1::ClusterLock as Wire;
use muster_state::{
    Phase, State,
    record::{Cluster, JobState, LockKind, Node},
};

use crate::api::wire::time::timestamp;

/// All kinds of cluster lock, in the order in which they are first used in a cluster's lifecycle.
pub const KINDS: [LockKind; 3] = [LockKind::Init, LockKind::EtcdJoin, LockKind::ControlPlane];

/// Renders one of a cluster's locks as its API message.
pub fn render(state: &State, cluster: &Cluster, kind: LockKind) -> Wire {
    let lock = state.lock(cluster, kind);
    let holder = lock.holder.as_ref();
    Wire {
        cluster: cluster.spec.name.clone(),
        kind: kind.to_string(),
        holder: holder.map(ToString::to_string).unwrap_or_default(),
        holder_name: holder.and_then(|id| state.nodes.get(id)).map(Node::label).unwrap_or_default(),
        since: holder.and_then(|_| timestamp(lock.since_ms)),
        waiting: waiting(state, cluster, kind),
        grants: lock.grants,
    }
}

/// Returns the names of the nodes that are waiting for the cluster's lock of the given `kind`,
/// longest-waiting first.
fn waiting(state: &State, cluster: &Cluster, kind: LockKind) -> Vec<String> {
    let waits = |node: &&Node| match kind {
        // Workers wait for init to finish, but never get the lock.
        LockKind::Init => node.is_control_plane() && node.phase == Phase::WaitingForInit,
        LockKind::EtcdJoin => waits_at_step(state, node, kind),
        LockKind::ControlPlane => {
            state.renewal(node).is_some() && node.open_jobs().all(|job| job.kind.lock() != Some(kind))
        }
    };
    let mut waiting: Vec<&Node> = state.nodes_of(&cluster.id).filter(waits).collect();
    waiting.sort_by_key(|node| (node.timeline.last().map_or(0, |entry| entry.at_ms), &node.id));
    waiting.into_iter().map(Node::label).collect()
}

fn waits_at_step(state: &State, node: &Node, kind: LockKind) -> bool {
    let step = node.current_step().filter(|step| step.state == JobState::Waiting);
    node.locked.is_none() && step.is_some_and(|step| step.kind.lock() == Some(kind) && !state.may_run(node, step.kind))
}
