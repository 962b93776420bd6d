//! Proposes the moves of rollouts, drains, reboots, removals and renewals. The planner is in
//! [`muster_planner::maintenance`].

use muster_planner::maintenance::{Coverage, Wait};
use muster_state::{
    command::{AdvanceMaintenance, MaintenanceMove},
    record::Cluster,
};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster, coverage: Coverage) -> Vec<PlannedAction> {
    let PlanInput { state, now_ms, is_attached, .. } = view;
    let planned = muster_planner::maintenance::plan_covering(state, cluster, coverage, now_ms);
    // The records count an agent as connected for a while after its server has stopped responding.
    let is_deliverable = |command: &AdvanceMaintenance| match &command.next {
        MaintenanceMove::StartJob { node, .. }
        | MaintenanceMove::StartTask { node, .. }
        | MaintenanceMove::StartStep { node, .. } => state.nodes.get(node).is_some_and(is_attached),
        _ => true,
    };
    let commands = muster_planner::maintenance::commands(state, cluster, planned.as_ref(), now_ms)
        .into_iter()
        .filter(is_deliverable);
    let needs_snapshot = planned.is_some_and(|it| it.plan.waits.contains(&Wait::Snapshot));
    let snapshot = needs_snapshot.then(|| PlannedAction::snapshot(view, cluster, cluster.maintenance.stage_ms()));
    commands.map(PlannedAction::propose).chain(snapshot.flatten()).collect()
}
