//! Plans jobs that reapply a node's settings after an upgrade or certificate renewal has
//! overwritten them.

use muster_state::{command::ReconcileMachine, record::Cluster};

use super::{PlanInput, PlannedAction};

/// The maximum number of nodes per cluster for which one planning pass starts drift correction.
const MACHINES_MAX: usize = 64;

pub(crate) fn plan(PlanInput { state, now_ms, sweeps, .. }: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    if !sweeps || !cluster.initialised {
        return Vec::new();
    }
    let machines = state.nodes_of(&cluster.id).filter(|node| state.machine_due(node, now_ms).is_some());
    machines.take(MACHINES_MAX).map(|node| PlannedAction::propose(ReconcileMachine { node: node.id.clone() })).collect()
}
