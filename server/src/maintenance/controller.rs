//! Proposes the moves of rollouts, drains, reboots, removals and renewals. The planner is in
//! [`muster_state::maintenance`].

use muster_state::{
    command::{AdvanceMaintenance, MaintenanceMove},
    maintenance::Wait,
    record::Cluster,
};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    let PlanInput { state, now_ms, is_attached, .. } = view;
    let planned = state.plan_maintenance(cluster, now_ms);
    // The records count an agent as connected for a while after its server has stopped responding.
    let is_deliverable = |command: &AdvanceMaintenance| match &command.next {
        MaintenanceMove::StartJob { node, .. } => state.nodes.get(node).is_some_and(is_attached),
        _ => true,
    };
    let commands = state.maintenance_commands(cluster, planned.as_ref(), now_ms).into_iter().filter(is_deliverable);
    let needs_snapshot = planned.is_some_and(|it| it.plan.waits.contains(&Wait::Snapshot));
    let snapshot = needs_snapshot.then(|| PlannedAction::snapshot(view, cluster, cluster.maintenance.stage_ms()));
    commands.map(PlannedAction::propose).chain(snapshot.flatten()).collect()
}
