//! openraft's log storage on top of [`muster_storage`]. Reports when entries are durable, and
//! caches the newest ones.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use muster_state::planted::{Bug, is_planted};
use muster_storage::{Opened, PurgePoint, Record, Store};
use openraft::RaftLogReader;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use tokio::sync::watch;

use super::codec;
use super::log_cache::LogCache;
use super::log_progress::LogProgress;
use super::machine::ReplicatedState;
use super::types::{Entry, LogId, TypeConfig, Vote};

/// Maximum bytes of entries in one message to a peer. openraft limits messages by entry count only,
/// and a peer rejects large ones.
pub const MESSAGE_BYTES_MAX: usize = 1024 * 1024;

/// The implementation of openraft's log storage. All calls come from one task, in order.
pub struct LogStore<M: ReplicatedState> {
    reader: LogReader<M>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    last: Option<LogId>,
    log_progress: LogProgress,
    /// The last index covered by a durable Raft snapshot.
    saved: watch::Receiver<Option<u64>>,
}

/// A reader of log entries, used to replicate and apply them.
#[derive(Clone)]
pub struct LogReader<M: ReplicatedState> {
    store: Store,
    /// The last saved vote.
    vote: watch::Sender<Option<Vote>>,
    cache: Arc<Mutex<LogCache<M>>>,
}

impl<M: ReplicatedState> LogStore<M> {
    /// Wraps the opened store. `saved` reports the last index covered by a durable
    /// snapshot; no entry beyond it is purged.
    ///
    /// # Errors
    /// Returns [`storage::Error::Damaged`] if the vote and the log contradict each other, for
    /// instance because the vote was lost. A server that has lost its vote could vote twice.
    pub async fn open(
        store: Store,
        opened: &Opened,
        saved: watch::Receiver<Option<u64>>,
    ) -> Result<Self, muster_storage::Error> {
        let vote = opened.vote.as_deref().map(codec::parse_vote).transpose().map_err(unreadable)?;
        let committed = opened.committed.as_deref().map(codec::parse_log_id).transpose().map_err(unreadable)?;
        let purged = opened.purged.as_ref().map(|point| codec::parse_log_id(&point.detail));
        let purged = purged.transpose().map_err(unreadable)?;
        let reader = LogReader { store, vote: watch::Sender::new(vote), cache: Arc::default() };
        let mut log = Self { reader, committed, purged, last: purged, log_progress: LogProgress::new(None), saved };
        if !opened.present.is_empty() {
            log.last = log.log_id_before(opened.present.end).await?;
        }
        log.verify()?;
        log.log_progress = LogProgress::new(log.last.map(|last| last.index));
        Ok(log)
    }

    /// Returns the id of the last purged entry.
    #[must_use]
    pub fn purged(&self) -> Option<LogId> {
        self.purged
    }

    /// Returns the id of the last entry, even if it has been purged.
    #[must_use]
    pub fn last(&self) -> Option<LogId> {
        self.last
    }

    /// Returns the tracker of the last durable log index.
    pub(super) fn progress(&self) -> LogProgress {
        self.log_progress.clone()
    }

    /// Checks that vote and log are consistent. A Raft server saves a vote before it appends any
    /// entry other than the group's first.
    fn verify(&self) -> Result<(), muster_storage::Error> {
        let Some(last) = self.last else { return Ok(()) };
        let vote = *self.reader.vote.borrow();
        let voted = vote.map_or(0, |vote| vote.leader_id.term);
        if last.leader_id.term > voted || (last.index > 0 && vote.is_none()) {
            let detail = format!("the Raft log ends with entry {last}, but the saved vote is only from term {voted}");
            return Err(muster_storage::Error::damaged("the vote", detail));
        }
        if self.committed > self.last {
            return Err(muster_storage::Error::damaged(
                "the log",
                format!("its last entry is {last}, but later entries were committed"),
            ));
        }
        Ok(())
    }

    /// Returns the id of the log entry before `index`. If that entry has been purged, returns the
    /// id of the last purged entry.
    async fn log_id_before(&self, index: u64) -> Result<Option<LogId>, muster_storage::Error> {
        let Some(before) = index.checked_sub(1) else { return Ok(None) };
        if self.purged.is_some_and(|purged| purged.index >= before) {
            return Ok(self.purged);
        }
        let entries = self.reader.read(before, index, usize::MAX).await?;
        Ok(entries.last().map(|entry| entry.log_id))
    }
}

