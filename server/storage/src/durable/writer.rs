//! The storage thread's loop. Each iteration writes a batch, syncs it and then acknowledges it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use muster_planted_bugs::{Bug, is_planted};
use tokio::sync::{mpsc, oneshot};

use super::{Committed, Counters, Done, Operation, Records};
use crate::Error;
use crate::backend::{Backend, Batch};
use crate::high_water_mark::HighWaterMark;
use crate::log::Log;
use crate::process;
use crate::record::{Kind, encode_value};
use crate::thread::end;

/// The maximum number of operations per batch, which bounds the data covered by one fsync. Raft
/// waits for its appends, so batches are usually small.
const BATCH_OPERATIONS_MAX: usize = 256;

/// The operations in the storage thread's current batch that are still waiting for a sync or a
/// reply.
#[derive(Default)]
struct PendingBatch {
    waiting: Vec<Done>,
    read: Option<(Range<u64>, usize, oneshot::Sender<Records>)>,
}

/// The state owned by the storage thread.
pub(super) struct Writer<B> {
    pub(super) backend: B,
    pub(super) log: Log,
    pub(super) queue: mpsc::Receiver<Operation>,
    pub(super) committed: Committed,
    pub(super) high_water_mark: Option<HighWaterMark>,
    /// The sequence number of the last write batch.
    pub(super) batches: u64,
    pub(super) counters: Arc<Counters>,
}

impl<B: Backend> Writer<B> {
    /// Processes operations until all handles are dropped.
    pub(super) fn run(mut self) {
        while let Some(first) = self.queue.blocking_recv() {
            let mut pending = PendingBatch::default();
            if let Err(error) = self.begin(first, &mut pending).and_then(|()| self.finish(&mut pending)) {
                // Abort before the waiting callers are dropped, or their errors would hide the real
                // cause.
                end("the log", &error);
            }
        }
        self.close().unwrap_or_else(|error| end("the log", &error));
    }

    /// Runs the loop in a simulation, where virtual time passes between the write and the sync.
    pub(super) async fn simulate(mut self) {
        while let Some(first) = self.queue.recv().await {
            let mut pending = PendingBatch::default();
            self.begin(first, &mut pending).unwrap_or_else(|error| end("the log", &error));
            if let Some(process) = process::simulated().filter(|_| !pending.waiting.is_empty()) {
                tokio::time::sleep(process.disk_pause()).await;
            }
            self.finish(&mut pending).unwrap_or_else(|error| end("the log", &error));
        }
        self.close().unwrap_or_else(|error| end("the log", &error));
    }

    /// Writes the last committed position, and closes the backend.
    fn close(&mut self) -> Result<(), Error> {
        let mut batch = Batch::default();
        self.put_committed(&mut batch, self.committed.take())?;
        self.write(batch)?;
        self.backend.close()
    }

    /// Writes `first` and further queued operations as one batch. The batch ends before the first
    /// queued read, because a read must see all earlier writes.
    fn begin(&mut self, first: Operation, pending: &mut PendingBatch) -> Result<(), Error> {
        let mut batch = Batch::default();
        let mut next = Some(first);
        let mut taken = 0;
        while let Some(operation) = next {
            if let Operation::Read(range, bytes_max, reply) = operation {
                pending.read = Some((range, bytes_max, reply));
                break;
            }
            pending.waiting.push(self.plan(&mut batch, operation)?);
            taken += 1;
            next = if taken < BATCH_OPERATIONS_MAX { self.queue.try_recv().ok() } else { None };
        }
        self.write(batch)?;
        if is_planted(Bug::EarlyAck) {
            std::mem::replace(&mut pending.waiting, vec![Box::new(|| ())]).into_iter().for_each(|done| done());
        }
        Ok(())
    }

    /// Writes `batch` to the backend under the next sequence number. Does nothing if `batch` is
    /// empty.
    fn write(&mut self, mut batch: Batch) -> Result<(), Error> {
        if batch.is_empty() {
            return Ok(());
        }
        self.batches += 1;
        batch.put(Kind::Batch.key(), encode_value(Kind::Batch, &self.batches.to_be_bytes())?);
        self.backend.write(&batch)
    }

    fn put_committed(&self, batch: &mut Batch, position: Option<Vec<u8>>) -> Result<(), Error> {
        let Some(position) = position else { return Ok(()) };
        batch.put(Kind::Committed.key(), encode_value(Kind::Committed, &position)?);
        Ok(())
    }

    /// Adds the writes of `operation` to `batch`. Returns a callback to run once they are durable.
    fn plan(&mut self, batch: &mut Batch, operation: Operation) -> Result<Done, Error> {
        match operation {
            Operation::Append(records, committed, done) => {
                self.put_committed(batch, committed)?;
                for record in records {
                    let bytes = record.payload.len() as u64;
                    self.counters.appended_bytes.fetch_add(bytes, Ordering::Relaxed);
                    self.log.append(batch, record.index, &record.payload)?;
                }
                Ok(done)
            }
            Operation::SaveVote(vote, done) => {
                batch.put(Kind::Vote.key(), encode_value(Kind::Vote, &vote)?);
                Ok(done)
            }
            Operation::Truncate(from, done) => {
                self.log.truncate(batch, from)?;
                Ok(done)
            }
            Operation::Purge(point, done) => {
                self.log.purge(batch, point)?;
                Ok(done)
            }
            Operation::Read(..) => Err(Error::Rule("a read cannot be part of a write batch".to_owned())),
        }
    }

    /// Syncs and acknowledges the writes in `pending`, and then answers its read request, if any.
    fn finish(&mut self, pending: &mut PendingBatch) -> Result<(), Error> {
        self.acknowledge(&mut pending.waiting)?;
        if let Some((range, bytes_max, reply)) = pending.read.take() {
            let records = self.log.read(&self.backend, range, bytes_max)?;
            // The caller may have stopped waiting.
            let _ = reply.send(records);
        }
        Ok(())
    }

    fn acknowledge(&mut self, waiting: &mut Vec<Done>) -> Result<(), Error> {
        // An iteration with only a read has nothing to sync.
        if waiting.is_empty() {
            return Ok(());
        }
        let started = Instant::now();
        self.backend.sync().or_else(|error| self.sync_again(error))?;
        if let Some(high_water_mark) = self.high_water_mark.as_ref().filter(|_| !is_planted(Bug::NoWitness)) {
            high_water_mark.note(self.batches)?;
        }
        metrics::histogram!("muster_storage_flush_duration_seconds").record(started.elapsed());
        self.counters.syncs.fetch_add(1, Ordering::Relaxed);
        self.counters.operations.fetch_add(waiting.len() as u64, Ordering::Relaxed);
        self.counters.log_bytes.store(self.log.payload_bytes() as u64, Ordering::Relaxed);
        for done in waiting.drain(..) {
            done();
        }
        Ok(())
    }

    /// Returns `error` instead of retrying a failed fsync, because a retry can succeed even though
    /// data was lost.
    fn sync_again(&mut self, error: Error) -> Result<(), Error> {
        if is_planted(Bug::FsyncRetried) { self.backend.sync() } else { Err(error) }
    }
}
