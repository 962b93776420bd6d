//! An in-memory cache of the newest log entries, so that applying a new entry does not read it back
//! from disk.

use std::collections::VecDeque;

use super::machine::ReplicatedState;
use super::types::Entry;

/// Maximum total encoded size of the cached log entries, in bytes. Their parsed form uses about
/// twice as much memory on top of that. Evicted entries are read from disk.
pub(super) const CACHE_BYTES_MAX: usize = 2 * 1024 * 1024;
/// The size in bytes to which the log cache shrinks as entries are applied. The remaining entries
/// serve followers that lag slightly.
const APPLIED_BYTES_MAX: usize = 128 * 1024;
/// The number of applied entries that stay cached when the cache shrinks, whatever their size.
const APPLIED_ENTRIES_MIN: u64 = 16;

/// A contiguous range of entries that ends with the last entry of the log.
#[derive(Default)]
pub(super) struct LogCache<M: ReplicatedState> {
    entries: VecDeque<(Entry<M>, usize)>,
    bytes: usize,
}

impl<M: ReplicatedState> LogCache<M> {
    /// Returns the index of the oldest cached entry.
    pub(super) fn first(&self) -> Option<u64> {
        self.entries.front().map(|(entry, _)| entry.log_id.index)
    }

    /// Adds the newest entry of the log, and evicts the oldest entries while the cache is too
    /// large.
    pub(super) fn push(&mut self, entry: Entry<M>, bytes: usize) {
        self.entries.push_back((entry, bytes));
        self.bytes += bytes;
        while self.bytes > CACHE_BYTES_MAX && self.entries.len() > 1 {
            self.evict_oldest();
        }
    }

    /// Evicts applied entries (those up to index `applied`) except the last few, which are kept for
    /// replication to slightly lagging peers. Followers keep them too, because they may become the
    /// leader.
    pub(super) fn shrink(&mut self, applied: u64) {
        while self.bytes > APPLIED_BYTES_MAX && self.first().is_some_and(|first| first + APPLIED_ENTRIES_MIN <= applied)
        {
            self.evict_oldest();
        }
    }

    /// Removes the entries at index `from` and above.
    pub(super) fn truncate(&mut self, from: u64) {
        while self.entries.back().is_some_and(|(entry, _)| entry.log_id.index >= from) {
            self.bytes -= self.entries.pop_back().map_or(0, |(_, bytes)| bytes);
        }
    }

    /// Removes the entries up to and including index `upto`.
    pub(super) fn purge(&mut self, upto: u64) {
        while self.first().is_some_and(|first| first <= upto) {
            self.evict_oldest();
        }
    }

    /// Returns the log's entries in `from..to`, or `None` if the cache begins after `from`.
    pub(super) fn range(&self, from: u64, to: u64) -> Option<Vec<Entry<M>>> {
        let first = self.first().filter(|first| *first <= from)?;
        // The entries are contiguous, so the offset follows from the index.
        let place =
            |index: u64| usize::try_from(index.saturating_sub(first)).unwrap_or(usize::MAX).min(self.entries.len());
        let (from, to) = (place(from), place(to));
        Some(self.entries.range(from..to.max(from)).map(|(entry, _)| entry.clone()).collect())
    }

    fn evict_oldest(&mut self) {
        self.bytes -= self.entries.pop_front().map_or(0, |(_, bytes)| bytes);
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::machine::test_machine::TestMachine;
    use crate::types::LogId;

    fn mk_entry(index: u64) -> Entry<TestMachine> {
        Entry::<TestMachine> { log_id: LogId::new_term_index(1, index), payload: EntryPayload::Blank }
    }

    fn indices(cache: &LogCache<TestMachine>) -> Vec<u64> {
        cache.range(cache.first().unwrap(), u64::MAX).unwrap().iter().map(|entry| entry.log_id.index).collect()
    }

    #[test]
    fn oldest_applied_entries_are_evicted_when_the_cache_is_too_large() {
        let first_kept = |bytes, applied| {
            let mut cache = LogCache::default();
            (1..=100).for_each(|index| cache.push(mk_entry(index), bytes));
            cache.shrink(applied);
            let first = indices(&cache)[0];
            assert!(cache.range(first - 1, u64::MAX).is_none(), "a range must not lack its start");
            first
        };
        assert_eq!([first_kept(20_000, 0), first_kept(20_000, 50), first_kept(20_000, 100)], [1, 35, 85]);
        assert_eq!([first_kept(1024, 100), first_kept(2048, 100)], [1, 37]);
    }

    #[test]
    fn cache_keeps_newest_entries_that_fit() {
        let mut cache = LogCache::default();
        for index in 0..5 {
            cache.push(mk_entry(index), CACHE_BYTES_MAX / 3);
        }
        assert_eq!(indices(&cache), [2, 3, 4]);
        cache.push(mk_entry(5), 2 * CACHE_BYTES_MAX);
        assert_eq!(indices(&cache), [5]);
    }

    #[test]
    fn entries_that_are_truncated_or_purged_from_the_log_are_removed_from_the_cache() {
        let mut cache = LogCache::default();
        for index in 0..10 {
            cache.push(mk_entry(index), 10);
        }
        cache.truncate(8);
        cache.purge(2);
        assert_eq!(indices(&cache), [3, 4, 5, 6, 7]);
        assert_eq!(cache.bytes, 50);
        cache.purge(100);
        assert_eq!((cache.first(), cache.bytes), (None, 0));
    }
}
