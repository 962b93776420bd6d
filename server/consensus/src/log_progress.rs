//! Tracks the last index of this server's log, in memory and on disk.
//!
//! A leader replicates entries in parallel with writing them to its own disk. Until they are on its
//! disk, it does not apply them or announce them as committed. So acknowledged entries are always
//! on the disks of a quorum. A restarted leader may have lost entries that it had sent, so it must
//! not continue in its old term.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use muster_state::planted::{Bug, is_planted};
use tokio::sync::watch;

/// The last appended, durable and committed log indices. Clones share the same values.
#[derive(Clone, Debug)]
pub(super) struct LogProgress {
    appended: watch::Sender<Option<u64>>,
    durable: watch::Sender<Option<u64>>,
    committed: Arc<AtomicU64>,
}

impl LogProgress {
    /// Creates the tracker for a newly opened log whose last index is `last`.
    pub(super) fn new(last: Option<u64>) -> Self {
        Self { appended: watch::Sender::new(last), durable: watch::Sender::new(last), committed: Arc::default() }
    }

    /// Returns the last index of the log in memory, or 0 if it is empty.
    pub(super) fn appended(&self) -> u64 {
        self.appended.borrow().unwrap_or(0)
    }

    /// Returns the commit index, or 0 if nothing has been committed since startup.
    pub(super) fn committed(&self) -> u64 {
        self.committed.load(Ordering::Relaxed)
    }

    pub(super) fn set_committed(&self, index: u64) {
        self.committed.store(index, Ordering::Relaxed);
    }

    /// Records the last index of the log in memory.
    pub(super) fn set_appended(&self, last: u64) {
        self.appended.send_replace(Some(last));
    }

    /// Records the last index of the log on disk.
    pub(super) fn set_durable(&self, last: u64) {
        self.durable.send_replace(Some(last));
    }

    /// Records that the log was truncated to end at `last`, both in memory and on disk.
    pub(super) fn truncate(&self, last: Option<u64>) {
        self.appended.send_replace(last);
        self.durable.send_replace(last);
    }

    /// Waits until the entry at `index` is on the disk.
    pub(super) async fn wait_durable(&self, index: u64) {
        if *self.durable.borrow() >= Some(index) || is_planted(Bug::NotOnOwnDisk) {
            return;
        }
        // `self` holds a sender, so the channel cannot close during the wait.
        let _ = self.durable.subscribe().wait_for(|durable| *durable >= Some(index)).await;
    }

    /// Waits until there is an entry after `index`.
    pub(super) async fn wait_appended_after(&self, index: Option<u64>) {
        let _ = self.appended.subscribe().wait_for(|appended| *appended > index).await;
    }
}
