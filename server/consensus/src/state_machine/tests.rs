use std::collections::BTreeMap;

use openraft::RaftSnapshotBuilder as _;
use tempfile::TempDir;

use super::*;
use crate::changes::WATCHER_ENTRIES_MAX;
use crate::machine::test_machine::{LARGE, TestMachine, mk_batch, mk_proposal};
use crate::proposal::ProposalId;
use crate::types::Peer;

fn mk_id(index: u64) -> LogId {
    LogId::new_term_index(1, index)
}

fn mk_entry(index: u64, texts: &[&str]) -> Entry<TestMachine> {
    let batch = mk_batch(100 + index, texts);
    Entry::<TestMachine> { log_id: mk_id(index), payload: EntryPayload::Normal(batch) }
}

/// Builds a membership entry with exactly these servers.
fn mk_members(index: u64, members: &[ServerId]) -> Entry<TestMachine> {
    let peers: BTreeMap<_, _> = members.iter().map(|id| (*id, Peer::default())).collect();
    let membership = Membership::new(vec![members.iter().copied().collect()], peers).unwrap();
    Entry::<TestMachine> { log_id: mk_id(index), payload: EntryPayload::Membership(membership) }
}

/// Builds an entry with one proposal from generation 4 of server 2.
fn mk_sent(index: u64, sequence: u64, fence: Option<u64>, texts: &[&str]) -> Entry<TestMachine> {
    let id = ProposalId { server: 2, generation: 4, sequence, first_pending: 1 };
    let batch = codec::batch(Stamp { now_ms: 100 }, &[(fence, mk_proposal(id, texts))]);
    Entry::<TestMachine> { log_id: mk_id(index), payload: EntryPayload::Normal(batch) }
}

async fn take_snapshot(machine: &mut StateMachine<TestMachine>) -> Snapshot {
    machine.get_snapshot_builder().await.build_snapshot().await.unwrap()
}

fn mk_machine(home: &TempDir) -> StateMachine<TestMachine> {
    let snapshots = Snapshots::open(home.path().to_owned()).unwrap();
    StateMachine::open(snapshots, None, watch::Sender::default(), LogProgress::new(Some(u64::MAX))).unwrap()
}

fn texts(machine: &StateMachine<TestMachine>) -> Vec<String> {
    machine.shared.read().machine.notes.iter().map(|note| note.text.clone()).collect()
}

#[cfg(debug_assertions)]
#[test]
#[should_panic(expected = "a nested read of the state can deadlock")]
fn state_read_inside_another_state_read_panics_in_debug_builds() {
    let home = tempfile::tempdir().unwrap();
    let shared = mk_machine(&home).shared();
    shared.read_machine(|_| shared.known_generation(1));
}

#[tokio::test]
async fn other_tasks_run_while_the_state_is_copied_for_a_snapshot() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    let shared = machine.shared();
    let ((lock, locked), (release, released)) = (std::sync::mpsc::channel(), std::sync::mpsc::channel());
    let writer = std::thread::spawn(move || {
        let _guard = shared.write();
        lock.send(()).unwrap();
        released.recv_timeout(std::time::Duration::from_secs(40))
    });
    locked.recv().unwrap();
    tokio::spawn(async move { release.send(()) });
    take_snapshot(&mut machine).await;
    assert_eq!(writer.join().unwrap(), Ok(()));
}

#[tokio::test]
async fn other_tasks_run_and_read_the_time_while_an_entry_waits_for_a_large_state() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &[LARGE])]).await;
    let (shared, clock) = (machine.shared(), machine.shared());
    let ((lock, locked), (release, released)) = (std::sync::mpsc::channel(), std::sync::mpsc::channel());
    let reader = std::thread::spawn(move || {
        let _guard = shared.read();
        lock.send(()).unwrap();
        released.recv_timeout(std::time::Duration::from_secs(40))
    });
    locked.recv().unwrap();
    tokio::spawn(async move {
        // A waiting writer blocks new readers.
        while clock.current.try_read().is_ok() {
            tokio::task::yield_now().await;
        }
        release.send(clock.latest_ms())
    });
    machine.apply_entries([mk_entry(2, &["a"])]).await;
    assert_eq!((reader.join().unwrap(), machine.shared.latest_ms()), (Ok(101), 102));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn other_tasks_run_while_a_task_on_rafts_thread_waits_to_read_the_state() {
    let home = tempfile::tempdir().unwrap();
    let shared = mk_machine(&home).shared();
    let (reader, (ran, has_run)) = (shared.clone(), std::sync::mpsc::channel());
    let _applying = shared.write();
    tokio::spawn(async move {
        tokio::spawn(async move { ran.send(()) });
        reader.known_generation(1)
    });
    assert_eq!(has_run.recv_timeout(std::time::Duration::from_secs(40)), Ok(()));
}

#[tokio::test]
async fn commands_without_a_proposal_id_are_always_applied() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &["a", "b"]), mk_entry(2, &["c"])]).await;
    assert_eq!(texts(&machine), ["a", "b", "c"]);
    assert_eq!(machine.applied_state().await.unwrap().0, Some(mk_id(2)));
    assert_eq!(*machine.shared.applied().borrow(), Some(mk_id(2)));
}

