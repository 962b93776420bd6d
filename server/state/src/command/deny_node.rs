use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::ApprovalStatus,
    state::Context,
};

/// Denies a pending machine. Its key is rejected from now on, and no pool token admits the machine
/// with another key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DenyNode {
    /// The pending machine.
    pub node: NodeId,
    /// The reason, which is shown on the machine's console.
    pub reason: String,
}

impl DenyNode {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if matches!(node.approval_status, ApprovalStatus::Admitted(_)) {
            let problem = msg::denial_after_approval();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        state.change_node(&self.node, |node| node.approval_status = ApprovalStatus::Denied(reason.clone()))?;
        if let Some(node) = state.nodes.get(&self.node).cloned() {
            state.remember_removed(&node, &reason);
        }
        state.node_event(true, Reason::NodeDenied, reason, &self.node);
        state.refresh_node(&self.node);
        Ok(())
    }
}
