//! Stores events and audit records on this server's disk, in a sled database. The disk holds the
//! latest 1,000,000 events, whereas the replicated state holds only 10,000. The audit log is kept
//! in full (see `history/audit.rs`).
//!
//! Event storage is best-effort, because the events are used only for queries like `muster events
//! --since 90d`. A server that was down may miss some events, and unreadable files are moved aside.

mod audit;
mod sync;
mod value;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use muster_state::State;
use muster_state::record::Event;
use muster_storage::process::blocking;
use parking_lot::Mutex;
use rustix::io::Errno;
use serde::de::DeserializeOwned;
use tokio_util::sync::CancellationToken;

use crate::store::StateStore;

/// Maximum number of events kept on disk. At a few hundred bytes each, they use at most a few
/// hundred MiB.
const MAX_STORED_EVENTS: u64 = 1_000_000;
/// Interval between polls for new events to copy to disk. The replicated state keeps the latest
/// 10,000 events, so even at peak load none is dropped between polls.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Number of pending events that triggers a write to disk. Smaller batches are written after 1
/// minute.
const FLUSH_THRESHOLD: u64 = 2_048;
const POLLS_PER_FLUSH: u32 = 60;
/// Number of records per sled value. Batching amortises sled's high per-value overhead.
const BATCH_SIZE: usize = 64;
/// Size of sled's page cache, in bytes. It is small because old events are rarely read.
const CACHE_BYTES: u64 = 1024 * 1024;

/// The events and audit records on this server's disk. The default instance has no disk and stores
/// nothing. Cheap to clone.
///
/// Each sled value holds consecutive records and is keyed by the sequence number of the last one.
#[derive(Clone, Debug, Default)]
pub struct History(Option<Arc<HistoryStore>>);

#[derive(Debug)]
struct HistoryStore {
    directory: PathBuf,
    /// The open database, or `None` after a disk error until it is reopened.
    files: Mutex<Option<Files>>,
}

#[derive(Clone, Debug)]
struct Files {
    events: ::sled::Db,
    audit: ::sled::Tree,
    syncer: Arc<Mutex<sync::Syncer>>,
}

impl Files {
    fn open(directory: &Path) -> Result<Self, ::sled::Error> {
        let config = ::sled::Config::new().path(directory).cache_capacity(CACHE_BYTES).flush_every_ms(None);
        let events = config.open()?;
        let syncer = Arc::new(Mutex::new(sync::Syncer::open(directory)?));
        Ok(Self { audit: events.open_tree("audit")?, events, syncer })
    }

    /// Syncs the database to disk. Call this after every write, even of events alone, because any
    /// write can make sled relocate audit records.
    fn sync(&self) -> Result<(), ::sled::Error> {
        self.events.flush()?;
        Ok(self.syncer.lock().sync()?)
    }
}

/// Checks whether `error` was caused by a lack of resources, an unwritable disk or a held lock, rather than by
/// corrupt data.
fn is_transient(error: &::sled::Error) -> bool {
    use ErrorKind::{OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    let ::sled::Error::Io(error) = error else { return false };
    // sled 0.34.7 gives this error no kind of its own. Its threads can hold the lock after the database is dropped.
    let is_locked = error.to_string().starts_with("could not acquire lock");
    let lacks_descriptors = matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE));
    is_locked
        || lacks_descriptors
        || matches!(error.kind(), OutOfMemory | PermissionDenied | QuotaExceeded | ReadOnlyFilesystem | StorageFull)
}

/// Returns the directory that holds the history of `fleet` under `data_directory`.
#[must_use]
pub fn directory(data_directory: &Path, fleet: &str) -> PathBuf {
    data_directory.join("events").join(fleet)
}

impl History {
    /// Opens the history in `directory`. Corrupt data is moved aside and logged, so that it cannot
    /// prevent startup. After a disk error, each later access tries to reopen the files.
    #[must_use]
    pub fn open(directory: &Path) -> Self {
        let opened = match Files::open(directory) {
            Err(error) if !is_transient(&error) => {
                let aside = directory.with_extension("damaged");
                tracing::error!(%error, aside = %aside.display(), "event history is unreadable; moving it aside");
                let _ = std::fs::remove_dir_all(&aside);
                std::fs::rename(directory, &aside).map_err(::sled::Error::from).and_then(|()| Files::open(directory))
            }
            opened => opened,
        };
        if let Err(error) = &opened {
            tracing::error!(%error, "failed to open the history; events and audit records are temporarily not written to disk");
        }
        let (directory, files) = (directory.to_owned(), Mutex::new(opened.ok()));
        Self(Some(Arc::new(HistoryStore { directory, files })))
    }

    /// Runs `work` on the open database. After a disk error, the next call reopens the database,
    /// because sled 0.34.7 keeps failing even when the disk has recovered.
    fn with<T: Default>(&self, work: impl FnOnce(&Files) -> Result<T, ::sled::Error>) -> Result<T, ::sled::Error> {
        let Some(HistoryStore { directory, files, .. }) = self.0.as_deref() else { return Ok(T::default()) };
        let opened = {
            let mut files = files.lock();
            match &*files {
                Some(files) => files.clone(),
                None => files.insert(Files::open(directory)?).clone(),
            }
        };
        let done = work(&opened);
        if let Err(::sled::Error::Io(_)) = done {
            *files.lock() = None;
        }
        done
    }

