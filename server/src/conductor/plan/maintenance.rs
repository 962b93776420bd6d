//! Advances upgrades, drains and reboots. The rules are in [`muster_state::maintenance`].

use muster_state::{command::AdvanceMaintenance, failure::backoff_ms, maintenance::Wait, record::Cluster};

use super::{Planned, View};

pub(super) fn plan(view: View<'_>, cluster: &Cluster) -> Vec<Planned> {
    let plan = view.state.outlook(cluster, view.now_ms).map(|outlook| outlook.plan).unwrap_or_default();
    let is_due = !plan.moves.is_empty() || view.state.has_turn_to_pass_on(cluster);
    let advance = is_due.then(|| Planned::propose(AdvanceMaintenance { cluster: cluster.id.clone() }));
    advance.into_iter().chain(plan.waits.contains(&Wait::Snapshot).then(|| snapshot(view, cluster)).flatten()).collect()
}

fn snapshot(View { state, now_ms, .. }: View<'_>, cluster: &Cluster) -> Option<Planned> {
    let snapshots = &cluster.snapshots;
    let is_first_try = snapshots.asked_ms < cluster.maintenance.stage_ms();
    let pause_ms = if is_first_try { 0 } else { backoff_ms(snapshots.failures) };
    let is_due = now_ms >= snapshots.asked_ms + pause_ms && state.snapshot_under_way(cluster, now_ms).is_none();
    let node = state.snapshot_taker(cluster).ok().filter(|_| is_due)?.id.clone();
    Some(Planned::Snapshot { cluster: cluster.id.clone(), node })
}
