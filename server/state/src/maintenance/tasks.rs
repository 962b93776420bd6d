//! Finds the job that a node needs outside the rollout.

use super::{
    Task,
    passes::{CA_REPAIR, IMAGE_IMPORT, KUBELET_REPAIR, Nodes, PATCH_DOWNLOAD, Pass, RENEWAL},
};
use crate::{
    State,
    disruption::Override,
    record::{Cluster, Node},
};

impl State {
    /// Checks whether any node has a task that no operation asks for. It is cheap for idle workers.
    pub(super) fn has_task(&self, cluster: &Cluster, now_ms: u64) -> bool {
        let is_due = |node: &Node| {
            self.is_kubelet_repair_due(node, now_ms)
                || self.is_import_due(node, now_ms)
                || self.missed_keys_job(node, now_ms).is_some()
        };
        self.control_planes(&cluster.id).any(|node| self.task(node, now_ms).is_some())
            || self.nodes_of(&cluster.id).any(is_due)
    }

    /// Returns the most urgent job that `node` needs outside the rollout, and that has no backoff to wait for.
    pub(super) fn task(&self, node: &Node, now_ms: u64) -> Option<Task> {
        let due = |pass, overrides, deadline_ms| Task { pass, overrides, deadline_ms };
        let catch_up = |kind| due(Pass::new(Nodes::All, kind), vec![Override::Repair], 0);
        let renewal = node.is_control_plane().then(|| self.renewal_deadline_ms(node, now_ms)).flatten();
        (renewal.map(|deadline_ms| due(RENEWAL, self.renewal_overrides(node, now_ms), deadline_ms)))
            .or_else(|| self.missed_keys_job(node, now_ms).map(catch_up))
            .or_else(|| self.is_kubelet_repair_due(node, now_ms).then(|| due(KUBELET_REPAIR, Vec::new(), 0)))
            .or_else(|| self.is_ca_repair_due(node, now_ms).then(|| due(CA_REPAIR, Vec::new(), u64::MAX)))
            .or_else(|| self.is_import_due(node, now_ms).then(|| due(IMAGE_IMPORT, Vec::new(), u64::MAX)))
            .or_else(|| self.is_patch_download_due(node).then(|| due(PATCH_DOWNLOAD, Vec::new(), u64::MAX)))
    }
}
