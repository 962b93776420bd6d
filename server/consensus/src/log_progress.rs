//! Tracks the last log index that is on this server's disk.
//!
//! openraft commits an entry once any quorum has synced it, and applies it without waiting for the
//! local disk. Muster neither applies an entry nor announces it as committed before the local
//! fsync. As a result, a leader whose disk hangs stops sending heartbeats and is replaced.

use muster_state::planted::{Bug, is_planted};
use tokio::sync::watch;

/// The last durable log index. Clones share the value.
#[derive(Clone, Debug)]
pub(super) struct LogProgress(watch::Sender<Option<u64>>);

impl LogProgress {
    /// Creates the tracker for a newly opened log whose last index is `last`.
    pub(super) fn new(last: Option<u64>) -> Self {
        Self(watch::Sender::new(last))
    }

    /// Records the last index of the log on disk, after an append or a truncation.
    pub(super) fn set_durable(&self, last: Option<u64>) {
        self.0.send_replace(last);
    }

    /// Waits until the entry at `index` is on the disk.
    pub(super) async fn wait_durable(&self, index: u64) {
        if !is_planted(Bug::NotOnOwnDisk) {
            // `self` holds a sender, so the channel cannot close during the wait.
            let _ = self.0.subscribe().wait_for(|durable| *durable >= Some(index)).await;
        }
    }
}
