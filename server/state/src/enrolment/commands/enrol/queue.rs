use super::admission::suggested_placement;
use crate::{
    NodeId, Refusal, State, limits,
    message::msg,
    record::{ApprovalStatus, Node, Suggestion},
};

/// Checks that the approval queue has room for one more machine from the given address.
pub(super) fn check(state: &State, from: &str) -> Result<(), Refusal> {
    let (all, same) = state.index.queued(from);
    if all >= limits::PENDING_MAX {
        return Err(Refusal::full(msg::queue_entries(), limits::PENDING_MAX));
    }
    if same >= limits::PENDING_PER_ADDRESS_MAX {
        let what = msg::queue_entries_from(&from);
        return Err(Refusal::Full { what, limit: limits::PENDING_PER_ADDRESS_MAX as u64 });
    }
    Ok(())
}

/// Recomputes the cluster, pool and node name suggested for each pending machine, after a cluster
/// spec has changed.
pub(crate) fn refresh_suggestions(state: &mut State) {
    let corrected = state.pending_machines().filter_map(|node| {
        let ApprovalStatus::Pending { suggested, from, conflict } = &node.approval_status else { return None };
        let suggested =
            token_suggestion(state, node, suggested.as_ref()).or_else(|| suggested_placement(state, &node.facts));
        let is_duplicate = !state.hardware_matches(&node.facts).is_empty();
        let conflict = conflict.clone().filter(|_| is_duplicate || suggested.is_some());
        let approval_status = ApprovalStatus::Pending { suggested, from: from.clone(), conflict };
        (approval_status != node.approval_status).then(|| (node.id.clone(), approval_status))
    });
    let corrected: Vec<(NodeId, ApprovalStatus)> = corrected.collect();
    for (id, approval_status) in corrected {
        // Cannot fail: the node was just found.
        let _changed = state.change_node(&id, |node| node.approval_status = approval_status);
        state.refresh_node(&id);
    }
}

/// Returns `suggested` if the pending machine enrolled with a token and the suggested pool still
/// exists. Otherwise returns `None`.
pub(super) fn token_suggestion(state: &State, node: &Node, suggested: Option<&Suggestion>) -> Option<Suggestion> {
    let _token = node.enrolment_token.as_ref()?;
    suggested.filter(|to| state.clusters.get(&to.cluster).is_some_and(|it| it.spec.pool(&to.pool).is_some())).cloned()
}
