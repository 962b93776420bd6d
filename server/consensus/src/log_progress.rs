//! Tracks the last log index that is on this server's disk.
//!
//! openraft commits an entry once any quorum has synced it, and applies it without waiting for the
//! local disk. Muster neither applies an entry nor announces it as committed before the local
//! fsync. As a result, a leader whose disk hangs stops sending heartbeats and is replaced.

use std::time::Duration;

use muster_state::planted::{Bug, is_planted};
use tokio::{sync::watch, time::Instant};

/// How long a write may be pending before the disk counts as hung. This is much longer than an
/// election timeout, because a new leader does not help if the disks of all servers are slow.
const HUNG_AFTER: Duration = Duration::from_secs(5);

/// The last log indices that were queued for writing and that are durable. Clones share the values.
#[derive(Clone, Debug)]
pub(super) struct LogProgress(watch::Sender<Indices>);

#[derive(Debug)]
struct Indices {
    queued: Option<u64>,
    durable: Option<u64>,
    /// The time since which writes have been pending and none has completed. Used to detect a hung
    /// disk.
    pending_since: Option<Instant>,
}

impl LogProgress {
    /// Creates the tracker for a newly opened log whose last index is `last`.
    pub(super) fn new(last: Option<u64>) -> Self {
        Self(watch::Sender::new(Indices { queued: last, durable: last, pending_since: None }))
    }

    /// Records that the entries up to `last` are being written.
    pub(super) fn set_queued(&self, last: u64) {
        // No waiter becomes ready, so none is woken.
        self.0.send_if_modified(|indices| {
            indices.queued = Some(last);
            indices.pending_since.get_or_insert_with(Instant::now);
            false
        });
    }

    /// Records that the entries up to `last` are on the disk.
    pub(super) fn set_durable(&self, last: u64) {
        self.0.send_modify(|indices| {
            indices.durable = Some(last);
            indices.pending_since = (indices.queued > indices.durable).then(Instant::now);
        });
    }

    /// Records that the log was truncated after `last`.
    pub(super) fn set_truncated(&self, last: Option<u64>) {
        self.0.send_replace(Indices { queued: last, durable: last, pending_since: None });
    }

    /// Waits until the entry at `index` is on the disk.
    pub(super) async fn wait_durable(&self, index: u64) {
        self.wait_until(|indices| indices.durable >= Some(index)).await;
    }

    /// Waits while the disk is hung, and otherwise returns at once.
    pub(super) async fn wait_while_hung(&self) {
        self.wait_until(|indices| indices.pending_since.is_none_or(|since| since.elapsed() < HUNG_AFTER)).await;
    }

    async fn wait_until(&self, condition: impl FnMut(&Indices) -> bool) {
        if !is_planted(Bug::NotOnOwnDisk) {
            // `self` holds a sender, so the channel cannot close during the wait.
            let _ = self.0.subscribe().wait_for(condition).await;
        }
    }
}
