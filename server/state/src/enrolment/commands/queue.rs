//! Probes pending machines, and limits the rate of events about them.

use std::cmp::Reverse;

use crate::{
    Change, NodeId, Reason, State,
    enrolment::queue::QueueEvents,
    limits,
    message::{Message, msg},
    record::Node,
};

const HOUR_MS: u64 = 3600 * 1000;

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
        let is_same =
            |other: &Node| crate::enrolment::duplicate_hardware::same_hardware_ids(&other.facts, &machine.facts);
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
}
