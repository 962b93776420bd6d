//! A simulated disk for one server's Raft log. A power cut can lose unsynced writes.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use muster_storage::Error;
use muster_storage::backend::{Backend, Batch, Visit};

type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;
type Writes = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// The error text for a full disk, which appears in the server's exit reason.
pub const FULL: &str = "no space left on the simulated disk";

/// A simulated disk that outlives the processes using it. Clones share the same storage.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    disk_state: Arc<Mutex<DiskState>>,
}

#[derive(Debug, Default)]
struct DiskState {
    durable: Pairs,
    /// Batches since the last sync, oldest first.
    unsynced: VecDeque<Writes>,
    /// Number of power cuts and process kills so far. A disk handle that was opened before the
    /// latest of them can no longer write.
    cuts: u64,
    full: bool,
}

fn put(pairs: &mut Pairs, writes: Writes) {
    for (key, value) in writes {
        match value {
            Some(value) => pairs.insert(key, value),
            None => pairs.remove(&key),
        };
    }
}

impl Disk {
    fn disk_state(&self) -> MutexGuard<'_, DiskState> {
        self.disk_state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a storage backend on the durable data.
    #[must_use]
    pub fn open(&self) -> Box<dyn Backend> {
        let disk_state = self.disk_state();
        Box::new(Opened { disk: self.clone(), cut: disk_state.cuts, visible: disk_state.durable.clone() })
    }

    /// Simulates a power cut. Only the oldest `kept` unsynced batches survive, because a backend
    /// writes batches atomically and in order.
    pub fn cut_power(&self, kept: usize) {
        let mut disk_state = self.disk_state();
        disk_state.cuts += 1;
        let unsynced = std::mem::take(&mut disk_state.unsynced);
        unsynced.into_iter().take(kept).for_each(|writes| put(&mut disk_state.durable, writes));
    }

    /// Sets whether the disk is full, which makes writes fail.
    pub fn set_full(&self, full: bool) {
        self.disk_state().full = full;
    }
}

/// One process's handle to the disk.
struct Opened {
    disk: Disk,
    cut: u64,
    visible: Pairs,
}

impl Backend for Opened {
    fn write(&mut self, batch: &Batch) -> Result<(), Error> {
        let writes: Writes = batch.iter().map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec))).collect();
        let mut disk_state = self.disk.disk_state();
        // The owning process is dead, so discard the write.
        if disk_state.cuts != self.cut {
            return Ok(());
        }
        if disk_state.full {
            let source = std::io::Error::new(std::io::ErrorKind::StorageFull, FULL);
            return Err(Error::Io { action: "write", path: PathBuf::from("the log"), source });
        }
        disk_state.unsynced.push_back(writes.clone());
        drop(disk_state);
        put(&mut self.visible, writes);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        let mut disk_state = self.disk.disk_state();
        if disk_state.cuts == self.cut {
            let unsynced = std::mem::take(&mut disk_state.unsynced);
            unsynced.into_iter().for_each(|writes| put(&mut disk_state.durable, writes));
        }
        Ok(())
    }

    fn scan(&self, range: Range<&[u8]>, visit: &mut Visit<'_>) -> Result<(), Error> {
        let mut pairs = self.visible.range(range.start.to_vec()..range.end.to_vec());
        pairs.try_for_each(|(key, value)| visit(key, value))
    }

    fn close(&mut self) -> Result<(), Error> {
        self.sync()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(backend: &mut Box<dyn Backend>, key: u8) -> Result<(), Error> {
        let mut batch = Batch::default();
        batch.put(vec![key], vec![key]);
        backend.write(&batch)
    }

    fn keys(backend: &dyn Backend) -> Vec<u8> {
        let mut keys = Vec::new();
        backend
            .scan(&[0][..]..&[255][..], &mut |key, _| {
                keys.push(key[0]);
                Ok(())
            })
            .unwrap();
        keys
    }

    #[test]
    fn power_cut_loses_newest_unsynced_writes() {
        let disk = Disk::default();
        let mut backend = disk.open();
        write(&mut backend, 1).unwrap();
        backend.sync().unwrap();
        write(&mut backend, 2).unwrap();
        write(&mut backend, 3).unwrap();
        assert_eq!(keys(backend.as_ref()), [1, 2, 3]);
        disk.cut_power(1);
        assert_eq!(keys(disk.open().as_ref()), [1, 2]);
    }

    #[test]
    fn handle_opened_before_power_cut_cannot_write() {
        let disk = Disk::default();
        let mut before = disk.open();
        disk.cut_power(0);
        write(&mut before, 1).unwrap();
        before.sync().unwrap();
        assert_eq!(keys(disk.open().as_ref()), [0; 0]);
    }

    #[test]
    fn full_disk_rejects_writes_and_keeps_data() {
        let disk = Disk::default();
        let mut backend = disk.open();
        write(&mut backend, 1).unwrap();
        backend.sync().unwrap();
        disk.set_full(true);
        assert!(write(&mut backend, 2).is_err());
        disk.cut_power(9);
        assert_eq!(keys(disk.open().as_ref()), [1]);
    }
}