#[tokio::test]
async fn duplicate_proposal_is_ignored_even_after_the_state_is_restored_from_a_snapshot() {
    let (home, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_members(1, &[1, 2]), mk_sent(2, 1, None, &["a"]), mk_sent(3, 1, None, &["a"])]).await;
    assert_eq!(texts(&machine), ["a"]);
    let built = take_snapshot(&mut machine).await;
    let mut installed = mk_machine(&other);
    installed.install_snapshot(&built.meta, built.snapshot).await.unwrap();
    for mut machine in [mk_machine(&home), installed] {
        assert_eq!(machine.shared.latest_ms(), 100);
        machine.apply_entries([mk_sent(4, 1, None, &["a"]), mk_sent(5, 2, None, &["b"])]).await;
        assert_eq!(texts(&machine), ["a", "b"]);
        assert_eq!(machine.shared.known_generation(2), 4);
    }
}

#[tokio::test]
async fn proposal_is_ignored_if_it_comes_from_a_non_member_or_is_restricted_to_another_term() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_members(1, &[1]), mk_sent(2, 1, None, &["stranger"])]).await;
    machine.apply_entries([mk_members(3, &[1, 2]), mk_sent(4, 2, Some(9), &["late"])]).await;
    machine.apply_entries([mk_sent(5, 3, Some(1), &["in time"])]).await;
    machine.apply_entries([mk_members(6, &[1]), mk_sent(7, 4, None, &["removed"])]).await;
    assert_eq!(texts(&machine), ["in time"]);
    assert_eq!(machine.shared.read().left, [2].into());
}

#[tokio::test]
async fn same_history_produces_identical_snapshots() {
    let mut snapshots = Vec::new();
    for cut in 1..4 {
        let home = tempfile::tempdir().unwrap();
        let mut machine = mk_machine(&home);
        let history = [mk_members(1, &[1, 2]), mk_sent(2, 1, None, &["a"]), mk_sent(3, 2, None, &["b"])];
        machine.apply_entries(history[..cut].to_vec()).await;
        take_snapshot(&mut machine).await;
        let mut machine = mk_machine(&home);
        machine.apply_entries(history[cut..].to_vec()).await;
        snapshots.push(take_snapshot(&mut machine).await.snapshot);
    }
    assert!(snapshots.windows(2).all(|pair| pair[0] == pair[1]));
}

#[tokio::test]
async fn restart_resumes_from_snapshot() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &["a"]), mk_entry(2, &["b"])]).await;
    let built = machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    machine.apply_entries([mk_entry(3, &["c"])]).await;
    let mut restarted = mk_machine(&home);
    assert_eq!(texts(&restarted), ["a", "b"]);
    assert_eq!(restarted.applied_state().await.unwrap().0, Some(mk_id(2)));
    assert_eq!(restarted.get_current_snapshot().await.unwrap().unwrap().meta, built.meta);
}

#[tokio::test]
async fn snapshot_excludes_entries_applied_after_the_snapshot_was_started() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &["a"])]).await;
    let mut builder = machine.get_snapshot_builder().await;
    machine.apply_entries([mk_entry(2, &["b"])]).await;
    assert_eq!(builder.build_snapshot().await.unwrap().meta.last_log_id, Some(mk_id(1)));
    assert_eq!(texts(&mk_machine(&home)), ["a"]);
}

#[tokio::test]
async fn installing_a_snapshot_replaces_the_existing_state() {
    let (leader_home, home) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut leader = mk_machine(&leader_home);
    leader.apply_entries([mk_entry(1, &["a"]), mk_entry(9, &["b"])]).await;
    let built = leader.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &["other"])]).await;
    let mut watcher = machine.shared.watch(|_| true);
    machine.install_snapshot(&built.meta, built.snapshot).await.unwrap();
    assert_eq!(texts(&machine), ["a", "b"]);
    assert_eq!(machine.applied_state().await.unwrap().0, Some(mk_id(9)));
    assert!(matches!(watcher.next().await, Some(Update::Resync)));
    assert_eq!(texts(&mk_machine(&home)), ["a", "b"], "after a restart");
}

#[tokio::test]
async fn installing_a_corrupt_snapshot_fails_and_leaves_the_state_unchanged() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    machine.apply_entries([mk_entry(1, &["a"])]).await;
    let meta = SnapshotMeta { last_log_id: Some(mk_id(9)), ..SnapshotMeta::default() };
    let refused = machine.install_snapshot(&meta, b"nonsense".to_vec()).await;
    assert!(refused.is_err());
    assert_eq!(texts(&machine), ["a"]);
    assert!(machine.get_current_snapshot().await.unwrap().is_none());
}

#[tokio::test]
async fn watcher_receives_only_the_entries_that_match_its_filter() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    let mut watcher = machine.shared.watch(|change| change == "b");
    machine.apply_entries([mk_entry(3, &["a"])]).await;
    machine.apply_entries([mk_entry(4, &["a", "b"])]).await;
    let Some(Update::Changed { index, stamp, changes }) = watcher.next().await else { panic!("no change") };
    assert_eq!((index, stamp.now_ms, changes.as_ref()), (4, 104, ["a".to_owned(), "b".to_owned()].as_slice()));
}

#[tokio::test]
async fn slow_watcher_is_told_to_read_the_state_again() {
    let home = tempfile::tempdir().unwrap();
    let mut machine = mk_machine(&home);
    let mut watcher = machine.shared.watch(|_| true);
    for index in 0..=WATCHER_ENTRIES_MAX as u64 {
        machine.apply_entries([mk_entry(index, &["a"])]).await;
    }
    assert!(matches!(watcher.next().await, Some(Update::Resync)));
    let next = WATCHER_ENTRIES_MAX as u64 + 1;
    machine.apply_entries([mk_entry(next, &["a"])]).await;
    assert!(matches!(watcher.next().await, Some(Update::Changed { index, .. }) if index == next));
}
