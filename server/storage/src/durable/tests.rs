use std::sync::Mutex;

use super::*;
use crate::backend::memory::{Event, Memory};

fn mk_memory() -> Memory {
    let mut backend = Memory::default();
    prepare(&mut backend, 1).unwrap();
    backend.after_power_cut()
}

fn mk_record(index: u64) -> Record {
    Record { index, payload: format!("record {index}").into_bytes() }
}

/// Returns the index of the first acknowledgement that follows a write without a sync in between.
fn first_premature_ack(events: &[Event]) -> Option<usize> {
    let mut durable = true;
    for (at, event) in events.iter().enumerate() {
        match event {
            Event::Write => durable = false,
            Event::Sync => durable = true,
            Event::Acknowledge if !durable => return Some(at),
            Event::Acknowledge => {}
        }
    }
    None
}

async fn append(store: &Store, watcher: &Memory, index: u64) -> oneshot::Receiver<()> {
    let (sender, receiver) = oneshot::channel();
    let watcher = watcher.watcher();
    let done = Box::new(move || {
        watcher.note(Event::Acknowledge);
        let _ = sender.send(());
    });
    store.append(vec![mk_record(index)], done).await.unwrap();
    receiver
}

#[test]
fn ordering_checker_detects_an_acknowledgement_that_precedes_the_sync() {
    use Event::{Acknowledge, Sync, Write};
    assert_eq!(first_premature_ack(&[Write, Sync, Acknowledge, Acknowledge]), None);
    assert_eq!(first_premature_ack(&[Write, Acknowledge, Sync]), Some(1));
    assert_eq!(first_premature_ack(&[Write, Sync, Write, Acknowledge]), Some(3));
}

#[tokio::test]
async fn every_acknowledgement_follows_fsync() {
    let backend = mk_memory();
    let watcher = backend.watcher();
    let (store, thread, _) = Store::start(backend, 1).unwrap();
    let mut waiting = Vec::new();
    for index in 0..200 {
        waiting.push(append(&store, &watcher, index).await);
        if index % 40 == 0 {
            store.save_vote(format!("vote {index}").into_bytes()).await.unwrap();
            watcher.note(Event::Acknowledge);
            store.note_committed(format!("committed {index}").into_bytes());
        }
    }
    for receiver in waiting {
        receiver.await.unwrap();
    }
    drop(store);
    tokio::task::spawn_blocking(move || thread.join()).await.unwrap();
    let events = watcher.events();
    assert_eq!(events.iter().filter(|event| **event == Event::Acknowledge).count(), 205);
    assert_eq!(first_premature_ack(&events), None, "{events:?}");
}

#[tokio::test]
async fn acknowledged_writes_survive_power_failure() {
    let backend = mk_memory();
    let watcher = backend.watcher();
    let (store, _thread, _) = Store::start(backend, 1).unwrap();
    for index in 0..20 {
        append(&store, &watcher, index).await.await.unwrap();
    }
    store.save_vote(b"vote".to_vec()).await.unwrap();
    store.truncate(18).await.unwrap();
    store.purge(PurgePoint { index: 4, detail: b"four".to_vec() }).await.unwrap();
    let (after, _thread, opened) = Store::start(watcher.after_power_cut(), 1).unwrap();
    assert_eq!(
        opened,
        Opened {
            vote: Some(b"vote".to_vec()),
            committed: None,
            purged: Some(PurgePoint { index: 4, detail: b"four".to_vec() }),
            present: 5..18,
        },
    );
    let records = after.read(0..100, usize::MAX).await.unwrap();
    assert_eq!(records, (5..18).map(|index| (index, mk_record(index).payload)).collect::<Vec<_>>());
}

#[tokio::test]
async fn acknowledgements_preserve_queue_order() {
    let (store, _thread, _) = Store::start(mk_memory(), 1).unwrap();
    let order = Arc::new(Mutex::new(Vec::new()));
    for index in 0..300 {
        let order = order.clone();
        let done = Box::new(move || order.lock().unwrap().push(index));
        store.append(vec![mk_record(index)], done).await.unwrap();
    }
    store.save_vote(b"last".to_vec()).await.unwrap();
    assert_eq!(*order.lock().unwrap(), (0..300).collect::<Vec<_>>());
}

#[tokio::test]
async fn read_observes_previously_queued_writes() {
    let (store, _thread, _) = Store::start(mk_memory(), 1).unwrap();
    store.append(vec![mk_record(0), mk_record(1)], Box::new(|| {})).await.unwrap();
    assert_eq!(store.read(0..9, usize::MAX).await.unwrap().len(), 2);
}

#[tokio::test]
async fn oversized_record_is_rejected_without_queuing() {
    let (store, _thread, _) = Store::start(mk_memory(), 1).unwrap();
    let large = Record { index: 1, payload: vec![0; crate::record::PAYLOAD_BYTES_MAX + 1] };
    let refused = store.append(vec![mk_record(0), large], Box::new(|| panic!("acknowledged"))).await;
    assert!(matches!(refused, Err(Error::TooLarge { .. })), "{refused:?}");
    assert!(store.read(0..9, usize::MAX).await.unwrap().is_empty());
}

#[tokio::test]
async fn queued_operations_share_one_sync() {
    let backend = mk_memory();
    let watcher = backend.watcher();
    let (store, _thread, _) = Store::start(backend, 1).unwrap();
    watcher.hold_syncs(true);
    let mut waiting = Vec::new();
    for index in 0..200 {
        waiting.push(append(&store, &watcher, index).await);
    }
    watcher.hold_syncs(false);
    for receiver in waiting {
        receiver.await.unwrap();
    }
    // The first few may form their own batch. Those queued during its sync share the next one.
    let syncs = store.counters().syncs.load(Ordering::Relaxed);
    assert!(syncs <= 2, "{syncs} syncs for 200 operations");
}

#[tokio::test]
async fn store_refuses_to_open_a_log_written_by_another_server() {
    let refused = Store::start(mk_memory(), 2).map(|_| ()).unwrap_err();
    assert!(matches!(refused, Error::OtherServer { expected: 2, found: 1 }), "{refused}");
}

#[tokio::test]
async fn backend_without_a_stored_server_id_is_rejected() {
    let refused = Store::start(Memory::default(), 1).map(|_| ()).unwrap_err();
    assert!(matches!(refused, Error::Damaged { .. }), "{refused}");
}

#[tokio::test]
async fn data_survives_reopen_on_real_disk() {
    let temp_dir = tempfile::tempdir().unwrap();
    for round in 0..5_u64 {
        let directory = DataDirectory::open(temp_dir.path()).unwrap();
        let (store, thread, opened) = Store::open(&directory, 7).unwrap();
        assert_eq!(opened.present, 0..round * 10);
        for index in round * 10..(round + 1) * 10 {
            store.append(vec![mk_record(index)], Box::new(|| {})).await.unwrap();
        }
        store.note_committed(format!("{round}").into_bytes());
        drop(store);
        tokio::task::spawn_blocking(move || thread.join()).await.unwrap();
    }
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let (store, thread, opened) = Store::open(&directory, 7).unwrap();
    assert_eq!((opened.present, opened.committed), (0..50, Some(b"4".to_vec())));
    assert_eq!(store.read(0..50, usize::MAX).await.unwrap().len(), 50);
    // Closing writes to the directory, so it must finish before the directory is removed.
    drop(store);
    tokio::task::spawn_blocking(move || thread.join()).await.unwrap();
}
