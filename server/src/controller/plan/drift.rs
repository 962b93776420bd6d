//! Plans the job that restores the CAs that kubeadm dropped from a control plane's kubeconfigs.

use muster_state::{command::ReconcileMachine, record::Cluster};

use super::{PlanInput, PlannedAction};

pub(crate) fn plan(PlanInput { state, now_ms, sweeps, .. }: PlanInput<'_>, cluster: &Cluster) -> Vec<PlannedAction> {
    if !sweeps || !cluster.initialised {
        return Vec::new();
    }
    // The job holds the control plane lock, so only one can start.
    let due = state.control_planes(&cluster.id).find(|node| state.is_ca_repair_due(node, now_ms));
    due.into_iter().map(|node| PlannedAction::propose(ReconcileMachine { node: node.id.clone() })).collect()
}
