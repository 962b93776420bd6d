//! Advances upgrades, drains and reboots. The rules are in [`muster_state::maintenance`].

use muster_state::{command::AdvanceMaintenance, join::failure::backoff_ms, maintenance::Wait, record::Cluster};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    let plan = view
        .state
        .plan_maintenance(cluster, view.now_ms)
        .map(|maintenance_plan| maintenance_plan.plan)
        .unwrap_or_default();
    let is_due = !plan.moves.is_empty()
        || view.state.has_orphaned_turn(cluster)
        || (view.sweeps && view.state.has_missed_generation(cluster));
    let advance = is_due.then(|| PlannedAction::propose(AdvanceMaintenance { cluster: cluster.id.clone() }));
    advance.into_iter().chain(plan.waits.contains(&Wait::Snapshot).then(|| snapshot(view, cluster)).flatten()).collect()
}

fn snapshot(PlanInput { state, now_ms, .. }: PlanInput<'_>, cluster: &Cluster) -> Option<PlannedAction> {
    let snapshots = &cluster.snapshots;
    let is_first_try = snapshots.asked_ms < cluster.maintenance.stage_ms();
    let pause_ms = if is_first_try { 0 } else { backoff_ms(snapshots.failures) };
    let is_due = now_ms >= snapshots.asked_ms + pause_ms && state.snapshot_in_progress(cluster, now_ms).is_none();
    let node = state.snapshot_taker(cluster).ok().filter(|_| is_due)?.id.clone();
    Some(PlannedAction::Snapshot { cluster: cluster.id.clone(), node })
}
