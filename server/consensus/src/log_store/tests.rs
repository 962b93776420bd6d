use std::time::Duration;

use muster_storage::directory::DataDirectory;
use muster_storage::durable::StoreThread;
use muster_storage::snapshots::Snapshots;
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, StorageError, storage::RaftLogStorageExt as _};
use tempfile::TempDir;

use super::*;
use crate::machine::test_machine::{TestMachine, mk_batch};
use crate::state_machine::StateMachine;

/// Returns a snapshot index that allows every entry to be purged.
fn all_saved() -> watch::Receiver<Option<u64>> {
    watch::channel(Some(u64::MAX)).1
}

struct Builder;

/// Keeps the data directory and the storage thread alive as long as the store.
struct Guard(Option<(DataDirectory, TempDir, StoreThread)>);

/// Removes the directory only after the storage thread has exited, because openraft's test suite
/// drops the guard while the store is still writing.
impl Drop for Guard {
    fn drop(&mut self) {
        if let Some((directory, home, thread)) = self.0.take() {
            std::thread::spawn(move || {
                thread.join();
                drop((directory, home));
            });
        }
    }
}

type Config = TypeConfig<TestMachine>;

impl StoreBuilder<Config, LogStore<TestMachine>, StateMachine<TestMachine>, Guard> for Builder {
    async fn build(&self) -> Result<(Guard, LogStore<TestMachine>, StateMachine<TestMachine>), StorageError<Config>> {
        let home = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(home.path()).unwrap();
        let (store, thread, opened) = Store::open(&directory, 0).unwrap();
        let log = LogStore::open(store, &opened, all_saved()).await.unwrap();
        let snapshots = directory.snapshots().and_then(Snapshots::open).unwrap();
        let machine =
            StateMachine::open(snapshots, log.purged(), watch::Sender::default(), LogProgress::new(Some(u64::MAX)))
                .unwrap();
        Ok((Guard(Some((directory, home, thread))), log, machine))
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn store_passes_openraft_conformance_suite() {
    Suite::test_all(Builder).await.unwrap();
}

fn mk_id(term: u64, index: u64) -> LogId {
    LogId::new_term_index(term, index)
}

fn mk_entry(term: u64, index: u64) -> Entry<TestMachine> {
    let batch = mk_batch(index, &[&index.to_string()]);
    Entry::<TestMachine> { log_id: mk_id(term, index), payload: EntryPayload::Normal(batch) }
}

/// Opens the log in `home`, runs `work` on it, and closes it.
async fn with_log<T>(home: &TempDir, work: impl AsyncFnOnce(&mut LogStore<TestMachine>) -> T) -> T {
    with_log_after(home, all_saved(), work).await
}

/// Like `with_log`, with `saved` as the last index covered by a durable snapshot.
async fn with_log_after<T>(
    home: &TempDir,
    saved: watch::Receiver<Option<u64>>,
    work: impl AsyncFnOnce(&mut LogStore<TestMachine>) -> T,
) -> T {
    let directory = DataDirectory::open(home.path()).unwrap();
    let (store, thread, opened) = Store::open(&directory, 1).unwrap();
    let mut log = LogStore::open(store, &opened, saved).await.unwrap();
    let result = work(&mut log).await;
    drop(log);
    tokio::task::spawn_blocking(move || thread.join()).await.unwrap();
    result
}

fn mk_vote(term: u64) -> Vote {
    Vote::new_committed(term, 2)
}

async fn indices(log: &mut LogStore<TestMachine>) -> Vec<u64> {
    let entries = log.reader.try_get_log_entries(..).await.unwrap();
    entries.iter().map(|entry| entry.log_id.index).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn log_entries_and_raft_metadata_survive_a_restart() {
    let home = tempfile::tempdir().unwrap();
    with_log(&home, async |log| {
        log.save_vote(&mk_vote(3)).await.unwrap();
        log.blocking_append((0..50).map(|index| mk_entry(2, index))).await.unwrap();
        log.truncate_after(Some(mk_id(2, 39))).await.unwrap();
        log.blocking_append([mk_entry(3, 40)]).await.unwrap();
        log.purge(mk_id(2, 9)).await.unwrap();
        log.save_committed(Some(mk_id(2, 30))).await.unwrap();
    })
    .await;
    with_log(&home, async |log| {
        assert_eq!(log.reader.read_vote().await.unwrap(), Some(mk_vote(3)));
        assert_eq!(log.read_committed().await.unwrap(), Some(mk_id(2, 30)));
        let state = log.get_log_state().await.unwrap();
        assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(mk_id(2, 9)), Some(mk_id(3, 40))));
        assert_eq!(indices(log).await, (10..41).collect::<Vec<_>>());
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_entries_are_not_purged_until_a_snapshot_that_covers_them_is_on_disk() {
    let home = tempfile::tempdir().unwrap();
    let entries = async |log: &mut LogStore<TestMachine>| {
        log.save_vote(&mk_vote(1)).await.unwrap();
        log.blocking_append((0..20).map(|index| mk_entry(1, index))).await.unwrap();
    };
    // Simulate a power failure while the leader's snapshot up to index 15 is being saved.
    let (saved, reach) = watch::channel(Some(9));
    with_log_after(&home, reach.clone(), async |log| {
        entries(log).await;
        let mut purging = std::pin::pin!(log.purge(mk_id(1, 15)));
        assert!(tokio::time::timeout(Duration::from_millis(50), &mut purging).await.is_err(), "it waits");
    })
    .await;
    with_log_after(&home, reach, async |log| {
        assert_eq!(indices(log).await, (0..20).collect::<Vec<_>>());
        let (purged, ()) = tokio::join!(log.purge(mk_id(1, 15)), async { saved.send(Some(15)).unwrap() });
        purged.unwrap();
        assert_eq!(indices(log).await, (16..20).collect::<Vec<_>>());
        drop(saved);
        assert!(log.purge(mk_id(1, 18)).await.is_err(), "the state machine that saves snapshots was dropped");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_that_are_not_cached_are_read_from_disk() {
    let home = tempfile::tempdir().unwrap();
    with_log(&home, async |log| {
        log.save_vote(&mk_vote(2)).await.unwrap();
        log.blocking_append((0..20).map(|index| mk_entry(2, index))).await.unwrap();
    })
    .await;
    with_log(&home, async |log| {
        log.blocking_append((20..30).map(|index| mk_entry(2, index))).await.unwrap();
        assert_eq!(log.reader.cache().first(), Some(20));
        assert_eq!(indices(log).await, (0..30).collect::<Vec<_>>());
        assert_eq!(log.reader.try_get_log_entries(25..28).await.unwrap().len(), 3);
        assert_eq!(log.reader.try_get_log_entries(5..8).await.unwrap().len(), 3);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replication_message_does_not_exceed_the_byte_limit() {
    let home = tempfile::tempdir().unwrap();
    let large = |index| {
        let batch = mk_batch(0, &[&"x".repeat(MESSAGE_BYTES_MAX / 3)]);
        Entry::<TestMachine> { log_id: mk_id(1, index), payload: EntryPayload::Normal(batch) }
    };
    with_log(&home, async |log| {
        log.save_vote(&mk_vote(1)).await.unwrap();
        log.blocking_append((0..9).map(large)).await.unwrap();
        assert_eq!(log.reader.limited_get_log_entries(1, 9).await.unwrap().len(), 2, "from memory");
    })
    .await;
    with_log(&home, async |log| {
        assert_eq!(log.reader.limited_get_log_entries(1, 9).await.unwrap().len(), 2, "from disk");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_with_a_later_term_than_the_stored_vote_is_rejected() {
    let home = tempfile::tempdir().unwrap();
    with_log(&home, async |log| {
        log.save_vote(&mk_vote(1)).await.unwrap();
        log.blocking_append((0..3).map(|index| mk_entry(2, index))).await.unwrap();
    })
    .await;
    let directory = DataDirectory::open(home.path()).unwrap();
    let (store, thread, opened) = Store::open(&directory, 1).unwrap();
    let refused = LogStore::<TestMachine>::open(store, &opened, all_saved()).await.map(|_| ()).unwrap_err();
    assert!(matches!(refused, muster_storage::Error::Damaged { .. }), "{refused}");
    // Closing the store writes to the directory, so wait for it before the directory is removed.
    tokio::task::spawn_blocking(move || thread.join()).await.unwrap();
}

#[tokio::test]
async fn committed_entries_can_still_be_read_after_they_are_evicted_from_the_cache() {
    with_log(&tempfile::tempdir().unwrap(), async |log| {
        let payload = |index| EntryPayload::Normal(mk_batch(index, &[&"x".repeat(20_000)]));
        let entries: Vec<_> =
            (0..50).map(|index| Entry::<TestMachine> { log_id: mk_id(1, index), payload: payload(index) }).collect();
        log.save_vote(&mk_vote(1)).await.unwrap();
        log.blocking_append(entries).await.unwrap();
        log.save_committed(Some(mk_id(1, 40))).await.unwrap();
        assert_eq!(log.reader.cache().first(), Some(0), "they are about to be applied");
        log.save_committed(Some(mk_id(1, 41))).await.unwrap();
        assert_eq!(log.reader.cache().first(), Some(25));
        let read = log.reader.try_get_log_entries(20..30).await.unwrap();
        assert!(read.iter().map(|entry| entry.log_id.index).eq(20..30));
    })
    .await;
}