    /// Returns the sequence number of the last stored event, or 0 if there is none.
    fn last(&self) -> u64 {
        let last = self.with(|files| files.events.last()).ok().flatten();
        last.and_then(|(key, _)| sequence(&key)).unwrap_or(0)
    }

    /// Returns up to `limit` events after `sequence`, oldest first.
    pub async fn after(&self, sequence: u64, limit: usize) -> Vec<Event> {
        let history = self.clone();
        blocking(move || history.read(sequence, limit)).await
    }

    fn read(&self, sequence: u64, limit: usize) -> Vec<Event> {
        let read = |files: &Files| records(&files.events, |event: &Event| event.sequence, sequence, limit);
        self.with(read).unwrap_or_default()
    }

    /// Stores `events` and deletes the oldest events beyond `MAX_STORED_EVENTS`. Returns the last sequence
    /// number written.
    pub(crate) fn append_events(&self, events: impl IntoIterator<Item = Event>) -> Result<Option<u64>, ::sled::Error> {
        let (mut events, mut batch, mut last) = (events.into_iter(), ::sled::Batch::default(), None);
        loop {
            let together: Vec<Event> = events.by_ref().take(BATCH_SIZE).collect();
            let Some(event) = together.last() else { break };
            batch.insert(&key(event.sequence), value::render(&together));
            last = Some(event.sequence);
        }
        let Some(last) = last else { return Ok(None) };
        self.with(|files @ Files { events, .. }| {
            for old in events.range(..key(last.saturating_sub(MAX_STORED_EVENTS))) {
                batch.remove(old?.0);
            }
            events.apply_batch(batch)?;
            files.sync().map(|()| Some(last))
        })
    }
}

/// Reads up to `limit` records after sequence number `after`, oldest first. Skips duplicate
/// records, which a retried write can leave behind.
fn records<T: DeserializeOwned>(
    tree: &::sled::Tree,
    sequence: fn(&T) -> u64,
    mut after: u64,
    limit: usize,
) -> Result<Vec<T>, ::sled::Error> {
    let mut found = Vec::new();
    for bytes in tree.range(key(after.saturating_add(1))..).values() {
        for record in value::parse(&bytes?) {
            if sequence(&record) > after && found.len() < limit {
                after = sequence(&record);
                found.push(record);
            }
        }
        if found.len() == limit {
            break;
        }
    }
    Ok(found)
}

fn key(sequence: u64) -> [u8; 8] {
    sequence.to_be_bytes()
}

fn sequence(key: &[u8]) -> Option<u64> {
    key.try_into().ok().map(u64::from_be_bytes)
}

/// Copies new events from the replicated state to disk until shutdown.
pub async fn run(store: StateStore, history: History, shutdown: CancellationToken) {
    let mut last_stored = history.last();
    let mut polls = 0;
    while !shutdown.is_cancelled() {
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => polls += 1,
            () = shutdown.cancelled() => polls = POLLS_PER_FLUSH,
        }
        let last = store.read(|state| state.last_event);
        if last == last_stored || (last.saturating_sub(last_stored) < FLUSH_THRESHOLD && polls < POLLS_PER_FLUSH) {
            continue;
        }
        polls = 0;
        let (writer, store) = (history.clone(), store.clone());
        match blocking(move || writer.append_events(new_events(&store, last_stored, last))).await {
            Ok(written) => last_stored = written.unwrap_or(last_stored),
            Err(error) => tracing::warn!(%error, "failed to write events to this server's history; retrying"),
        }
    }
}

/// Iterates over the events in the replicated state that follow sequence number `after`. Stops
/// after the page that contains sequence number `last`. Pages are small, because each read blocks
/// the Raft state machine.
fn new_events(store: &StateStore, mut after: u64, last: u64) -> impl Iterator<Item = Event> {
    let next_page = move || {
        let page = (after < last).then(|| store.read(|state| page(state, after)))?;
        after = page.last()?.sequence;
        Some(page)
    };
    std::iter::from_fn(next_page).flatten()
}

