//! Decides when Muster defragments etcd by itself.

use muster_state::{State, operation::Kind, record::Cluster};

/// The minimum time after a defragmentation has ended, in milliseconds. A cancelled one thus stays cancelled for that
/// window. It is less than a day, so that a daily maintenance window never comes too early.
const INTERVAL_MS: u64 = 20 * 3_600_000;

/// Checks whether the cluster's automatic defragmentation must start now.
pub(crate) fn is_due(state: &State, cluster: &Cluster, now_ms: u64) -> bool {
    let mut earlier = state.operations.get(&cluster.id).into_iter().flatten();
    !state.nodes_to_defragment(cluster, now_ms).is_empty()
        && !earlier.any(|it| it.kind == Kind::Defragmentation && now_ms.saturating_sub(it.ended_ms) < INTERVAL_MS)
}
