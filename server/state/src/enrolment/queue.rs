//! Limits the size of the approval queue and the rate of events about pending machines.
//!
//! Liveness probes find the machines that can be dropped from the queue. A probe is recorded in the
//! state, and sent by the server that the machine is connected to. [`crate::command::Sweep`] cleans
//! up after unanswered probes.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::{
    Change, NodeId, Reason, State, limits,
    message::{Message, msg},
    record::Node,
};

const HOUR_MS: u64 = 3600 * 1000;

/// The count of events about pending machines in the current hour, for rate limiting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct QueueEvents {
    since_ms: u64,
    count: u32,
}

impl State {
    /// Emits an event that an unapproved client can trigger, subject to an hourly rate limit.
    pub(crate) fn queue_event(&mut self, warning: bool, reason: Reason, message: Message, id: &NodeId) {
        if self.now_ms.saturating_sub(self.queue_events.since_ms) >= HOUR_MS {
            self.queue_events = QueueEvents { since_ms: self.now_ms, count: 0 };
        }
        if self.queue_events.count >= limits::QUEUE_EVENTS_MAX {
            return;
        }
        self.queue_events.count += 1;
        self.node_event(warning, reason, message, id);
        if self.queue_events.count == limits::QUEUE_EVENTS_MAX {
            let text = msg::queue_events_suppressed();
            self.event(true, Reason::QueueEventsOmitted, text, None, None);
        }
    }

    /// Starts a liveness probe of a machine.
    pub(crate) fn probe(&mut self, id: NodeId) {
        if let Some(node) = self.nodes.get_mut(&id).filter(|node| node.probed_ms.is_none()) {
            node.probed_ms = Some(self.now_ms);
            self.changes.push(Change::Node(id));
        }
    }

    /// Sends liveness probes to the nodes and pending machines that share a new machine's hardware
    /// identifiers. If one does not answer, the new machine may be that machine after a reboot.
    pub(crate) fn probe_duplicates(&mut self, id: &NodeId) {
        let Some(machine) = self.nodes.get(id) else { return };
        let is_same = |other: &Node| super::duplicate_hardware::same_hardware_ids(&other.facts, &machine.facts);
        let waiting = self.waiting_like(&machine.facts).filter(|other| other.id != *id && other.may_be_probed());
        let mut earlier: Vec<&Node> = waiting.collect();
        earlier.sort_by_cached_key(|other| Reverse((other.facts.macs == machine.facts.macs, other.created_ms)));
        earlier.truncate(limits::PROBED_DUPLICATES_MAX);
        let duplicates =
            self.hardware_matches(&machine.facts).into_iter().map(|(_, node)| node).filter(|node| node.id != *id);
        let duplicates: Vec<&Node> = duplicates.collect();
        // If the machine's earlier queue entry was known to be distinct from a node, so is the new
        // entry.
        let was_other = |node: &Node| earlier.iter().any(|it| is_same(it) && it.other_than.contains(&node.id));
        let others = duplicates.iter().filter(|node| !is_same(node) && was_other(node));
        let others: Vec<NodeId> = others.map(|node| node.id.clone()).collect();
        let attached = duplicates.iter().filter(|node| node.attached.is_some() && node.locked.is_none());
        let attached = attached.take(limits::PROBED_DUPLICATES_MAX);
        let probed: Vec<NodeId> = attached.chain(&earlier).map(|node| node.id.clone()).collect();
        probed.into_iter().for_each(|id| self.probe(id));
        if let Some(machine) = self.nodes.get_mut(id).filter(|machine| machine.other_than.is_empty()) {
            machine.other_than.extend(others);
        }
    }

    /// Returns the pending machines to probe for liveness when the approval queue is full, least
    /// recently seen first.
    pub(crate) fn to_probe_for_room(&self, now_ms: u64) -> Vec<NodeId> {
        if self.full_networks().next().is_none() {
            return Vec::new();
        }
        let is_full = |from: &str| {
            let (all, same) = self.index.queued(from);
            all >= limits::PENDING_MAX || same >= limits::PENDING_PER_ADDRESS_MAX
        };
        let mut entries: Vec<&Node> =
            self.pending_machines().filter(|it| it.pending_from().is_some_and(is_full)).collect();
        let under_way = entries.iter().filter(|entry| entry.probed_ms.is_some()).count();
        let is_silent = |entry: &Node| now_ms.saturating_sub(entry.last_seen_ms) >= limits::PROBED_FOR_ROOM_AFTER_MS;
        entries.retain(|entry| entry.may_be_probed() && is_silent(entry));
        entries.sort_by_key(|entry| entry.last_seen_ms);
        entries.truncate(limits::PROBED_FOR_ROOM_MAX.saturating_sub(under_way));
        entries.into_iter().map(|entry| entry.id.clone()).collect()
    }

    /// Returns the IPv4 addresses and IPv6 /64 networks that have reached the limit of pending
    /// machines.
    pub fn full_networks(&self) -> impl Iterator<Item = &str> {
        self.index.full_networks()
    }
}

impl Node {
    /// Checks whether a liveness probe can be sent to the machine: no probe is outstanding, and the
    /// machine is not locked (quarantined), which would prevent it from answering.
    fn may_be_probed(&self) -> bool {
        self.probed_ms.is_none() && self.locked.is_none()
    }

    /// Checks whether the machine has failed to answer a liveness probe in time. An approved node
    /// gets a timeout that is long enough for its agent to reconnect to another server.
    pub(crate) fn is_silent(&self, now_ms: u64) -> bool {
        let within_ms = if self.placement().is_some() { limits::NODE_DISCONNECTED_MS } else { limits::PROBE_MS };
        self.probed_ms.is_some_and(|probed_ms| now_ms.saturating_sub(probed_ms) >= within_ms)
    }
}
