//! Starts and withdraws the jobs that precede a join. The rules are in [`muster_state::install`].

use muster_state::command::AdvanceInstall;

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>) -> impl Iterator<Item = PlannedAction> {
    let due = view.state.nodes.values().filter(move |node| view.state.is_install_due(node, view.now_ms));
    due.map(|node| PlannedAction::propose(AdvanceInstall { node: node.id.clone() }))
}
