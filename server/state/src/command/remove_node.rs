use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State,
    message::{Message, msg},
    node_phase::lost_membership,
    record::LockKind,
    state::{Change, Context},
};

/// Removes a node. Its identity is no longer accepted, its token is revoked, and no pool token
/// admits the machine again. The machine and its Node object are not changed. If the node holds the
/// `etcd-join` lock, the lock is released only when etcd lists no learner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveNode {
    /// The node to remove.
    pub node: NodeId,
    /// The reason, which is recorded in an event.
    pub reason: String,
    /// Whether to remove the node even if it is its cluster's only control plane.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub force: bool,
}

impl RemoveNode {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if state.is_only_control_plane(node) && !self.force {
            return Err(Refusal::NeedsForce(msg::cannot_remove_only_control_plane(&node.label())));
        }
        let member =
            (node.has_verified_key() && node.has_joined() && lost_membership(node).is_none()).then(|| node.clone());
        let reason = Message::user_reason_or(&self.reason, msg::removed_by_user());
        remove(state, &self.node, reason);
        member.into_iter().for_each(|node| state.keep_for_undo(node));
        Ok(())
    }
}

pub(super) fn remove(state: &mut State, id: &NodeId, reason: Message) {
    let label = state.nodes.get(id).map(crate::record::Node::label).unwrap_or_default();
    state.node_event(true, Reason::NodeRemoved, msg::detail(&label, &reason), id);
    let Some(node) = state.take_node(id) else { return };
    state.remember_removed(&node, &reason);
    state.keep_turn_of(&node);
    node.bootstrap_token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    let cluster = node.placement().map(|place| place.cluster.clone());
    if let Some(cluster) = cluster {
        if let Some(record) = state.clusters.get_mut(&cluster) {
            let init = record.locks.get_mut(&LockKind::Init).filter(|lock| lock.holder.as_ref() == Some(id));
            // The removal frees the init lock for another node, unless init has succeeded.
            if let Some(lock) = init.filter(|_| !record.initialised) {
                lock.holder = None;
            }
        }
        state.want_etcd_evidence(&cluster, id, true);
        state.refresh_cluster(&cluster);
    }
    state.changes.push(Change::Node(id.clone()));
}
