//! Removals, and the joins of replacements, as operations.

use crate::{
    Phase, Refusal, State,
    command::RetryNode,
    maintenance::{commands::operation::cancel, record::Purpose},
    message::{Message, msg},
    operation::commands::work::{Work, nothing_to_retry},
    record::{Cluster, Node, Operation, Outcome, Target},
    state::Context,
};

/// A removal succeeds only in `finish_removal`. A record that is dropped in any other way fails it.
pub(crate) struct Removal;

impl Work for Removal {
    fn target_outcome(&self, _: &State, _: &Cluster, node: &Node, _: &Target) -> Option<Outcome> {
        node.maintenance.removal.is_none().then(|| Outcome::Failed(msg::removal_cancelled()))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        let is_final = |node: &&Node| node.maintenance.removal.as_ref().is_some_and(|removal| removal.is_final);
        if let Some(node) = state.pending_nodes(operation).find(is_final) {
            let problem = msg::detail(&node.label(), &msg::removal_is_final());
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        cancel(Purpose::Remove, state, operation, context)
    }
}

pub(crate) struct Replacement;

impl Work for Replacement {
    fn target_outcome(&self, state: &State, cluster: &Cluster, node: &Node, _: &Target) -> Option<Outcome> {
        let mut all =
            state.control_planes(&cluster.id).filter_map(|old| old.maintenance.removal.as_ref()?.replacement.as_ref());
        if all.any(|replacement| replacement.node == node.id) {
            return None;
        } else if node.placement().is_none_or(|place| place.cluster != cluster.id) {
            return Some(Outcome::Failed(msg::node_not_approved()));
        }
        (node.phase == Phase::Ready).then(|| Outcome::Succeeded(msg::target_joined()))
    }

    fn status(&self, _: &State, _: &Operation, node: &Node) -> Option<(Message, bool)> {
        let has_failed = node.locked.is_some() || node.failure.as_ref().is_some_and(|it| it.retry_at_ms == 0);
        Some((node.message.clone(), has_failed))
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        let failed = state.pending_nodes(operation).find(|node| node.failure.is_some()).ok_or_else(nothing_to_retry)?;
        RetryNode { node: failed.id.clone(), automatic: false }.apply(state, context)
    }
}
