use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State, limits,
    message::msg,
    state::{Change, Context},
};

/// Removes machines from the approval queue, and replies with the number removed. A machine that
/// has since been approved, denied or locked is kept. The machines are not recorded as removed,
/// because an unapproved client's claims must not block a real machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemovePendingNodes {
    /// The machines to remove, at most [`limits::PENDING_MAX`].
    pub nodes: Vec<NodeId>,
}

impl RemovePendingNodes {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<u32, Refusal> {
        if self.nodes.len() > limits::PENDING_MAX {
            return Err(Refusal::invalid("nodes", msg::too_many_entries(&limits::PENDING_MAX)));
        }
        let mut removed = 0;
        for id in self.nodes {
            if state.nodes.get(&id).is_some_and(|node| node.pending_from().is_some() && node.locked.is_none()) {
                state.take_node(&id);
                state.changes.push(Change::Node(id));
                removed += 1;
            }
        }
        if removed > 0 {
            state.event(false, Reason::PendingNodesRemoved, msg::queue_entries_removed(&removed), None, None);
        }
        Ok(removed)
    }
}
