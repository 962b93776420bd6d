//! The durability layer: a single thread that writes, syncs and only then acknowledges.
//!
//! ```text
//! queue ──> drain (≤ 256) ──> one batch ──> write ──> sync ──> acknowledgements, in queue order
//! ```
//!
//! Votes and log records share the queue and the batch, so they reach the disk in request order.
//! Raft can lose committed data if a vote overtakes an append. Any error or panic in this layer
//! aborts the process.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{mpsc, oneshot};

pub use super::thread::StoreThread;

use super::Error;
use super::backend::{Backend, Batch};
pub use super::counters::Counters;
use super::directory::DataDirectory;
use super::high_water_mark::HighWaterMark;
use super::log::{Log, PurgePoint, read_value};
use super::record::{Kind, encode_value};
use super::segments::Segments;
use crate::process;

mod writer;

use writer::Writer;

/// The capacity of the storage thread's operation queue. Senders wait while the queue is full.
const QUEUE_OPERATIONS_MAX: usize = 256;

/// A callback that runs on the storage thread once an operation is durable. It must be short and
/// must not block.
pub type Done = Box<dyn FnOnce() + Send>;

/// A log record to append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The log index, which must directly follow the last one.
    pub index: u64,
    /// The contents, at most [`super::record::PAYLOAD_BYTES_MAX`] bytes.
    pub payload: Vec<u8>,
}

/// Raft log records, as pairs of log index and payload.
type Records = Vec<(u64, Vec<u8>)>;

/// The Raft vote and log positions that were read from disk when the store was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// The last saved vote.
    pub vote: Option<Vec<u8>>,
    /// The Raft commit position that was stored on disk, which may lag behind the actual commit
    /// position.
    pub committed: Option<Vec<u8>>,
    /// The last purged record.
    pub purged: Option<PurgePoint>,
    /// The range of indices in the log.
    pub present: Range<u64>,
}

enum Operation {
    /// Appends records, and stores the committed position if it has changed.
    Append(Vec<Record>, Option<Vec<u8>>, Done),
    SaveVote(Vec<u8>, Done),
    Truncate(u64, Done),
    Purge(PurgePoint, Done),
    Read(Range<u64>, usize, oneshot::Sender<Records>),
}

/// The latest Raft commit position that has not been written yet. The mutex is held only to set or
/// take the value.
#[derive(Clone, Default)]
struct Committed(Arc<Mutex<Option<Vec<u8>>>>);

impl Committed {
    fn note(&self, position: Vec<u8>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(position);
    }

    fn take(&self) -> Option<Vec<u8>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// A handle to the storage thread. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    operations: mpsc::Sender<Operation>,
    committed: Committed,
    counters: Arc<Counters>,
}

impl Store {
    /// Opens or creates the log of server `id` in a locked data directory, and starts the storage
    /// thread.
    ///
    /// # Errors
    /// Fails if the log is corrupt ([`Error::Damaged`]), belongs to another server
    /// ([`Error::OtherServer`]), has an unsupported format ([`Error::Format`]) or cannot be
    /// accessed ([`Error::Io`]).
    pub fn open(directory: &DataDirectory, id: u64) -> Result<(Self, StoreThread, Opened), Error> {
        let backend = Segments::open(&directory.log(|path| create_log(path, id))?)?;
        let high_water_mark = HighWaterMark::open(directory.high_water_mark(), last_batch(&backend)?)?;
        Self::run(backend, id, Some(high_water_mark))
    }

    /// Opens a store like [`Store::open`], but on the given backend, for example in a simulation.
    /// Initialises the backend if it is empty.
    ///
    /// # Errors
    /// See [`Store::open`].
    pub fn open_on(
        mut disk: Box<dyn Backend>,
        directory: &DataDirectory,
        id: u64,
    ) -> Result<(Self, StoreThread, Opened), Error> {
        if read_value(&disk, Kind::Identity)?.is_none() {
            prepare(&mut disk, id)?;
        }
        let high_water_mark = HighWaterMark::open(directory.high_water_mark(), last_batch(&disk)?)?;
        Self::run(disk, id, Some(high_water_mark))
    }

    /// Starts the storage thread on a backend initialised with [`prepare`]. Unlike [`Store::open`],
    /// does not check whether the log has lost acknowledged writes.
    ///
    /// # Errors
    /// See [`Store::open`]. Also returns errors from the backend.
    pub fn start(backend: impl Backend, id: u64) -> Result<(Self, StoreThread, Opened), Error> {
        Self::run(backend, id, None)
    }

    fn run(
        backend: impl Backend,
        id: u64,
        high_water_mark: Option<HighWaterMark>,
    ) -> Result<(Self, StoreThread, Opened), Error> {
        verify_identity(&backend, id)?;
        let (log, values) = Log::open(&backend)?;
        let opened = Opened {
            vote: values.vote,
            committed: values.committed,
            purged: log.purged().cloned(),
            present: log.range(),
        };
        let (operations, queue) = mpsc::channel(QUEUE_OPERATIONS_MAX);
        let counters = Arc::new(Counters::default());
        counters.log_bytes.store(log.payload_bytes() as u64, Ordering::Relaxed);
        let batches = last_batch(&backend)?;
        let committed = Committed::default();
        let (unwritten, counted) = (committed.clone(), counters.clone());
        let writer = Writer { backend, log, queue, committed: unwritten, high_water_mark, batches, counters: counted };
        let thread = match process::simulated() {
            Some(_) => StoreThread::simulate(writer.simulate()),
            None => StoreThread::start(move || writer.run())?,
        };
        Ok((Self { operations, committed, counters }, thread, opened))
    }

