//! Limits the size of the approval queue and the rate of events about pending machines.
//!
//! Liveness probes find the machines that can be dropped from the queue. A probe is recorded in the
//! state, and sent by the server that the machine is connected to. [`crate::command::Sweep`] cleans
//! up after unanswered probes.

use serde::{Deserialize, Serialize};

use crate::{NodeId, State, limits, record::Node};

/// The count of events about pending machines in the current hour, for rate limiting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct QueueEvents {
    pub(crate) since_ms: u64,
    pub(crate) count: u32,
}

impl State {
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
    pub(crate) fn may_be_probed(&self) -> bool {
        self.probed_ms.is_none() && self.locked.is_none()
    }

    /// Checks whether the machine has failed to answer a liveness probe in time. An approved node
    /// gets a timeout that is long enough for its agent to reconnect to another server.
    pub(crate) fn is_silent(&self, now_ms: u64) -> bool {
        let within_ms = if self.placement().is_some() { limits::NODE_DISCONNECTED_MS } else { limits::PROBE_MS };
        self.probed_ms.is_some_and(|probed_ms| now_ms.saturating_sub(probed_ms) >= within_ms)
    }
}
