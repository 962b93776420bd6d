use super::admission::destination;
use crate::{
    NodeId, Refusal, State, limits,
    record::{Node, Standing, Suggestion},
};

/// There is room for one more machine from that address that waits for an operator.
pub(super) fn check(state: &State, from: &str) -> Result<(), Refusal> {
    let (all, same) = state.index.queued(from);
    if all >= limits::PENDING_MAX {
        return Err(Refusal::Full {
            what: "machines that wait for approval".into(),
            limit: limits::PENDING_MAX as u64,
        });
    }
    if same >= limits::PENDING_PER_ADDRESS_MAX {
        let what = format!("machines from {from} that wait for approval");
        return Err(Refusal::Full { what, limit: limits::PENDING_PER_ADDRESS_MAX as u64 });
    }
    Ok(())
}

/// After a change of a cluster file: each machine that waits goes where the files send it now.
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
        // It was there a moment ago.
        let _changed = state.change_node(&id, |node| node.standing = standing);
        state.touch(&id);
    }
}

/// Where a machine's token sends it, as long as there is such a pool: an operator's own word counts
/// more than a selector.
pub(super) fn by_token(state: &State, node: &Node, suggested: Option<&Suggestion>) -> Option<Suggestion> {
    let _token = node.enrolment_token.as_ref()?;
    suggested.filter(|to| state.clusters.get(&to.cluster).is_some_and(|it| it.spec.pool(&to.pool).is_some())).cloned()
}
