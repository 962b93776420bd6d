//! Plans the jobs that precede a join.

use muster_state::{State, command::AdvanceInstall, record::Node};

use crate::backoff::retry_at_ms;

/// Plans the next action of the node's install. Returns `None` if none is due.
#[must_use]
pub fn plan(state: &State, node: &Node, now_ms: u64) -> Option<AdvanceInstall> {
    let (action, previous) = state.install_action(node)?;
    // The action also makes Muster evaluate the preflight report again, which must precede a join.
    let backs_off = !node.preflight_passed && previous.is_some_and(|job| now_ms < retry_at_ms(job));
    (!backs_off).then(|| AdvanceInstall { node: node.id.clone(), action })
}
