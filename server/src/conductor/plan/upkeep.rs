//! Has machines restore the settings that an upgrade or a renewal took from them.

use muster_state::{command::KeepMachine, record::Cluster};

use super::{Planned, View};

/// The most machines of a cluster that are given a check in one plan.
const MACHINES_MAX: usize = 64;

pub(super) fn plan(View { state, now_ms, sweeps, .. }: View<'_>, cluster: &Cluster) -> Vec<Planned> {
    if !sweeps || !cluster.initialised {
        return Vec::new();
    }
    let machines = state.nodes_of(&cluster.id).filter(|node| state.machine_due(node, now_ms).is_some());
    machines.take(MACHINES_MAX).map(|node| Planned::propose(KeepMachine { node: node.id.clone() })).collect()
}
