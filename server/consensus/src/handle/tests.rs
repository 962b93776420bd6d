use std::sync::atomic::{AtomicU64, Ordering};

use tempfile::TempDir;

use super::*;
use crate::machine::test_machine::{LARGE, TestMachine, Write};
use crate::transport::NoPeers;
use crate::{Clock, ProposeError, Role, Update, batcher};

const LONG: Duration = Duration::from_secs(20);

/// A clock whose time is set by the test.
#[derive(Default)]
struct SetClock(AtomicU64);

impl Clock for SetClock {
    fn now_ms(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

async fn open(home: &TempDir) -> Consensus<TestMachine> {
    open_with(Options::new(home.path(), 1)).await
}

async fn open_with(options: Options) -> Consensus<TestMachine> {
    let consensus = Consensus::open(options, Arc::new(NoPeers)).await.unwrap();
    consensus.initialize(Peer { address: "127.0.0.1:9446".into() }).await.unwrap();
    consensus.wait_ready(LONG).await.unwrap();
    consensus
}

async fn write(consensus: &Consensus<TestMachine>, text: &str) -> Result<u64, ProposeError> {
    consensus.propose(Write::new(text), LONG).await
}

fn texts(consensus: &Consensus<TestMachine>) -> Vec<String> {
    consensus.read(|machine| machine.notes.iter().map(|note| note.text.clone()).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_writers_of_a_large_state_read_their_own_writes_and_no_earlier_time() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    write(&consensus, LARGE).await.unwrap();
    let mut writers = tokio::task::JoinSet::new();
    for writer in 0..16 {
        let consensus = consensus.clone();
        writers.spawn(async move {
            for text in (0..8).map(|turn| format!("{writer}.{turn}")) {
                let count = usize::try_from(write(&consensus, &text).await.unwrap()).unwrap();
                let (note, now_ms) = consensus.read(|machine| (machine.notes[count - 1].clone(), consensus.now_ms()));
                assert!(note.text == text && note.now_ms <= now_ms, "{note:?} at {now_ms}");
            }
        });
    }
    writers.join_all().await;
    assert_eq!(texts(&consensus).len(), 1 + 16 * 8);
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proposed_command_is_applied_and_readable() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    assert_eq!(write(&consensus, "a").await, Ok(1));
    assert_eq!(write(&consensus, "b").await, Ok(2));
    assert_eq!(texts(&consensus), ["a", "b"]);
    assert_eq!(consensus.linearizable_read(LONG, |machine| machine.notes.len()).await, Ok(2));
    let status = consensus.status();
    assert_eq!((status.role, status.leader, status.members.len()), (Role::Leader, Some(1), 1));
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn initializing_a_raft_group_a_second_time_has_no_effect() {
    let home = tempfile::tempdir().unwrap();
    let consensus = Consensus::<TestMachine>::open(Options::new(home.path(), 1), Arc::new(NoPeers)).await.unwrap();
    let peer = Peer { address: "a:1".into() };
    assert!(consensus.initialize(peer.clone()).await.unwrap());
    consensus.wait_ready(LONG).await.unwrap();
    assert!(!consensus.initialize(peer).await.unwrap());
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_keep_their_order_after_a_restart() {
    let home = tempfile::tempdir().unwrap();
    for round in 0..3_usize {
        let consensus = open(&home).await;
        assert_eq!(texts(&consensus), (0..round).map(|round| format!("round {round}")).collect::<Vec<_>>());
        write(&consensus, &format!("round {round}")).await.unwrap();
        consensus.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_saves_snapshot_and_unlocks_directory() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    write(&consensus, "a").await.unwrap();
    consensus.shutdown().await;
    let refused = write(&consensus, "b").await.unwrap_err();
    assert_eq!(refused, ProposeError::Unavailable);
    let snapshots = Snapshots::open(home.path().join("snapshots")).unwrap();
    assert!(snapshots.newest(None).unwrap().is_some());
    DataDirectory::open(home.path()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn second_server_on_same_directory_is_rejected() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let refused = Consensus::<TestMachine>::open(Options::new(home.path(), 1), Arc::new(NoPeers))
        .await
        .map(|_| ())
        .unwrap_err()
        .to_string();
    assert!(refused.contains(&std::process::id().to_string()), "{refused}");
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_commands_are_batched_into_shared_log_entries_and_fsyncs() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let before = consensus.status();
    let tasks: Vec<_> = (0..1000)
        .map(|number| {
            let consensus = consensus.clone();
            tokio::spawn(async move { write(&consensus, &number.to_string()).await.unwrap() })
        })
        .collect();
    let mut replies = Vec::new();
    for task in tasks {
        replies.push(task.await.unwrap());
    }
    replies.sort_unstable();
    assert_eq!(replies, (1..=1000).collect::<Vec<u64>>(), "each has its own reply");
    let after = consensus.status();
    let entries = after.last_log_index.unwrap() - before.last_log_index.unwrap();
    let syncs = after.log_syncs - before.log_syncs;
    assert!(entries <= 200 && syncs <= 200, "{entries} entries and {syncs} fsyncs for 1000 commands");
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn command_at_the_size_limit_is_accepted_and_a_larger_one_is_rejected() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let quotes = r#"{"text":""}"#.len() + 1;
    let largest = "x".repeat(batcher::COMMAND_BYTES_MAX - quotes);
    assert_eq!(write(&consensus, &largest).await, Ok(1));
    let refused = write(&consensus, &format!("{largest}x")).await;
    assert!(matches!(refused, Err(ProposeError::TooLarge { .. })), "{refused:?}");
    consensus.shutdown().await;
    let consensus = open(&home).await;
    assert_eq!(texts(&consensus), [largest]);
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_queue_rejects_commands_immediately() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let taken = consensus.inner.queue.room.clone().try_acquire_many_owned(4096).unwrap();
    assert_eq!(write(&consensus, "a").await, Err(ProposeError::Overloaded));
    drop(taken);
    assert_eq!(write(&consensus, "a").await, Ok(1));
    assert_eq!(consensus.inner.queue.room.available_permits(), 4096, "a completed command releases its queue capacity");
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn uninitialized_server_has_no_leader() {
    let home = tempfile::tempdir().unwrap();
    let consensus = Consensus::<TestMachine>::open(Options::new(home.path(), 1), Arc::new(NoPeers)).await.unwrap();
    let refused = consensus.propose(Write::new("a"), Duration::from_millis(50)).await;
    assert_eq!(refused, Err(ProposeError::NoLeader));
    assert_eq!(*consensus.leadership().borrow(), None);
    assert_eq!(consensus.wait_ready(Duration::from_millis(50)).await, Err(ReadError::NotLeader { leader: None }));
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timestamps_are_monotonic_across_restarts() {
    let home = tempfile::tempdir().unwrap();
    // Fleet time keeps running, so the written timestamp is slightly later than expected.
    for (clock_ms, expected_ms) in [(1_000_000, 1_000_000), (400_000, 1_000_000), (2_000_000, 2_000_000)] {
        let mut options = Options::new(home.path(), 1);
        options.clock = Arc::new(SetClock(AtomicU64::new(clock_ms)));
        let consensus = open_with(options).await;
        write(&consensus, "a").await.unwrap();
        let written_ms = consensus.read(|machine| machine.notes.last().map(|note| note.now_ms)).unwrap();
        assert!((expected_ms..expected_ms + 500_000).contains(&written_ms), "{written_ms}");
        consensus.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_delivers_changes_until_the_server_shuts_down() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let mut watch = consensus.watch(|_| true);
    write(&consensus, "a").await.unwrap();
    let Some(Update::Changed { changes, .. }) = watch.next().await else { panic!("no change") };
    assert_eq!(changes.as_ref(), ["a".to_owned()]);
    consensus.shutdown().await;
    drop(consensus);
    assert!(watch.next().await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn server_starts_from_an_older_snapshot_if_the_newest_one_is_corrupt() {
    let home = tempfile::tempdir().unwrap();
    let mut options = Options::new(home.path(), 1);
    options.snapshot_every = 10;
    let consensus = open_with(options).await;
    for number in 0..60 {
        write(&consensus, &number.to_string()).await.unwrap();
    }
    let purged = consensus.inner.raft.wait(Some(LONG)).metrics(|now| now.purged.is_some(), "a purge").await.unwrap();
    assert!(purged.purged < purged.snapshot);
    consensus.shutdown().await;
    let snapshots = home.path().join("snapshots");
    let mut files: Vec<_> = std::fs::read_dir(&snapshots).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert_eq!(files.len(), 2);
    let mut bytes = std::fs::read(&files[1]).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&files[1], bytes).unwrap();
    let consensus = open(&home).await;
    assert_eq!(texts(&consensus), (0..60).map(|number| number.to_string()).collect::<Vec<_>>());
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn server_start_counter_increases_with_every_start() {
    let home = tempfile::tempdir().unwrap();
    for start in 1..=3 {
        let consensus = open(&home).await;
        assert_eq!(consensus.generation(), start);
        write(&consensus, "a").await.unwrap();
        consensus.shutdown().await;
    }
    std::fs::remove_file(home.path().join("GENERATION")).unwrap();
    let consensus = open(&home).await;
    assert_eq!(consensus.generation(), 4, "the state recorded generation 3");
    assert_eq!(write(&consensus, "a").await, Ok(4));
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proposal_restricted_to_an_earlier_raft_term_is_rejected() {
    let home = tempfile::tempdir().unwrap();
    let consensus = open(&home).await;
    let term = consensus.leadership().wait_for(Option::is_some).await.unwrap().unwrap();
    assert_eq!(consensus.propose_fenced(Some(term), Write::new("a"), LONG).await, Ok(1));
    let late = consensus.propose_fenced(Some(term - 1), Write::new("b"), LONG).await;
    assert_eq!(late, Err(ProposeError::Fenced));
    assert_eq!(texts(&consensus), ["a"]);
    let mut leadership = consensus.leadership();
    consensus.shutdown().await;
    leadership.wait_for(Option::is_none).await.unwrap();
}
