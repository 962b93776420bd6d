use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::{Node, Role},
    state::Context,
};

/// Locks a node, so that it receives no instructions until it is unlocked. If the node is already
/// locked, the original reason is kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockNode {
    /// The node.
    pub node: NodeId,
    /// The reason for the lock.
    pub reason: String,
}

impl LockNode {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.node(&self.node)?;
        let reason = Message::user_reason_or(&self.reason, msg::locked_by_user());
        lock(state, &self.node, reason);
        Ok(())
    }
}

pub(super) fn lock(state: &mut State, id: &NodeId, reason: Message) {
    let Some(node) = state.nodes.get_mut(id).filter(|node| node.locked.is_none()) else { return };
    node.locked = Some(reason.clone());
    node.withdraw_jobs(|_| true, msg::job_node_locked(), state.now_ms);
    let cluster = control_plane_cluster(node);
    state.node_event(true, Reason::NodeLocked, reason, id);
    state.refresh_node(id);
    cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
}

/// Returns the node's cluster if the node is a control plane, whose lock affects other nodes that
/// wait for locks. Returns `None` for a worker, whose lock affects no other node; a cluster can
/// have thousands of workers.
pub(super) fn control_plane_cluster(node: &Node) -> Option<ClusterId> {
    let place = node.placement().filter(|place| place.role == Role::ControlPlane)?;
    Some(place.cluster.clone())
}

/// Locks a node whose key was copied. Also revokes its bootstrap token, which the attacker may
/// have.
pub(super) fn lock_as_copied(state: &mut State, id: &NodeId, reason: Message) {
    let token = state.nodes.get(id).and_then(|node| node.bootstrap_token.clone());
    token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    lock(state, id, reason);
}
