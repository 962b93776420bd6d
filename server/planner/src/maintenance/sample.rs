//! Plans from a sample of a cluster, so that a step costs the same in a cluster of any size.
//!
//! The sample has every node that holds others back, and the first of those that wait for their turn. The scheduler
//! therefore allows nothing that it would refuse with all nodes. It may overlook work, so callers also plan from all
//! nodes at intervals.

use muster_state::{
    State,
    maintenance::record::Stage,
    record::{Cluster, Node},
};

use super::{MaintenancePlan, Move, plan, plan_among, scheduler::rollout::BATCHES_AHEAD, steps};

/// The nodes that a plan reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All nodes of the cluster.
    All,
    /// The active nodes and a few steady ones, where that is enough.
    Sample,
}

/// Plans the cluster's maintenance like [`plan`]. With [`Coverage::Sample`], the plan may lack nodes, their work and
/// their waits.
#[must_use]
pub fn plan_covering<'a>(
    state: &'a State,
    cluster: &'a Cluster,
    coverage: Coverage,
    now_ms: u64,
) -> Option<MaintenancePlan<'a>> {
    // The other stages, a conversion and the operations' steps choose among all nodes.
    let takes_turns = cluster.maintenance.stage().is_none_or(|stage| stage == Stage::Kubelets)
        && cluster.rolling_conversion().is_none()
        && !steps::are_open(state, cluster);
    // No node is drained until all use the new endpoint.
    let switches_endpoint = cluster.rolling_generation().is_some_and(|it| cluster.configuration.retires_address(it));
    if coverage == Coverage::All || !takes_turns || switches_endpoint {
        return plan(state, cluster, now_ms);
    }
    let planned = plan_among(state, cluster, sample(state, cluster), now_ms)?;
    let is_partial = planned.nodes.len() < state.node_count(&cluster.id);
    if is_partial && planned.plan.moves.iter().any(|next| depends_on_all_nodes(&planned, next)) {
        return plan(state, cluster, now_ms);
    }
    Some(planned)
}

fn sample<'a>(state: &'a State, cluster: &'a Cluster) -> Vec<&'a Node> {
    let usage = state.pool_usage(cluster);
    let count = |name: &str| {
        let budget = cluster.spec.pools.iter().zip(&usage).find(|(pool, _)| pool.name == name).map(|it| it.1.budget);
        // The nodes that serve DNS are drained last, so others must be there to go first.
        budget.unwrap_or(1).max(1) as usize * (BATCHES_AHEAD as usize + 1) + cluster.maintenance.gate.dns_nodes.len()
    };
    let steady = state.steady_sample(&cluster.id, count).chain(state.listed_steady_nodes(cluster));
    let mut nodes: Vec<&Node> = state.active_nodes_of(&cluster.id).chain(steady).collect();
    nodes.sort_by_key(|node| &node.id);
    nodes.dedup_by(|one, other| one.id == other.id);
    nodes
}

/// Checks whether a move is right only if no other node has work left.
fn depends_on_all_nodes(planned: &MaintenancePlan<'_>, next: &Move) -> bool {
    match *next {
        Move::EnterStage(_) | Move::EndRun => true,
        // The only control plane goes last.
        Move::StartCycle(at, _) => planned.view.nodes[at].is_control_plane(),
        Move::StartJob(..) | Move::StartTask(_) | Move::LeaveOut(_) | Move::DrainAgain(_) => false,
        Move::RebootUndrained(_) | Move::Return(_) | Move::LeaveBehind(_) | Move::Remove(..) => false,
    }
}