fn page(state: &State, after: u64) -> Vec<Event> {
    let first = state.events.partition_point(|event| event.sequence <= after);
    state.events.range(first..).take(BATCH_SIZE).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_event(sequence: u64) -> Event {
        Event {
            sequence,
            at_ms: 1000 * sequence,
            warning: false,
            reason: muster_state::Reason::PhaseChanged,
            message: format!("node {sequence} is Ready").into(),
            cluster: None,
            node: None,
            server: None,
        }
    }

    fn sequences(events: &[Event]) -> Vec<u64> {
        events.iter().map(|event| event.sequence).collect()
    }

    fn wait_until_unlocked(history: &History) {
        let started = std::time::Instant::now();
        while let Err(error) = history.audit_records(0, 1) {
            assert!(started.elapsed() < Duration::from_secs(30), "{error}");
        }
    }

    #[test]
    fn events_survive_restart_and_oldest_are_pruned() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("events");
        let events: Vec<_> = (1..=200).map(mk_event).collect();
        History::open(&path).append_events(events).unwrap();
        let history = History::open(&path);
        wait_until_unlocked(&history);
        assert_eq!((history.last(), sequences(&history.read(62, 4))), (200, vec![63, 64, 65, 66]));
        assert_eq!(history.read(199, 9), [mk_event(200)]);
        history.append_events([mk_event(MAX_STORED_EVENTS + 100)]).unwrap();
        assert_eq!(sequences(&history.read(0, 1)), [65], "earlier events are beyond the retention limit");
        assert_eq!(history.read(200, 9), [mk_event(MAX_STORED_EVENTS + 100)]);
    }

    #[test]
    fn events_that_are_appended_twice_are_read_back_only_once() {
        let temp_dir = tempfile::tempdir().unwrap();
        let history = History::open(&temp_dir.path().join("events"));
        let events: Vec<_> = (1..=150).map(mk_event).collect();
        history.append_events(events[..100].to_vec()).unwrap();
        history.append_events(events[30..].to_vec()).unwrap();
        assert_eq!(history.read(0, usize::MAX), events);
        assert_eq!(sequences(&history.read(98, 4)), [99, 100, 101, 102]);
    }

    #[test]
    fn reading_a_temporarily_locked_audit_log_returns_an_error_instead_of_no_records() {
        let temp_dir = tempfile::tempdir().unwrap();
        let history = History::open(&temp_dir.path().join("events"));
        // Simulate a reader that still holds the handle from before an error. sled's lock then
        // blocks reopening.
        let reading = history.0.as_ref().unwrap().files.lock().take();
        assert!(history.audit_records(0, 1).is_err());
        drop(reading);
        wait_until_unlocked(&history);
    }

    #[test]
    fn locked_history_is_not_mistaken_for_a_damaged_one() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("events");
        let holder = History::open(&path);
        holder.append_events([mk_event(1)]).unwrap();
        let history = History::open(&path);
        assert!(!temp_dir.path().join("events.damaged").exists());
        drop(holder);
        wait_until_unlocked(&history);
        assert_eq!(history.read(0, 9), [mk_event(1)]);
    }

    #[test]
    fn lack_of_descriptors_or_memory_is_not_mistaken_for_damage() {
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOMEM] {
            assert!(is_transient(&::sled::Error::Io(errno.into())), "{errno}");
        }
    }

    #[test]
    fn unreadable_files_are_moved_aside() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("events");
        std::fs::write(&path, b"no directory").unwrap();
        let history = History::open(&path);
        history.append_events([mk_event(1)]).unwrap();
        assert_eq!(history.last(), 1);
        assert!(temp_dir.path().join("events.damaged").exists());
    }

    /// Simulates a full disk by setting this process's file size limit to 0. SIGXFSZ must be
    /// ignored.
    fn fill_disk(is_full: bool) {
        let limit = rustix::process::getrlimit(rustix::process::Resource::Fsize);
        let current = if is_full { Some(0) } else { limit.maximum };
        rustix::process::setrlimit(rustix::process::Resource::Fsize, rustix::process::Rlimit { current, ..limit })
            .unwrap();
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test reads an environment variable that it sets itself")]
    fn writes_resume_after_full_disk_recovers() {
        const SUBPROCESS_VARIABLE: &str = "MUSTER_TEST_ALONE";
        if std::env::var_os(SUBPROCESS_VARIABLE).is_none() {
            // The limit is process-wide, so run this test in its own process.
            let name = "history::tests::writes_resume_after_full_disk_recovers";
            let mut subprocess = std::process::Command::new("sh");
            subprocess.args(["-c", "trap '' XFSZ; exec \"$@\"", "sh"]).arg(std::env::current_exe().unwrap());
            let child_output = subprocess.args(["--exact", name]).env(SUBPROCESS_VARIABLE, "yes").output().unwrap();
            assert!(
                child_output.status.success() && String::from_utf8_lossy(&child_output.stdout).contains("1 passed"),
                "{child_output:?}"
            );
            return;
        }
        let temp_dir = tempfile::tempdir().unwrap();
        let history = History::open(&temp_dir.path().join("events"));
        history.append_events([mk_event(1)]).unwrap();
        fill_disk(true);
        assert!(history.append_events([mk_event(2)]).is_err());
        assert!(history.append_events([mk_event(2)]).is_err());
        fill_disk(false);
        let started = std::time::Instant::now();
        while let Err(error) = history.append_events([mk_event(2)]) {
            assert!(started.elapsed() < Duration::from_secs(30), "{error}");
        }
        assert_eq!(history.read(0, 9), [mk_event(1), mk_event(2)]);
    }

    #[test]
    fn history_without_a_storage_path_discards_events() {
        let history = History::default();
        history.append_events([mk_event(1)]).unwrap();
        assert_eq!((history.last(), history.read(0, 9)), (0, Vec::new()));
    }
}
