//! An in-memory backend for tests. It records its operations and simulates power failures.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Backend, Batch, Visit};
use crate::Error;

/// An operation that the in-memory backend records, so that tests can check the order of writes,
/// syncs and acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    Write,
    Sync,
    /// Marks the point at which the store told the test that a write was durable.
    Acknowledge,
}

type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

#[derive(Clone, Default)]
pub struct Memory {
    written: Pairs,
    disk: Arc<Mutex<Pairs>>,
    events: Arc<Mutex<Vec<Event>>>,
    slow: Arc<AtomicBool>,
}

impl Memory {
    /// Returns the state after a power failure, which contains only synced writes.
    pub fn after_power_cut(&self) -> Self {
        let disk = locked(&self.disk).clone();
        Self { written: disk.clone(), disk: Arc::new(Mutex::new(disk)), ..Self::default() }
    }

    /// Returns a second handle to the same simulated disk and recorded operations, for a test to
    /// inspect.
    pub fn watcher(&self) -> Self {
        self.clone()
    }

    pub fn events(&self) -> Vec<Event> {
        locked(&self.events).clone()
    }

    pub fn note(&self, event: Event) {
        locked(&self.events).push(event);
    }

    /// Makes calls to `sync` block if `hold` is true, and unblocks them if it is false.
    pub fn hold_syncs(&self, hold: bool) {
        self.slow.store(hold, Ordering::Release);
    }

    /// Returns the stored pairs, so that a test can corrupt them.
    pub fn pairs_mut(&mut self) -> &mut Pairs {
        &mut self.written
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Backend for Memory {
    fn write(&mut self, batch: &Batch) -> Result<(), Error> {
        for (key, value) in batch.iter() {
            match value {
                Some(value) => self.written.insert(key.to_vec(), value.to_vec()),
                None => self.written.remove(key),
            };
        }
        self.note(Event::Write);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        while self.slow.load(Ordering::Acquire) {
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        locked(&self.disk).clone_from(&self.written);
        self.note(Event::Sync);
        Ok(())
    }

    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error> {
        for (key, value) in self.written.range(range.start.to_vec()..range.end.to_vec()) {
            visit(key, value)?;
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), Error> {
        self.sync()
    }
}
