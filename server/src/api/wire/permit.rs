//! Renders permits, which serialize steps in a cluster, with their holders and waiting nodes.

use muster_proto::admin::v1::Permit as Wire;
use muster_state::{
    Phase, State,
    record::{Cluster, JobState, Node, PermitKind},
};

use super::time::timestamp;

/// All permit kinds, in the order in which a cluster needs them.
pub const KINDS: [PermitKind; 3] = [PermitKind::Init, PermitKind::EtcdJoin, PermitKind::ControlPlane];

/// Renders one of a cluster's permits as its API message.
pub fn render(state: &State, cluster: &Cluster, kind: PermitKind) -> Wire {
    let permit = state.permit(cluster, kind);
    let holder = permit.holder.as_ref();
    Wire {
        cluster: cluster.spec.name.clone(),
        kind: kind.to_string(),
        holder: holder.map(ToString::to_string).unwrap_or_default(),
        holder_name: holder.and_then(|id| state.nodes.get(id)).map(Node::label).unwrap_or_default(),
        since: holder.and_then(|_| timestamp(permit.since_ms)),
        waiting: waiting(state, cluster, kind),
        grants: permit.grants,
    }
}

/// Returns the labels of the nodes that are waiting for the permit, longest-waiting first.
fn waiting(state: &State, cluster: &Cluster, kind: PermitKind) -> Vec<String> {
    let waits = |node: &&Node| match kind {
        // Workers wait for init to finish, but never get the permit.
        PermitKind::Init => node.is_control_plane() && node.phase == Phase::WaitingForInit,
        PermitKind::EtcdJoin => waits_at_step(state, node, kind),
        PermitKind::ControlPlane => {
            state.renewal(node).is_some() && node.open_jobs().all(|job| job.kind.permit() != Some(kind))
        }
    };
    let mut waiting: Vec<&Node> = state.nodes_of(&cluster.id).filter(waits).collect();
    waiting.sort_by_key(|node| (node.timeline.last().map_or(0, |entry| entry.at_ms), &node.id));
    waiting.into_iter().map(Node::label).collect()
}

fn waits_at_step(state: &State, node: &Node, kind: PermitKind) -> bool {
    let step = node.current_step().filter(|step| step.state == JobState::Waiting);
    node.locked.is_none()
        && step.is_some_and(|step| step.kind.permit() == Some(kind) && !state.may_run(node, step.kind))
}
