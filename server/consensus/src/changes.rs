//! Notifies watchers of changes to the replicated state.
//!
//! Each watcher has a filter and is woken only by matching changes, which it receives in order. A
//! watcher that has missed changes is told to read the state again.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use muster_state::Stamp;
use tokio::sync::mpsc::{self, error::TrySendError};

use super::machine::ReplicatedState;

/// Maximum number of entries that a watcher may lag behind. A slower watcher must read the state
/// again. The limit is low because each of thousands of watchers has its own queue.
pub const WATCHER_ENTRIES_MAX: usize = 1024;

/// A notification delivered to a watcher.
#[derive(Clone)]
pub enum Update<M: ReplicatedState> {
    /// The changes made by one log entry.
    Changed {
        /// The index of the log entry that made the changes. Any state read after this update
        /// includes them.
        index: u64,
        /// The timestamp of the log entry that made the changes.
        stamp: Stamp,
        /// The changes, in order. At least one matches the watcher's filter.
        changes: Arc<[M::Change]>,
    },
    /// Changes were missed, because the watcher was slow or a snapshot was installed. Read the
    /// state again.
    Resync,
}

/// A subscription to the state changes that are applied after its creation.
pub struct Changes<M: ReplicatedState> {
    updates: mpsc::Receiver<Update<M>>,
    missed: Arc<AtomicBool>,
}

impl<M: ReplicatedState> Changes<M> {
    /// Waits for the next update. Returns `None` once this server's consensus has stopped.
    pub async fn next(&mut self) -> Option<Update<M>> {
        if self.missed.load(Ordering::Acquire) { self.try_next() } else { self.updates.recv().await }
    }

    /// Returns the next update, or `None` if none is queued.
    pub fn try_next(&mut self) -> Option<Update<M>> {
        if self.missed.load(Ordering::Acquire) {
            self.skip();
            return Some(Update::Resync);
        }
        self.updates.try_recv().ok()
    }

    /// Discards all queued updates. Any state read afterwards includes their changes.
    pub fn skip(&mut self) {
        self.missed.swap(false, Ordering::AcqRel);
        while self.updates.try_recv().is_ok() {}
    }
}

/// The set of watchers.
#[derive(Default)]
pub(super) struct Watchers<M: ReplicatedState> {
    // Locked while watchers are notified, which never blocks.
    all: Mutex<Vec<Watcher<M>>>,
}

type ChangeFilter<C> = Box<dyn Fn(&C) -> bool + Send>;

struct Watcher<M: ReplicatedState> {
    concerns: ChangeFilter<M::Change>,
    updates: mpsc::Sender<Update<M>>,
    /// Set when an update was dropped because the watcher's queue was full.
    missed: Arc<AtomicBool>,
}

impl<M: ReplicatedState> Watchers<M> {
    /// Adds a watcher that receives every entry with at least one change for which `concerns`
    /// returns true.
    pub(super) fn add(&self, concerns: impl Fn(&M::Change) -> bool + Send + 'static) -> Changes<M> {
        let (sender, updates) = mpsc::channel(WATCHER_ENTRIES_MAX);
        let missed = Arc::new(AtomicBool::new(false));
        let watcher = Watcher { concerns: Box::new(concerns), updates: sender, missed: missed.clone() };
        let mut all = self.all();
        all.retain(|watcher| !watcher.updates.is_closed());
        all.push(watcher);
        Changes { updates, missed }
    }

    /// Sends an update to every watcher whose filter matches. Never blocks.
    pub(super) fn notify(&self, update: &Update<M>) {
        for watcher in self.all().iter() {
            let is_concerned = match update {
                Update::Changed { changes, .. } => changes.iter().any(&watcher.concerns),
                Update::Resync => true,
            };
            if is_concerned && let Err(TrySendError::Full(update)) = watcher.updates.try_send(update.clone()) {
                watcher.missed.store(true, Ordering::Release);
                // Try again: the watcher may have just emptied its queue and gone to sleep without
                // seeing the `missed` flag.
                let _ = watcher.updates.try_send(update);
            }
        }
    }

    fn all(&self) -> MutexGuard<'_, Vec<Watcher<M>>> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
