//! Starts and withdraws the jobs that precede a join. The rules are in [`muster_state::install`].

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>) -> impl Iterator<Item = PlannedAction> {
    let due = view.state.nodes.values().filter_map(move |node| view.state.plan_install(node, view.now_ms));
    due.map(PlannedAction::propose)
}
