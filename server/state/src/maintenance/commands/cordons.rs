//! Makes the Nodes' cordons and the records agree after either was restored.

use muster_model::maintenance::drain::{Drained, NAMES_MAX};

use crate::{
    ClusterId, NodeId, Reason, State,
    maintenance::record::{CordonCheck, Cycle, Purpose, Restored, Step},
    message::msg,
    record::{Cluster, Node},
};

impl State {
    /// Asks the leader to list the cluster's cordons, and to correct the side that was restored.
    pub(crate) fn request_cordon_check(&mut self, id: &ClusterId, restored: Restored) {
        if let Some(cluster) = self.clusters.get_mut(id).filter(|cluster| cluster.initialised) {
            cluster.maintenance.cordon_check = Some(CordonCheck { restored, since_ms: self.now_ms });
            self.record_maintenance_progress(id);
        }
    }

    /// Returns since when a Node's cordon has been waiting to be checked, set or removed, if any is.
    pub fn cordons_pending_since(&self, cluster: &Cluster) -> Option<u64> {
        let is_pending =
            |cycle: &&Cycle| cycle.step == Step::Uncordoning || (cycle.step == Step::Draining && cycle.sync_ms == 0);
        let cycles =
            self.active_nodes_of(&cluster.id).filter_map(|node| node.maintenance.cycle.as_ref()).filter(is_pending);
        cycles.map(|cycle| cycle.step_ms).chain(cluster.maintenance.cordon_check.map(|check| check.since_ms)).max()
    }

    /// Completes the pending check with the Nodes that a node sync has listed.
    pub(crate) fn note_cordons(&mut self, id: &ClusterId, found: &Drained, started_ms: u64) {
        let record = self.clusters.get_mut(id).map(|cluster| &mut cluster.maintenance);
        let Some(check) = record.and_then(|it| it.cordon_check.take_if(|check| check.since_ms <= started_ms)) else {
            return;
        };
        let is_complete = found.cordoned_by_muster.len().max(found.cordoned_by_others.len()) < NAMES_MAX;
        let (now_ms, joined) = (self.now_ms, self.nodes_of(id).filter(|node| node.has_joined()));
        for (node, name) in joined.map(|node: &Node| (node.id.clone(), node.label())).collect::<Vec<(NodeId, String)>>()
        {
            let Some(cycle) = self.nodes.get_mut(&node).map(|node| &mut node.maintenance.cycle) else { continue };
            let is_cordoned = found.cordoned_by_muster.contains(&name);
            let is_schedulable = is_complete && !is_cordoned && !found.cordoned_by_others.contains(&name);
            let text = match (check.restored, &mut *cycle) {
                // The snapshot's Pods are back on the node, even if it has its cordon.
                (Restored::Cluster, Some(held)) if held.step == Step::Held => {
                    held.enter(Step::Draining, now_ms);
                    msg::drained_again_after_restore()
                }
                (Restored::Cluster, None | Some(Cycle { step: Step::Verifying, .. })) if is_cordoned => {
                    *cycle = Some(Cycle::new(Purpose::Drain, Step::Uncordoning, now_ms));
                    msg::restored_cordon_removed()
                }
                (Restored::Records, None) if is_cordoned => {
                    *cycle = Some(Cycle::new(Purpose::Drain, Step::Held, now_ms));
                    msg::cordoned_since_backup()
                }
                (Restored::Records, Some(Cycle { step: Step::Held, .. })) if is_schedulable => {
                    *cycle = None;
                    msg::uncordoned_since_backup()
                }
                _ => continue,
            };
            self.node_event(false, Reason::MaintenanceStarted, text, &node);
            self.refresh_node(&node);
        }
        self.record_maintenance_progress(id);
    }
}