impl<M: ReplicatedState> LogReader<M> {
    fn cache(&self) -> MutexGuard<'_, LogCache<M>> {
        // Nothing is awaited and nothing can panic while the lock is held.
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the entries in `from..to`, from the cache if it has them and otherwise from disk.
    async fn read(&self, from: u64, to: u64, bytes_max: usize) -> Result<Vec<Entry<M>>, muster_storage::Error> {
        if let Some(cached) = self.cache().range(from, to) {
            return Ok(cached);
        }
        let records = self.store.read(from..to, bytes_max).await?;
        let parsed = records.iter().map(|(index, payload)| codec::parse_entry(*index, payload));
        parsed.collect::<Result<_, _>>().map_err(unreadable)
    }
}

impl<M: ReplicatedState> RaftLogReader<TypeConfig<M>> for LogReader<M> {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry<M>>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        self.read(from, to, usize::MAX).await.map_err(io::Error::other)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(*self.vote.borrow())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry<M>>, io::Error> {
        let mut entries = self.read(start, end, MESSAGE_BYTES_MAX).await.map_err(io::Error::other)?;
        let mut bytes = 0;
        let fitting = entries.iter().take_while(|entry| {
            bytes += codec::entry_bytes(entry);
            bytes <= MESSAGE_BYTES_MAX
        });
        let count = fitting.count().max(1);
        entries.truncate(count);
        Ok(entries)
    }
}

impl<M: ReplicatedState> RaftLogStorage<TypeConfig<M>> for LogStore<M> {
    type LogReader = LogReader<M>;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig<M>>, io::Error> {
        Ok(LogState { last_purged_log_id: self.purged, last_log_id: self.last })
    }

    async fn get_log_reader(&mut self) -> LogReader<M> {
        self.reader.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.reader.store.save_vote(codec::render_vote(vote)).await.map_err(io::Error::other)?;
        self.reader.vote.send_replace(Some(*vote));
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        if let Some(id) = committed {
            self.reader.store.note_committed(codec::render_log_id(&id));
        }
        // openraft reads the newly committed entries only after this call, so keep those.
        if let Some(applied) = std::mem::replace(&mut self.committed, committed) {
            self.reader.cache().shrink(applied.index);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(if is_planted(Bug::CommittedTooFar) { self.last } else { self.committed })
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig<M>>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry<M>> + Send,
        I::IntoIter: Send,
    {
        let mut records = Vec::new();
        let mut appended = Vec::new();
        // Skip entries at or below the purge point: the state already contains them, and the log
        // must stay contiguous.
        let begin = self.purged.map_or(0, |purged| purged.index + 1);
        for entry in entries.into_iter().filter(|entry| entry.log_id.index >= begin) {
            let payload = codec::render_entry(&entry);
            appended.push((entry.clone(), payload.len()));
            records.push(Record { index: entry.log_id.index, payload });
        }
        let Some((newest, _)) = appended.last() else {
            callback.io_completed(Ok(()));
            return Ok(());
        };
        let newest = newest.log_id;
        let log_progress = self.log_progress.clone();
        log_progress.set_queued(newest.index);
        // On failure the process ends before this could be called.
        let done = move || {
            log_progress.set_durable(newest.index);
            callback.io_completed(Ok(()));
        };
        self.reader.store.append(records, Box::new(done)).await.map_err(io::Error::other)?;
        let mut cache = self.reader.cache();
        for (entry, bytes) in appended {
            cache.push(entry, bytes);
        }
        drop(cache);
        self.last = Some(newest);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let from = last.map_or(0, |last| last.index + 1);
        if !is_planted(Bug::StaleCache) {
            self.reader.cache().truncate(from);
        }
        self.reader.store.truncate(from).await.map_err(io::Error::other)?;
        self.last = self.last.min(last).max(self.purged);
        self.log_progress.set_truncated(self.last.map(|last| last.index));
        Ok(())
    }

    /// Waits until a durable snapshot covers `log_id`, then deletes the log entries up to it.
    /// Without the wait, a power loss could leave the server unable to start.
    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        if self.purged >= Some(log_id) {
            return Ok(());
        }
        if !is_planted(Bug::PurgeBeforeSnapshot) {
            let saved = self.saved.wait_for(|saved| *saved >= Some(log_id.index)).await;
            // The state machine, which saves snapshots, has been dropped: this server is stopping.
            saved.map_err(io::Error::other)?;
        }
        let point = PurgePoint { index: log_id.index, detail: codec::render_log_id(&log_id) };
        self.reader.cache().purge(log_id.index);
        let purged = self.reader.store.purge(point).await;
        purged.map_err(io::Error::other)?;
        self.purged = Some(log_id);
        self.last = self.last.max(self.purged);
        Ok(())
    }
}

/// Returns the error for a log entry that cannot be decoded.
pub(crate) fn unreadable(error: impl std::fmt::Display) -> muster_storage::Error {
    muster_storage::Error::damaged(
        "the log",
        format!("{error} (if another revision of Muster wrote it, the log is intact: run that revision)"),
    )
}

#[cfg(test)]
mod tests;
