//! Plans rollouts, drains, reboots, removals, the steps of operations, and background tasks.
//!
//! `observe` summarises a cluster as a [`View`]. [`passes`], `steps` and `tasks` declare the work. [`schedule`] chooses
//! the moves, and [`commands`] turns them into the commands that the leader proposes.

pub mod canary;
mod commands;
pub mod dns;
pub mod holders;
mod observe;
pub mod passes;
mod sample;
mod scheduler;
pub mod steps;
mod sync;
mod tasks;
mod view;

use muster_model::enums::Reboot;
use muster_state::{
    State,
    maintenance::SLOW_MS,
    record::{Cluster, Node},
};

pub use commands::commands;
pub use sample::{Coverage, plan_covering};
pub use scheduler::schedule;
pub use sync::node_sync;
use sync::{FAST_POLL_INTERVAL_MS, retry_at_ms};
pub use view::{
    Activity, Agent, DnsView, Etcd, Exemption, Health, Move, NodeView, Plan, PoolView, Recovery, RolloutView, Task,
    TaskOrigin, UpdateResult, View, Wait, Work,
};

/// The number of consecutive failed etcd snapshots after which a user must intervene.
const SNAPSHOT_FAILURES_MAX: u32 = 3;

/// The planner's view of a cluster, and the resulting plan.
pub struct MaintenancePlan<'a> {
    /// The cluster's nodes sorted by maintenance domain and name, in the same order as `view.nodes`.
    pub nodes: Vec<&'a Node>,
    /// The planner's input.
    pub view: View,
    /// The planner's output. Requests to drain Nodes or inspect the cluster are included only if
    /// they are due now.
    pub plan: Plan,
    /// Work of which each waits for the next, and the last for the first. Empty if there is no such cycle.
    pub deadlock: Vec<Work>,
}

impl MaintenancePlan<'_> {
    /// Returns the reason why maintenance cannot continue until a user intervenes, if there is one.
    #[must_use]
    pub fn blocking_wait(&self, cluster: &Cluster) -> Option<Wait> {
        let snapshots = &cluster.snapshots;
        let snapshots_fail =
            snapshots.failures >= SNAPSHOT_FAILURES_MAX && snapshots.requested_ms >= cluster.maintenance.stage_ms();
        let stops = |wait: &Wait| {
            matches!(wait, Wait::Failed(_) | Wait::PublicationFailed | Wait::EtcdTooOld | Wait::NodeAhead)
                || matches!(wait, Wait::LeftBehind(_) | Wait::Deadlock)
                || (*wait == Wait::Snapshot && snapshots_fail && snapshots.pending.is_none())
        };
        self.plan.waits.iter().copied().find(stops)
    }

    /// Returns the time after which a sync or an inspection can become due without a change of the
    /// state, in milliseconds. It is at most the shortest polling interval.
    #[must_use]
    pub fn next_poll_in_ms(&self, cluster: &Cluster, now_ms: u64) -> u64 {
        let record = &cluster.maintenance;
        let of_nodes = self.nodes.iter().filter_map(|node| node.maintenance.cycle.as_ref()).map(|cycle| cycle.sync_ms);
        let last_polls = of_nodes.chain([record.sync_ms, record.inspection_ms.saturating_add(1)]);
        let due = last_polls.map(|at_ms| at_ms.saturating_add(FAST_POLL_INTERVAL_MS)).chain([retry_at_ms(record)]);
        due.filter(|at_ms| *at_ms > now_ms).map(|at_ms| at_ms - now_ms).fold(FAST_POLL_INTERVAL_MS, u64::min)
    }

    /// Checks whether maintenance is expected to progress soon, as opposed to being paused or
    /// waiting for a maintenance window or for other clusters.
    #[must_use]
    pub fn expects_progress(&self) -> bool {
        self.plan.waits.iter().any(|wait| !matches!(wait, Wait::Paused | Wait::Window | Wait::Order | Wait::Sync))
    }
}

/// Plans the cluster's maintenance: the moves to make now, and the reasons for waiting. Returns `None` if no
/// maintenance is pending.
#[must_use]
pub fn plan<'a>(state: &'a State, cluster: &'a Cluster, now_ms: u64) -> Option<MaintenancePlan<'a>> {
    let mut planned = plan_among(state, cluster, state.nodes_of(&cluster.id).collect(), now_ms)?;
    // Reports lag behind moves, so a cycle counts only once nothing has moved for a while.
    if planned.plan.moves.is_empty() && now_ms.saturating_sub(cluster.maintenance.moved_ms) >= SLOW_MS {
        planned.deadlock = holders::Holders::new(state, cluster, &planned, now_ms).deadlock();
    }
    if !planned.deadlock.is_empty() {
        planned.plan.waits.insert(0, Wait::Deadlock);
    }
    Some(planned)
}

/// Plans as if `nodes` were all that may need work, and looks for no deadlock.
fn plan_among<'a>(
    state: &'a State,
    cluster: &'a Cluster,
    mut nodes: Vec<&'a Node>,
    now_ms: u64,
) -> Option<MaintenancePlan<'a>> {
    if !has_work(state, cluster, &nodes, now_ms) {
        return None;
    }
    // The scheduler takes the nodes in order, so it finishes one domain before the next.
    nodes.sort_by_cached_key(|node| (cluster.domain_of(node), node.placement().map(|place| &place.name)));
    let view = observe::view_of(state, cluster, &nodes, now_ms);
    let mut plan = schedule(&view);
    if let Some(restored) = state.restore_key_check(cluster, now_ms) {
        plan.key_check = plan.key_check.or_else(|| nodes.iter().position(|node| node.id == restored.id));
    }
    sync::time_requests(state, cluster, &mut plan, now_ms);
    Some(MaintenancePlan { nodes, view, plan, deadlock: Vec::new() })
}

/// Checks whether a plan could have any content. It is cheap for an idle cluster.
fn has_work(state: &State, cluster: &Cluster, nodes: &[&Node], now_ms: u64) -> bool {
    let reboots = cluster.spec.pools.iter().any(|pool| pool.reboot == Reboot::WhenRequired);
    let of_node = |node: &Node| {
        node.maintenance.cycle.is_some()
            || node.maintenance.request.is_some()
            || (reboots && node.wants_reboot(cluster.pool_of(node), now_ms))
            || tasks::due(state, cluster, node, now_ms).is_some()
    };
    cluster.maintenance.stage().is_some()
        || cluster.maintenance.cordon_check.is_some()
        || state.restore_key_check(cluster, now_ms).is_some()
        || state.awaits_power_cut(cluster)
        || state.awaits_gated_power_cut(cluster)
        || steps::are_open(state, cluster)
        || nodes.iter().copied().any(of_node)
}
