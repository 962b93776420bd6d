//! Advances restores.

use muster_state::{command::AdvanceRestore, record::Cluster, restore::RestoreProgress};

use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Option<PlannedAction> {
    match muster_planner::restore::progress(view.state, cluster, view.now_ms)? {
        RestoreProgress::Due(action) => AdvanceRestore::new(cluster, action).map(PlannedAction::propose),
        RestoreProgress::Snapshot => PlannedAction::snapshot(view, cluster, cluster.restore.as_ref()?.stage_ms),
        RestoreProgress::Waiting(_) | RestoreProgress::Blocked(_) => None,
    }
}
