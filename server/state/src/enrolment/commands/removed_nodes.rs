//! Keeps, readmits and evicts the records of removed nodes.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use crate::{
    ClusterId, Digest, NodeId, NodeName, State,
    facts::Facts,
    limits,
    message::{Message, msg},
    record::{ApprovalStatus, Node, RemovedNode},
};

impl State {
    /// Records a machine as removed or denied. Drops an old record if there are too many.
    pub(crate) fn remember_removed(&mut self, node: &Node, reason: &Message) {
        let Facts { uuid, serial, product, macs, .. } = &node.facts;
        let [uuid, serial, product] = [uuid, serial, product].map(Clone::clone);
        let identity = &node.identity;
        let next = identity.next.as_ref().map(|next| next.key);
        let removed = RemovedNode {
            label: node.label(),
            removed_ms: self.now_ms,
            reason: reason.clip_to(limits::CLAIM_MAX),
            keys: identity.previous.iter().copied().chain(next).chain([identity.key]).collect(),
            hardware: Facts { uuid, serial, product, macs: macs.clone(), ..Facts::default() },
            cluster: self.owner_of(node).cloned(),
            name: node.placement().map(|place| (place.cluster.clone(), place.name.clone())),
            superseded: false,
            record: None,
        };
        removed.name.iter().for_each(|(cluster, name)| self.revoke_name(cluster, name));
        self.index.add_removed(&node.id, &removed);
        self.removed_nodes.insert(node.id.clone(), removed.clone());
        self.touch_waiting_like(&removed);
        if self.removed_nodes.len() > limits::REMOVED_NODES_KEPT {
            record_to_evict(self.removed_nodes.iter()).iter().for_each(|id| self.forget_removed(id));
        }
    }

    /// Stops the renewal of kubelet certificates for a node name, until the name is assigned again.
    fn revoke_name(&mut self, cluster: &ClusterId, name: &NodeName) {
        self.remember_name(cluster, name);
        let Some(revoked) = self.clusters.get_mut(cluster).map(|it| &mut it.past_names.revoked) else { return };
        revoked.insert(name.clone(), self.now_ms);
        if revoked.len() > limits::PAST_NAMES_MAX {
            let oldest = revoked.iter().min_by_key(|(_, at_ms)| **at_ms).map(|(name, _)| name.clone());
            oldest.and_then(|name| revoked.remove(&name));
        }
    }

    fn forget_removed(&mut self, id: &NodeId) {
        if let Some(removed) = self.removed_nodes.remove(id) {
            self.index.drop_removed(id, &removed);
            self.touch_waiting_like(&removed);
        }
    }

    /// Recomputes the status of pending machines that share a key or a hardware identifier with
    /// `removed`, because their status messages mention the removal.
    fn touch_waiting_like(&mut self, removed: &RemovedNode) {
        let duplicates = self.waiting_like(&removed.hardware).map(|machine| &machine.id);
        let of_key = removed.keys.iter().filter_map(|key| self.index.by_key(key));
        let waits = |id: &&NodeId| {
            let node = self.nodes.get(id);
            node.is_some_and(|node| matches!(node.approval_status, ApprovalStatus::Pending { .. }))
        };
        let like: BTreeSet<NodeId> = duplicates.chain(of_key).filter(waits).cloned().collect();
        like.iter().for_each(|id| self.refresh_node(id));
    }

    /// Keeps the full record of a node that was just forgotten, whose machine still has its address and its data.
    pub(crate) fn keep_forgotten(&mut self, mut node: Node) {
        // A resumed node must not continue a removal, and one that was stopped cannot resume.
        if let Some(removal) = node.maintenance.removal.take() {
            if removal.is_final {
                return;
            }
            node.maintenance.request = None;
            node.hold(msg::removal_cancelled(), self.now_ms);
        }
        let kept = self.removed_nodes.iter().filter(|(_, removed)| removed.record.is_some());
        if kept.clone().count() >= limits::FORGOTTEN_NODES_KEPT
            && let Some(oldest) = record_to_evict(kept).and_then(|id| self.removed_nodes.get_mut(&id))
        {
            oldest.record = None;
        }
        if let Some(removed) = self.removed_nodes.get_mut(&node.id) {
            removed.record = Some(Box::new(node));
        }
    }

    /// Clears the removal record of a machine that a user has explicitly admitted again, into `cluster`.
    pub(crate) fn readmit(&mut self, cluster: &ClusterId, key: &Digest, facts: &Facts) {
        // A machine can claim any hardware identifiers. Only the node's own key clears the record of a
        // forgotten node, or one in another cluster.
        let is_foreign = |it: &RemovedNode| it.cluster.as_ref().is_some_and(|of| of != cluster);
        let is_it = |it: &RemovedNode| it.keys.contains(key) || (it.record.is_none() && !is_foreign(it));
        let found = self.find_removed(key, facts).filter(|(_, removed)| is_it(removed));
        let found: Vec<NodeId> = found.map(|(id, _)| id.clone()).collect();
        found.iter().for_each(|id| self.forget_removed(id));
    }

    /// Records that a node name was assigned to a new machine, so that the name no longer refers to
    /// a removed machine.
    pub(crate) fn give_name(&mut self, cluster: &ClusterId, name: &NodeName) {
        self.remember_name(cluster, name);
        self.clusters.get_mut(cluster).and_then(|cluster| cluster.past_names.revoked.remove(name));
        for removed in self.removed_nodes.values_mut() {
            removed.name.take_if(|held| held.0 == *cluster && held.1 == *name);
        }
    }
}

/// Returns the oldest record of the cluster that has the most, so that one cluster's removals do not
/// evict those of another.
fn record_to_evict<'a>(records: impl Iterator<Item = (&'a NodeId, &'a RemovedNode)> + Clone) -> Option<NodeId> {
    let mut counts = BTreeMap::<_, usize>::new();
    records.clone().for_each(|(_, removed)| *counts.entry(&removed.cluster).or_default() += 1);
    let rank = |(id, it): &(&'a NodeId, &'a RemovedNode)| (Reverse(counts.get(&it.cluster)), it.removed_ms, *id);
    records.min_by_key(rank).map(|(id, _)| id.clone())
}
