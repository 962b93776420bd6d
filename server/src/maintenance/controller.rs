//! Advances upgrades, drains and reboots. The rules are in [`muster_state::maintenance`].

use muster_state::{command::AdvanceMaintenance, maintenance::Wait, record::Cluster};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    let plan = view
        .state
        .plan_maintenance(cluster, view.now_ms)
        .map(|maintenance_plan| maintenance_plan.plan)
        .unwrap_or_default();
    let is_due = !plan.moves.is_empty() || view.state.has_orphaned_cycle(cluster);
    let advance = is_due.then(|| PlannedAction::propose(AdvanceMaintenance { cluster: cluster.id.clone() }));
    advance
        .into_iter()
        .chain(
            plan.waits
                .contains(&Wait::Snapshot)
                .then(|| PlannedAction::snapshot(view, cluster, cluster.maintenance.stage_ms()))
                .flatten(),
        )
        .collect()
}
