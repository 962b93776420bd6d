//! Binds device keys to nodes, and detects their copies.

use crate::{
    NodeId, Reason, State, limits,
    message::{Message, msg},
    record::Node,
};

impl State {
    /// Binds a newly approved node's device key to the node. Discards the key instead if it is
    /// bound to another node, was copied, or is not allowed by the pool.
    pub(crate) fn bind_device_key(&mut self, id: &NodeId) {
        let Some((node, device)) = self.nodes.get(id).and_then(|node| Some((node, node.identity.device_key?))) else {
            return;
        };
        if node.placement().is_none() {
            return;
        }
        let is_other = |other: &&Node| other.id != *id && other.placement().is_some();
        let holder = self.with_device_key(&device.proved.key).find(is_other).map(|other| other.id.clone());
        let is_free = holder.is_none() && !self.copied_device_keys.contains(&device.proved.key);
        let (stays, label) = (is_free && self.allows(node, device.proved), node.label());
        if !stays {
            // Cannot fail: the node was just found.
            let _changed = self.change_node(id, |node| node.identity.device_key = None);
        }
        if let Some(holder) = holder {
            self.mark_device_key_copied(&holder, msg::device_key_shared(&label));
        }
    }

    /// Marks a node's device key as copied if a pending machine has the same key. Call this only
    /// after the node's agent has responded, which proves that the pending machine is a different
    /// one.
    pub(crate) fn detect_pending_clone(&mut self, id: &NodeId) {
        let Some(device) = self.nodes.get(id).and_then(|node| node.identity.device_key) else { return };
        // A pending entry that is being probed may be this same machine before its last boot.
        let copy = self.waiting_with(&device.proved.key).find(|machine| machine.probed_ms.is_none());
        if let Some(copy) = copy.map(|machine| machine.id.clone()) {
            self.mark_device_key_copied(id, msg::device_key_used_concurrently(&copy));
        }
    }

    /// Records that a second machine has a node's device key, and warns once.
    pub(crate) fn mark_device_key_copied(&mut self, id: &NodeId, evidence: Message) {
        let device = self.nodes.get_mut(id).and_then(|node| node.identity.device_key.as_mut());
        let Some(device) = device.filter(|device| !device.copied) else { return };
        device.copied = true;
        let key = device.proved.key;
        if self.copied_device_keys.len() >= limits::COPIED_DEVICE_KEYS_KEPT {
            self.copied_device_keys.pop_first();
        }
        self.copied_device_keys.insert(key);
        let text = msg::device_key_copied(&evidence);
        self.node_event(true, Reason::DuplicateHardware, text, id);
        let concerned: Vec<NodeId> = self.index.with_device_key(&key).cloned().collect();
        concerned.iter().for_each(|id| self.refresh_node(id));
    }
}
