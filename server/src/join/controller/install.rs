//! Starts and withdraws the jobs that precede a join. The rules are in [`muster_state::install`].

use muster_state::record::Node;

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, node: &Node) -> Option<PlannedAction> {
    muster_planner::install::plan(view.state, node, view.now_ms).map(PlannedAction::propose)
}
