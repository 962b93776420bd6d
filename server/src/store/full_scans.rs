//! Spaces out the scans of all nodes of a cluster, so that they take the same share of a core at any size.

use std::time::Duration;

use muster_planner::maintenance::Coverage;
use tokio::time::Instant;

/// The time that each node of a cluster adds to the interval between full scans.
const INTERVAL_PER_NODE: Duration = Duration::from_millis(1);
const INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Returns the least interval between scans of all `nodes` of a cluster.
pub(crate) fn full_scan_interval(nodes: usize) -> Duration {
    INTERVAL_PER_NODE.saturating_mul(u32::try_from(nodes).unwrap_or(u32::MAX)).min(INTERVAL_MAX)
}

/// When one controller last read all nodes of one cluster.
#[derive(Default)]
pub(crate) struct FullScans(Option<Instant>);

impl FullScans {
    /// Returns what the controller must read now, in a cluster with this many `nodes`.
    pub(crate) fn next(&mut self, nodes: usize) -> Coverage {
        if self.0.is_some_and(|last| last.elapsed() < full_scan_interval(nodes)) {
            return Coverage::Sample;
        }
        self.0 = Some(Instant::now());
        Coverage::All
    }
}
