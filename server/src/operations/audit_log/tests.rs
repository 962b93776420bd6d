use muster_state::{command::CreateServerToken, record::AuditRecord};

use super::*;
use crate::operations::{test_server::TestServer, urls::UrlSettings};

async fn action(founded: &TestServer, id: &str) {
    let command = CreateServerToken { id: id.into(), key_sha256: Digest([1; 32]), ttl_ms: 60_000 };
    founded.server.ledger.propose(command).await.unwrap();
}

fn kept(server: &Server) -> Vec<AuditRecord> {
    server.history.audit_records(0, usize::MAX).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_is_persisted_and_rebuilt_after_divergence() {
    let mut founded = TestServer::start(UrlSettings::default()).await;
    let home = tempfile::tempdir().unwrap();
    founded.server.history = History::open(home.path());
    for id in ["one", "two", "three"] {
        action(&founded, id).await;
        catch_up(&founded.server).await.unwrap();
    }
    let own = kept(&founded.server);
    let state = founded.server.ledger.read(|state| state.audit.clone());
    assert_eq!(own, Vec::from(state.latest.clone()));
    assert!(own.len() > 3, "the fleet was founded, and three tokens were made");
    assert_eq!(after(&founded.server, state.last - 1).await.unwrap(), own[own.len() - 1..]);

    let foreign = AuditRecord { by: "somebody else".into(), ..own[1].clone() };
    founded.server.history.clear_audit_records().unwrap();
    founded.server.history.add_audit_records_blocking(&[own[0].clone(), foreign]).unwrap();
    catch_up(&founded.server).await.unwrap();
    assert_eq!(kept(&founded.server), own);

    // A gap that no server can fill must not block later records.
    founded.server.history.clear_audit_records().unwrap();
    let first = AuditRecord { sequence: 0, ..own[0].clone() };
    founded.server.history.add_audit_records_blocking(&[first]).unwrap();
    action(&founded, "four").await;
    catch_up(&founded.server).await.unwrap();
    assert_eq!(kept(&founded.server).last().map(|last| last.what.to_string()), Some("server token four".to_owned()));
    founded.stop().await;
}
