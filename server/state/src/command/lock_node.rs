use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State, limits,
    record::{Node, Role},
    state::Context,
};

/// Locks a node: it gets no more instructions until it is unlocked. The first reason is kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockNode {
    /// The node.
    pub node: NodeId,
    /// Why, in a sentence.
    pub reason: String,
}

impl LockNode {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.node(&self.node)?;
        let reason = if self.reason.is_empty() { "locked by an operator" } else { &self.reason };
        lock(state, &self.node, reason);
        Ok(())
    }
}

pub(super) fn lock(state: &mut State, id: &NodeId, reason: &str) {
    let Some(node) = state.nodes.get_mut(id).filter(|node| node.locked.is_none()) else { return };
    node.locked = Some(limits::clip(reason));
    node.withdraw_jobs(|_| true, "its node was locked", state.now_ms);
    let cluster = led_cluster(node);
    state.node_event(true, Reason::NodeLocked, reason.to_owned(), id);
    state.touch(id);
    cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
}

/// The cluster whose other nodes are affected when this one is locked: they wait for permits
/// of control planes. `None` for a worker, whose lock affects nobody else; a cluster has
/// thousands of them.
pub(super) fn led_cluster(node: &Node) -> Option<ClusterId> {
    let place = node.placement().filter(|place| place.role == Role::ControlPlane)?;
    Some(place.cluster.clone())
}

/// Locks a node whose key was copied. Its bootstrap token is revoked too, because the thief may
/// hold it.
pub(super) fn lock_as_copied(state: &mut State, id: &NodeId, reason: &str) {
    let token = state.nodes.get(id).and_then(|node| node.bootstrap_token.clone());
    token.iter().for_each(|token| state.end_bootstrap_token(token));
    lock(state, id, reason);
}
