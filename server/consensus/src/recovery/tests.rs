use super::*;
use crate::Role;
use crate::machine::test_machine::{TestMachine, Write};
use crate::mesh::{Group, LONG, texts, until, write};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn server_keeps_its_data_when_it_is_forced_to_become_the_only_raft_member() {
    let mut group = Group::with_voters(&[1, 2, 3], 10).await;
    for number in 0..25 {
        write(&group.server(1), &number.to_string()).await.unwrap();
    }
    group.wait_converged(&[1, 2, 3]).await;
    let options = group.options_of(3);
    for id in 1..=3 {
        group.kill(id);
    }
    let stopped = until_free(&options).await;
    assert_eq!(stopped.read(|machine| machine.notes.len()), 25);
    assert_eq!(stopped.members().keys().copied().collect::<Vec<_>>(), [1, 2, 3]);
    stopped.force_single_member(vec![Write::new("alone")]).await.unwrap();
    stopped.close().await;
    let survivor = group.start(3).await;
    survivor.wait_ready(LONG).await.unwrap();
    let status = survivor.status();
    assert_eq!((status.role, status.voters().collect::<Vec<_>>(), status.joint), (Role::Leader, vec![3], false));
    assert_eq!((texts(&survivor).len(), texts(&survivor).last().cloned()), (26, Some("alone".to_owned())));
    write(&survivor, "after").await.unwrap();
    // Restart the other servers, which form a quorum of the old membership.
    for id in 1..=2 {
        group.start(id).await;
    }
    let leads = |id| group.server(id).status().role == Role::Leader;
    until(|| (leads(1) || leads(2)).then_some(())).await;
    write(&group.server(1), "of the old group").await.unwrap();
    write(&survivor, "of the new one").await.unwrap();
    assert_eq!(survivor.status().term, status.term, "former peers do not change its term");
    assert!(!texts(&survivor).contains(&"of the old group".to_owned()));
    group.stop().await;
}

/// Opens a killed server's directory, retrying until its disk is idle and the lock is released.
async fn until_free(options: &impl Fn() -> Options) -> StoppedServer<TestMachine> {
    loop {
        match StoppedServer::open(options()).await {
            Ok(stopped) => return stopped,
            Err(OpenError::Storage(muster_storage::Error::Locked { .. })) => tokio::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_recovery_also_applies_uncommitted_log_entries() {
    let mut group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    let options = group.options_of(1);
    let cut_off = group.server(1);
    let before = cut_off.status().last_log_index;
    group.mesh.isolate(1);
    let writing = tokio::spawn({
        let server = cut_off.clone();
        async move { write(&server, "perhaps").await }
    });
    until(|| (cut_off.status().last_log_index > before).then_some(())).await;
    assert!(texts(&cut_off).is_empty());
    writing.abort();
    let _ = writing.await;
    drop(cut_off);
    group.kill(1);
    let stopped = until_free(&options).await;
    assert_eq!(stopped.read(|machine| machine.notes.len()), 1);
    stopped.close().await;
    group.stop().await;
}

#[tokio::test]
async fn recovery_fails_if_the_data_directory_has_no_raft_log() {
    let home = tempfile::tempdir().unwrap();
    let options = Options::new(home.path().join("data"), 1);
    let refused = StoppedServer::<TestMachine>::open(options).await.map(|_| ()).unwrap_err();
    assert!(refused.to_string().contains("no log"), "{refused}");
    assert!(!home.path().join("data").exists());
}
