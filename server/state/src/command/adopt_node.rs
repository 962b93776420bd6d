use serde::{Deserialize, Serialize};

use super::submit_job::check_agent_supports;
use crate::{
    NodeId, PauseReason, Reason, Refusal, State,
    message::{Message, msg},
    record::{Job, JobKind, LockKind},
    state::Context,
};

/// Adopts an approved machine that already runs a control plane of its cluster, for example after a
/// manual restore. The agent verifies this, and the node then counts as joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptNode {
    /// The node to adopt.
    pub node: NodeId,
}

impl AdoptNode {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        let Some(place) = node.placement().filter(|_| node.is_control_plane() && node.has_verified_key()) else {
            return wrong(msg::adopt_needs_control_plane());
        };
        let cluster = state.cluster(&place.cluster)?;
        if !cluster.initialised && !cluster.is_paused_for(PauseReason::MayExist) {
            return wrong(msg::adopt_needs_initialised_cluster());
        }
        if !cluster.initialised && cluster.lock(LockKind::Init).holder.is_some_and(|holder| holder != node.id) {
            return wrong(msg::init_lock_held_by_other());
        }
        if !node.steps.is_empty() {
            return wrong(msg::already_joining());
        }
        if node.preflight.is_none() {
            return wrong(msg::agent_never_connected());
        }
        check_agent_supports(node, JobKind::Adopt)?;
        let (cluster, token) = (place.cluster.clone(), node.bootstrap_token.clone());
        token.iter().for_each(|token| state.revoke_bootstrap_token(token));
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        node.attempt += 1;
        node.steps = Job::steps(&self.node, &[JobKind::Adopt, JobKind::WaitReady], context.now_ms);
        // Treat preflight as passed: its fatal findings are caused by the running control plane
        // itself.
        (node.preflight_passed, node.failure, node.bootstrap_token, node.observation) = (true, None, None, None);
        let text = msg::adoption_started(&node.attempt);
        state.node_event(false, Reason::JoinStarted, text, &self.node);
        state.refresh_node(&self.node);
        state.refresh_cluster(&cluster);
        Ok(())
    }
}
