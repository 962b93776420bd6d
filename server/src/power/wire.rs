//! Renders the places of absent nodes, and the power cuts that wait, for the admin API.

use muster_planner::power::BOOT_TIMEOUT_MS;
use muster_proto::admin::v1::{HeldPlace, PendingPowerCut};
use muster_state::{
    NodeName, State,
    power::{
        Task,
        record::{Absence, Place},
    },
    record::Cluster,
};

use crate::api::wire::time::timestamp;

/// The maximum length of each list, which bounds the size of a cluster's message.
const LISTED_MAX: usize = 100;

/// Renders the names that have yet to return to their pools.
pub(crate) fn held_places(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<HeldPlace> {
    let render = |(name, place): (&NodeName, &Place)| {
        let (task, node) = (state.power_task(&cluster.id, name), state.node_named(&cluster.id, name));
        // A machine that is connected continues without an operation.
        let is_expected =
            task.is_some() || node.is_some_and(|node| node.attached.is_some() || place.cause == Absence::Replacement);
        let gate = node.and_then(|node| node.maintenance.cycle.as_ref()).map(|cycle| &cycle.waits_for);
        let status = task.and_then(|task| muster_planner::power::status(state, task, now_ms));
        let message = match (status.as_ref().or(gate).filter(|it| !it.is_empty()), node) {
            (Some(status), _) => status.to_string(),
            (None, None) => "no node has that name".to_owned(),
            (None, Some(node)) if node.attached.is_none() => "its agent is not connected".to_owned(),
            (None, Some(node)) => node.message.to_string(),
        };
        HeldPlace {
            node_name: name.to_string(),
            pool: place.pool.clone(),
            cause: place.cause.to_string(),
            since: timestamp(place.since_ms),
            message,
            overdue: !is_expected || now_ms >= place.since_ms + BOOT_TIMEOUT_MS,
        }
    };
    cluster.places().take(LISTED_MAX).map(render).collect()
}

/// Renders the power cuts that are requested, and held back.
pub(crate) fn pending_cuts(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<PendingPowerCut> {
    let render = |task: Task<'_>| {
        Some(PendingPowerCut {
            node_name: task.name.to_string(),
            operation: task.operation.id(),
            message: muster_planner::power::status(state, task, now_ms)?.to_string(),
            expires: state.cut_deadline_ms(task, now_ms).and_then(timestamp),
        })
    };
    let pending = state.power_tasks(cluster).filter(|task| task.is_pending_cut() && !task.work.is_sent);
    pending.take(LISTED_MAX).filter_map(render).collect()
}
