//! Limits the events about each node, so that one node cannot displace the fleet's history.
//!
//! Each reason has its own budget, so that a node cannot hide a warning behind routine events.

use std::collections::{BTreeMap, VecDeque};

use crate::{NodeId, Reason, limits, message::msg, record::Event};

const HOUR_MS: u64 = 3600 * 1000;

/// An hour since the Unix epoch, a node of a cluster, and a reason.
type Key = (u64, NodeId, Reason);

/// Counts the kept events. It depends on nothing else, so a replica can rebuild it from a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EventBudget(BTreeMap<Key, usize>);

/// Returns `None` for an event that has no budget here. Those of pending machines share the queue's.
fn key_of(event: &Event) -> Option<Key> {
    // The etcd lock accepts only a member list that was read after the event's sequence number.
    let is_limited = event.cluster.is_some() && event.reason != Reason::EtcdCheckRequested;
    Some((event.at_ms / HOUR_MS, event.node.clone().filter(|_| is_limited)?, event.reason))
}

impl EventBudget {
    pub(crate) fn of(events: &VecDeque<Event>) -> Self {
        let mut counts = BTreeMap::new();
        events.iter().filter_map(key_of).for_each(|key| *counts.entry(key).or_default() += 1);
        Self(counts)
    }

    /// Counts `event` and returns it. Above the limit, returns one warning per node and hour instead, and
    /// then nothing.
    pub(crate) fn take(&mut self, event: Event) -> Option<Event> {
        let Some(key) = key_of(&event) else { return Some(event) };
        let count = self.0.entry(key.clone()).or_default();
        if *count < limits::NODE_EVENTS_MAX {
            *count += 1;
            return Some(event);
        }
        let ((hour, node, omitted), reason) = (key, Reason::NodeEventsOmitted);
        let is_first = self.0.insert((hour, node, reason), 1).is_none();
        let message = || msg::node_events_suppressed(&limits::NODE_EVENTS_MAX, &omitted.name());
        is_first.then(|| Event { warning: true, reason, message: message(), ..event })
    }

    /// Stops counting an event that is no longer kept.
    pub(crate) fn release(&mut self, event: &Event) {
        let Some(key) = key_of(event) else { return };
        if let Some(count @ 2..) = self.0.remove(&key) {
            self.0.insert(key, count - 1);
        }
    }
}
