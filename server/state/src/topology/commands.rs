//! Moves a node to another pool.

use crate::{Change, ClusterId, NodeId, Reason, State, message::msg, record::ApprovalStatus};

impl State {
    /// Makes the running rollout begin again on a node that may have some of another pool's settings.
    pub(crate) fn withdraw_move(&mut self, cluster: &ClusterId, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        node.maintenance.done.clear();
        node.abandon_update(self.now_ms);
        self.changes.push(Change::Node(id.clone()));
        self.refresh_node(id);
        self.record_maintenance_progress(cluster);
    }

    /// Puts a node that has applied its target pool's settings into that pool.
    pub(crate) fn complete_move(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get_mut(&place.cluster)) else { return };
        let Some(to) = cluster.destination_of(node).map(|pool| pool.name.clone()) else { return };
        let ApprovalStatus::Admitted(place) = &mut node.approval_status else { return };
        cluster.configuration.moves.remove(&place.name);
        let text = msg::node_moved(&place.pool, &to);
        let former = std::mem::replace(&mut place.pool, to);
        node.maintenance.cycle.iter_mut().for_each(|cycle| cycle.former_pool = Some(former.clone()));
        self.changes.extend([Change::Node(id.clone()), Change::Cluster(cluster.id.clone())]);
        self.node_event(false, Reason::RolloutAdvanced, text, id);
    }
}
