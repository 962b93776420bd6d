//! Notifications for watchers. A watcher gets every relevant change in order, or is told that it
//! missed some and must read the state again.
//!
//! Other changes do not wake a watcher: a server applies hundreds of commands a second, and has a
//! dozen tasks that wait for rare changes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use muster_state::Stamp;
use tokio::sync::mpsc::{self, error::TrySendError};

use super::machine::Machine;

/// How many entries a watcher may lag behind. Beyond that it resynchronises from the state, which
/// costs one read. A longer queue would cost memory for each of thousands of streams.
pub const WATCHER_ENTRIES_MAX: usize = 1024;

/// One item of a watch.
pub enum Update<M: Machine> {
    /// What one log entry changed.
    Changed {
        /// The entry's index. State that is read after this holds at least this entry.
        index: u64,
        /// The entry's time.
        stamp: Stamp,
        /// The changes, in order; at least one concerns the watcher.
        changes: Arc<[M::Change]>,
    },
    /// Changes were missed, because the watcher was slow or a snapshot was installed. Read the
    /// state again.
    Resync,
}

impl<M: Machine> Clone for Update<M> {
    fn clone(&self) -> Self {
        match self {
            Self::Changed { index, stamp, changes } => {
                Self::Changed { index: *index, stamp: *stamp, changes: changes.clone() }
            }
            Self::Resync => Self::Resync,
        }
    }
}

/// A watch on changes from now on.
pub struct Changes<M: Machine> {
    updates: mpsc::Receiver<Update<M>>,
    missed: Arc<AtomicBool>,
}

impl<M: Machine> Changes<M> {
    /// Waits for the next item; `None` once this server's consensus has stopped.
    pub async fn next(&mut self) -> Option<Update<M>> {
        if self.missed.load(Ordering::Acquire) {
            self.skip();
            return Some(Update::Resync);
        }
        self.updates.recv().await
    }

    /// Drops the items that have come so far. State that is read afterwards contains them all.
    pub fn skip(&mut self) {
        self.missed.swap(false, Ordering::AcqRel);
        while self.updates.try_recv().is_ok() {}
    }
}

/// The set of watchers.
pub(super) struct Watchers<M: Machine> {
    // Locked while watchers are notified, which never blocks.
    all: Mutex<Vec<Watcher<M>>>,
}

type Concerns<C> = Box<dyn Fn(&C) -> bool + Send>;

struct Watcher<M: Machine> {
    concerns: Concerns<M::Change>,
    updates: mpsc::Sender<Update<M>>,
    /// Its queue was full.
    missed: Arc<AtomicBool>,
}

impl<M: Machine> Default for Watchers<M> {
    fn default() -> Self {
        Self { all: Mutex::default() }
    }
}

impl<M: Machine> Watchers<M> {
    /// Adds a watcher, which hears of the entries that hold a change for which `concerns` is true.
    pub(super) fn add(&self, concerns: impl Fn(&M::Change) -> bool + Send + 'static) -> Changes<M> {
        let (sender, updates) = mpsc::channel(WATCHER_ENTRIES_MAX);
        let missed = Arc::new(AtomicBool::new(false));
        let watcher = Watcher { concerns: Box::new(concerns), updates: sender, missed: missed.clone() };
        let mut all = self.all();
        all.retain(|watcher| !watcher.updates.is_closed());
        all.push(watcher);
        Changes { updates, missed }
    }

    /// Sends an update to the watchers that it concerns. Never blocks.
    pub(super) fn tell(&self, update: &Update<M>) {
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
