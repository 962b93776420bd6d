use muster_state::{command::CreateServerToken, record::AuditRecord};

use super::*;
use crate::context::{testing::TestServer, urls::UrlSettings};

async fn action(test_server: &TestServer, id: &str) {
    let command = CreateServerToken { id: id.into(), key_sha256: Digest([1; 32]), ttl_ms: 60_000 };
    test_server.server.store.propose(command).await.unwrap();
}

fn stored_records(server: &Server) -> Vec<AuditRecord> {
    server.history.audit_records(0, usize::MAX).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn frozen_log_has_each_record_once_while_the_disk_catches_up() {
    let mut test_server = TestServer::start(UrlSettings::default()).await;
    let temp_dir = tempfile::tempdir().unwrap();
    test_server.server.history = History::open(temp_dir.path());
    let server = &test_server.server;
    catch_up(server).await.unwrap();
    let last_stored = stored_records(server).last().unwrap().sequence;
    action(&test_server, "only-in-state").await;
    let (frozen, expected) = server
        .store
        .read(|state| (Frozen::new(server.history.clone(), last_stored, state), lines(state.audit.latest.iter())));
    for id in ["later", "still-later"] {
        assert_eq!(frozen.clone().pages().flat_map(Result::unwrap).collect::<Vec<_>>(), expected);
        action(&test_server, id).await;
        catch_up(server).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_on_disk_is_rebuilt_if_it_differs_from_the_replicated_state() {
    let mut test_server = TestServer::start(UrlSettings::default()).await;
    let temp_dir = tempfile::tempdir().unwrap();
    test_server.server.history = History::open(temp_dir.path());
    for id in ["one", "two", "three"] {
        action(&test_server, id).await;
        catch_up(&test_server.server).await.unwrap();
    }
    let own = stored_records(&test_server.server);
    let state = test_server.server.store.read(|state| state.audit.clone());
    assert_eq!(own, Vec::from(state.latest.clone()));
    assert!(own.len() > 3, "the fleet was founded, and three tokens were made");
    assert_eq!(after(&test_server.server, state.last - 1).await.unwrap(), own[own.len() - 1..]);

    let foreign = AuditRecord { by: "somebody else".into(), ..own[1].clone() };
    test_server.server.history.clear_audit_records().unwrap();
    test_server.server.history.add_audit_records_blocking(&[own[0].clone(), foreign]).unwrap();
    catch_up(&test_server.server).await.unwrap();
    assert_eq!(stored_records(&test_server.server), own);

    // A gap that no server can fill must not block later records.
    test_server.server.history.clear_audit_records().unwrap();
    let first = AuditRecord { sequence: 0, ..own[0].clone() };
    test_server.server.history.add_audit_records_blocking(&[first]).unwrap();
    action(&test_server, "four").await;
    catch_up(&test_server.server).await.unwrap();
    assert_eq!(
        stored_records(&test_server.server).last().map(|last| last.what.to_string()),
        Some("server token four".to_owned())
    );
    test_server.stop().await;
}
