//! Tracks removed machines by key, hardware and node name, so that they are not admitted again
//! automatically.

use super::duplicate_hardware::are_two_machines;
use crate::{
    ClusterId, Digest, NodeId, NodeName, State,
    facts::Facts,
    record::{JobState, Node, Origin, RemovedNode},
};

impl State {
    /// Returns a removed or denied machine that had this key or shares a hardware identifier with
    /// `facts`.
    pub fn removed_like(&self, key: &Digest, facts: &Facts) -> Option<&RemovedNode> {
        self.find_removed(key, facts).next().map(|(_, removed)| removed)
    }

    /// Returns the ID and removal time of the control-plane node that had this key, if a restore has
    /// superseded it. Hardware identifiers are not compared, because a machine can claim any.
    pub fn superseded_node(&self, key: &Digest) -> Option<(NodeId, u64)> {
        let is_it = |(_, removed): &(&NodeId, &RemovedNode)| removed.superseded && removed.keys.contains(key);
        self.find_removed(key, &Facts::default()).find(is_it).map(|(id, removed)| (id.clone(), removed.removed_ms))
    }

    /// Returns the records of removed machines that had this key or these hardware identifiers.
    pub fn find_removed(&self, key: &Digest, facts: &Facts) -> impl Iterator<Item = (&NodeId, &RemovedNode)> {
        let like = self.index.removed_like(key, facts).filter_map(|id| self.removed_nodes.get_key_value(id));
        like.filter(|(_, removed)| removed.keys.contains(key) || !are_two_machines(&removed.hardware, facts))
    }

    /// Returns the former node record of a pending machine that was a control plane, and
    /// was forgotten. The machine must still have that node's keys and agent state, and the node's
    /// pool and name must still be available.
    pub fn restorable_node(&self, machine: &Node) -> Option<&Node> {
        machine.pending_from()?;
        let was = self.removed_nodes.get(&machine.facts.was_node.as_str().into())?.record.as_deref()?;
        let place = was.placement()?;
        let pool = self.clusters.get(&place.cluster)?.spec.pool(&place.pool)?;
        let is_free = pool.role == place.role && self.node_named(&place.cluster, &place.name).is_none();
        let has_keys = was.identity.has_keys(&machine.identity.key, &machine.identity.sealing_key);
        (is_free && has_keys && was.is_control_plane()).then_some(was)
    }

    /// Checks whether the node is the only joined control-plane node of a cluster that Muster
    /// created, and so holds the only copy of etcd's data.
    pub fn is_only_control_plane(&self, node: &Node) -> bool {
        let runs_api = |node: &Node| node.steps.iter().any(|it| it.kind.ends_join() && it.state == JobState::Done);
        let Some(place) = node.placement().filter(|_| node.is_control_plane() && runs_api(node)) else { return false };
        let others = self.index.control_planes(&place.cluster).filter(|id| **id != node.id);
        self.clusters.get(&place.cluster).is_some_and(|cluster| cluster.origin == Origin::Created)
            && !others.filter_map(|id| self.nodes.get(id)).any(runs_api)
    }

    /// Returns the removed machine that last had this name in the cluster, unless the name was
    /// reassigned.
    pub(crate) fn removed_as(&self, cluster: &ClusterId, name: &str) -> Option<&RemovedNode> {
        let is_it = |held: &&(ClusterId, NodeName)| held.0 == *cluster && held.1.as_str() == name;
        self.removed_nodes.values().find(|removed| removed.name.as_ref().filter(is_it).is_some())
    }
}
