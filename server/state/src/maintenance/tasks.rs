//! Finds the job that a node needs outside the rollout.

use super::{
    Task,
    passes::{CA_REPAIR, RENEWAL},
};
use crate::{
    State,
    record::{Cluster, Node},
};

impl State {
    /// Returns the most urgent job that `node` needs outside the rollout, and that has no backoff to wait for.
    pub(super) fn task(&self, _cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Task> {
        if !node.is_control_plane() {
            None
        } else if let Some(deadline_ms) = self.renewal_deadline_ms(node, now_ms) {
            Some(Task { pass: RENEWAL, overrides: self.renewal_overrides(node, now_ms), deadline_ms })
        } else {
            self.is_ca_repair_due(node, now_ms).then(|| Task {
                pass: CA_REPAIR,
                overrides: Vec::new(),
                deadline_ms: u64::MAX,
            })
        }
    }
}
