//! Decides when the leader polls a cluster, and which Nodes each node sync covers.

use muster_model::maintenance::{
    drain::{Drain, DrainedNode},
    gates::NodeCheck,
};
use muster_state::{
    State,
    conflict::NewWork,
    limits,
    maintenance::{
        SLOW_MS,
        record::{ClusterMaintenance, Cycle, Purpose, Step},
    },
    record::{Cluster, Node},
};

use super::Plan;

/// The interval at which the leader polls a Node that has just begun a maintenance step, such as
/// draining.
pub(super) const FAST_POLL_INTERVAL_MS: u64 = 500;
/// The minimum and maximum interval between polls during a long wait.
const POLL_INTERVAL_RANGE_MS: (u64, u64) = (5_000, 60_000);
/// The increase of the delay with each failed inspection or node sync, in milliseconds.
const FAILURE_DELAY_MS: u64 = 1_000;
/// The longest such delay, in milliseconds.
const FAILURE_DELAY_MAX_MS: u64 = 30_000;

/// Returns the interval before the next poll, after waiting for `waited_ms`. The interval grows,
/// because each poll lists all Nodes and adds a log entry.
fn poll_interval_ms(waited_ms: u64) -> u64 {
    if waited_ms < SLOW_MS {
        FAST_POLL_INTERVAL_MS
    } else {
        (waited_ms / 30).clamp(POLL_INTERVAL_RANGE_MS.0, POLL_INTERVAL_RANGE_MS.1)
    }
}

/// Returns the earliest time at which the leader may again inspect the cluster or drain Nodes, in Unix milliseconds.
pub(super) fn retry_at_ms(record: &ClusterMaintenance) -> u64 {
    match record.failures {
        0 => 0,
        failures => record.failed_ms + (FAILURE_DELAY_MS * u64::from(failures)).min(FAILURE_DELAY_MAX_MS),
    }
}

/// Adds the requests to the cluster that cycles need, and drops those of `plan` that are not due yet.
pub(super) fn time_requests(state: &State, cluster: &Cluster, plan: &mut Plan, now_ms: u64) {
    let record = &cluster.maintenance;
    let has_due_node = state.active_nodes_of(&cluster.id).any(|node| awaits_sync(state, cluster, node, now_ms));
    let needs_node_list = has_due_node || state.awaits_power_cut(cluster) || record.cordon_check.is_some();
    plan.sync |= needs_node_list && NewWork::NodeSync.may_start(cluster, None);
    if cluster.has_object_gates() {
        let is_wanted = plan.reads_objects || state.awaits_gated_power_cut(cluster);
        plan.reads_objects = is_wanted && state.disrupted_gated_node(cluster).is_none();
    }

    let may_ask = now_ms >= retry_at_ms(record);
    let pause_ms = poll_interval_ms(now_ms.saturating_sub(record.moved_ms));
    // The cluster gate cannot open while a control plane restarts, so it is not polled.
    let is_poll_due = now_ms.saturating_sub(record.sync_ms) >= pause_ms && state.exclusive_job(&cluster.id).is_none();
    let inspection_from_ms = record.running().map_or(0, |rollout| rollout.inspection_from_ms);
    let is_inspection_due = record.inspection_ms < inspection_from_ms
        || record.inspection_ms < record.moved_ms.min(now_ms.saturating_sub(FAST_POLL_INTERVAL_MS))
        || now_ms.saturating_sub(record.inspection_ms) >= pause_ms.max(POLL_INTERVAL_RANGE_MS.0);
    plan.sync &= may_ask && (is_poll_due || has_due_node);
    plan.inspection &= may_ask && is_inspection_due;
    plan.key_check = plan.key_check.filter(|_| may_ask);
}

/// Checks whether a node's cycle needs the next sync, which also shows whether it is Ready after a reboot.
fn awaits_sync(state: &State, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
    let is_returning = |cycle: &Cycle| {
        let pause_ms = poll_interval_ms(now_ms.saturating_sub(cycle.step_ms));
        cycle.step == Step::Returning && now_ms.saturating_sub(cluster.maintenance.sync_ms) >= pause_ms
    };
    is_in_sync(state, cluster, node, now_ms)
        || (node.maintenance.cycle.as_ref().is_some_and(is_returning) && !state.is_back(cluster, node, now_ms))
}

/// Checks whether the leader's next node sync must drain, uncordon or verify `node`.
fn is_in_sync(state: &State, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
    let Some(cycle) = &node.maintenance.cycle else { return false };
    let is_due = now_ms.saturating_sub(cycle.sync_ms) >= poll_interval_ms(cycle.elapsed_ms(now_ms));
    is_due
        && match cycle.step {
            Step::Draining => state.may_evict(cluster, node, now_ms),
            // Otherwise the Pods of the former pool could return.
            Step::Uncordoning => !cluster.awaits_labels(node),
            Step::Verifying => true,
            Step::Drained | Step::Working | Step::Returning | Step::Held => false,
        }
}

/// Returns the Nodes to drain, uncordon and verify in a cluster's next node sync, longest
/// waiting first.
#[must_use]
pub fn node_sync(state: &State, cluster: &Cluster, now_ms: u64) -> Drain {
    let cycles = state.active_nodes_of(&cluster.id).filter_map(|node| Some((node, node.maintenance.cycle.as_ref()?)));
    let mut due: Vec<(&Node, &Cycle)> = cycles.filter(|(node, _)| is_in_sync(state, cluster, node, now_ms)).collect();
    due.sort_by_key(|(_, cycle)| cycle.sync_ms.max(cycle.step_ms));
    let at = |step| due.iter().filter(move |(_, cycle)| cycle.step == step).take(limits::SYNC_NODES_MAX);
    let drained = |(node, cycle): &(&Node, &Cycle)| DrainedNode {
        name: node.label(),
        why: cluster.describe_purpose(cycle.purpose).to_string(),
        options: cluster.drain_options(node, cycle),
        is_first_sync: cycle.daemons.is_none(),
    };
    let check = |(node, cycle): &(&Node, &Cycle)| NodeCheck {
        name: node.label(),
        daemons: cycle.daemons.clone().or_else(|| (cycle.purpose != Purpose::Return).then(Vec::new)),
        has_rebooted: cycle.boot_id.is_some(),
        pods: cluster
            .pool_of(node)
            .into_iter()
            .flat_map(|pool| pool.health_gate.pods.clone())
            .chain(cycle.probe_selector())
            .collect(),
    };
    Drain {
        drain: at(Step::Draining).map(drained).collect(),
        uncordon: at(Step::Uncordoning).map(|(node, _)| node.label()).collect(),
        verify: at(Step::Verifying).map(check).collect(),
        reads_leases: !cluster.maintenance.gate.leases.is_empty(),
        workloads: cluster.gating_addons().flat_map(|addon| addon.content.workloads.clone()).collect(),
    }
}
