use serde::{Deserialize, Serialize};

use super::enrol::correct_queue;
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::Node,
    state::{Change, Context},
};

/// Deletes a cluster's record with its nodes, locks, tasks, bootstrap tokens, link and CA keys,
/// and revokes its enrolment tokens. The name becomes available, and the machines can enrol again.
/// The machines and the running cluster are not changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteCluster {
    /// The cluster.
    pub id: ClusterId,
    /// Whether to delete the cluster even while agents of its nodes are connected.
    pub force: bool,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl DeleteCluster {
    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let name = state.cluster(&self.id)?.spec.name.clone();
        let attached: Vec<&Node> = state.nodes_of(&self.id).filter(|node| node.attached.is_some()).collect();
        match attached.first().filter(|_| !self.force) {
            Some(first) => Err(Refusal::ClusterInUse { name, node: first.label(), attached: attached.len() as u64 }),
            None => Ok(()),
        }
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let Self { id, reason, .. } = self;
        let name = state.cluster(&id)?.spec.name.clone();
        let nodes: Vec<NodeId> = state.nodes_of(&id).map(|node| node.id.clone()).collect();
        let reason = Message::user_reason_or(&reason, msg::by_user());
        let text = msg::cluster_deleted(&name, &nodes.len(), &reason);
        state.event(true, Reason::ClusterDeleted, text, Some(id.clone()), None);
        state.clusters.remove(&id);
        super::sweep::forget_tokens(&mut state.bootstrap_tokens, &mut state.changes, |token| token.cluster == id);
        // Revoke instead of deleting, so that a machine with such a token gets a specific error.
        let tokens = state.enrolment_tokens.values_mut().filter(|token| token.cluster == id);
        tokens.for_each(|token| token.revoked_ms = token.revoked_ms.or(Some(context.now_ms)));
        for node in nodes {
            state.take_node(&node);
            state.changes.push(Change::Node(node));
        }
        correct_queue(state);
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}