    /// Queues records for appending, and calls `done` once they are durable.
    ///
    /// # Errors
    /// Returns [`Error::TooLarge`] without queuing anything if a record is too large, or
    /// [`Error::Closed`] if the storage thread has stopped.
    pub async fn append(&self, records: Vec<Record>, done: Done) -> Result<(), Error> {
        let limit = super::record::PAYLOAD_BYTES_MAX;
        if let Some(record) = records.iter().find(|record| record.payload.len() > limit) {
            return Err(Error::TooLarge { what: "a log record", bytes: record.payload.len(), limit });
        }
        self.send(Operation::Append(records, self.committed.take(), done)).await
    }

    /// Saves the vote and waits until it is durable.
    ///
    /// # Errors
    /// Returns [`Error::Closed`] if the storage thread has stopped.
    pub async fn save_vote(&self, vote: Vec<u8>) -> Result<(), Error> {
        self.durably(|done| Operation::SaveVote(vote, done)).await
    }

    /// Records the Raft commit position in memory. It is written with the next append or when the
    /// store is closed, because Raft tolerates a stale value on disk.
    pub fn note_committed(&self, position: Vec<u8>) {
        self.committed.note(position);
    }

    /// Durably removes all records from index `from` onwards.
    ///
    /// # Errors
    /// Returns [`Error::Closed`] if the storage thread has stopped.
    pub async fn truncate(&self, from: u64) -> Result<(), Error> {
        self.durably(|done| Operation::Truncate(from, done)).await
    }

    /// Durably removes all records up to and including `point`.
    ///
    /// # Errors
    /// Returns [`Error::Closed`] if the storage thread has stopped.
    pub async fn purge(&self, point: PurgePoint) -> Result<(), Error> {
        self.durably(|done| Operation::Purge(point, done)).await
    }

    /// Reads the existing log records in `range`. Stops at `bytes_max` payload bytes, but returns
    /// at least one record. The read observes all previously queued operations.
    ///
    /// # Errors
    /// Returns [`Error::Closed`] if the storage thread has stopped.
    pub async fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Records, Error> {
        let (reply, records) = oneshot::channel();
        self.send(Operation::Read(range, bytes_max, reply)).await?;
        records.await.map_err(|_| Error::Closed)
    }

    /// Returns the storage thread's counters.
    #[must_use]
    pub fn counters(&self) -> Arc<Counters> {
        self.counters.clone()
    }

    async fn durably(&self, operation: impl FnOnce(Done) -> Operation) -> Result<(), Error> {
        let (sender, done) = oneshot::channel();
        let acknowledge = Box::new(move || {
            // The caller may have stopped waiting, which does not affect the write.
            let _ = sender.send(());
        });
        self.send(operation(acknowledge)).await?;
        done.await.map_err(|_| Error::Closed)
    }

    async fn send(&self, operation: Operation) -> Result<(), Error> {
        self.operations.send(operation).await.map_err(|_| Error::Closed)
    }
}

fn create_log(path: &Path, id: u64) -> Result<(), Error> {
    let mut backend = Segments::open(path)?;
    prepare(&mut backend, id)?;
    backend.close()
}

/// Initialises an empty backend with the server's ID.
///
/// # Errors
/// Returns any error from the backend.
pub fn prepare(backend: &mut impl Backend, id: u64) -> Result<(), Error> {
    let mut batch = Batch::default();
    batch.put(Kind::Identity.key(), encode_value(Kind::Identity, &id.to_be_bytes())?);
    backend.write(&batch)?;
    backend.sync()
}

fn verify_identity(backend: &impl Backend, id: u64) -> Result<(), Error> {
    let found = read_value(backend, Kind::Identity)?;
    match found.as_deref().map(<[u8; 8]>::try_from) {
        Some(Ok(bytes)) if u64::from_be_bytes(bytes) == id => Ok(()),
        Some(Ok(bytes)) => Err(Error::OtherServer { expected: id, found: u64::from_be_bytes(bytes) }),
        _ => Err(Error::damaged("the log's identity", "it is missing")),
    }
}

/// Returns the sequence number of the last write batch in the backend, or 0 if there is none.
pub(super) fn last_batch(backend: &impl Backend) -> Result<u64, Error> {
    let found = read_value(backend, Kind::Batch)?;
    match found.as_deref().map(<[u8; 8]>::try_from) {
        None => Ok(0),
        Some(Ok(bytes)) => Ok(u64::from_be_bytes(bytes)),
        Some(Err(_)) => Err(Error::damaged("the number of the last batch", "it is not a number")),
    }
}

#[cfg(test)]
mod tests;
