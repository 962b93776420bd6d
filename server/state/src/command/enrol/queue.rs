use super::admission::destination;
use crate::{
    NodeId, Refusal, State, limits,
    record::{Node, Standing, Suggestion},
};

/// Checks that the approval queue has room for one more machine from the given address.
pub(super) fn check(state: &State, from: &str) -> Result<(), Refusal> {
    let (all, same) = state.index.queued(from);
    if all >= limits::PENDING_MAX {
        return Err(Refusal::full("machines pending approval", limits::PENDING_MAX));
    }
    if same >= limits::PENDING_PER_ADDRESS_MAX {
        let what = format!("machines from {from} pending approval");
        return Err(Refusal::Full { what, limit: limits::PENDING_PER_ADDRESS_MAX as u64 });
    }
    Ok(())
}

/// Updates the suggested placement of each pending machine after a cluster file has changed.
pub(in crate::command) fn correct(state: &mut State) {
    let corrected = state.nodes.values().filter_map(|node| {
        let Standing::Pending { suggested, from, conflict } = &node.standing else { return None };
        let suggested = by_token(state, node, suggested.as_ref()).or_else(|| destination(state, &node.facts));
        let is_twin = !state.twins(&node.facts).is_empty();
        let conflict = conflict.clone().filter(|_| is_twin || suggested.is_some());
        let standing = Standing::Pending { suggested, from: from.clone(), conflict };
        (standing != node.standing).then(|| (node.id.clone(), standing))
    });
    let corrected: Vec<(NodeId, Standing)> = corrected.collect();
    for (id, standing) in corrected {
        // Cannot fail: the node was just found.
        let _changed = state.change_node(&id, |node| node.standing = standing);
        state.touch(&id);
    }
}

/// Returns the placement that the machine's token suggested, if that pool still exists. A token is
/// a user's explicit choice, so it takes precedence over a selector.
pub(super) fn by_token(state: &State, node: &Node, suggested: Option<&Suggestion>) -> Option<Suggestion> {
    let _token = node.enrolment_token.as_ref()?;
    suggested.filter(|to| state.clusters.get(&to.cluster).is_some_and(|it| it.spec.pool(&to.pool).is_some())).cloned()
}
