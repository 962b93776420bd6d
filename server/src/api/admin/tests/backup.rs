//! Tests of backup contents, encryption and auditing.

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{ListEventsRequest, TakeBackupRequest, backup_part::Part};
use muster_secrets::backup::{BackupFile, BackupKey, ExpectedSigner};
use muster_secrets::seal::Sealer;
use muster_state::SecretName;

use super::harness::{AdminHarness, apply, next, reason_code, spec};
use crate::context::sealed_secret::Secret;
use crate::fleet::restore::Contents;

fn mk_request(id: &str, key: &BackupKey) -> TakeBackupRequest {
    TakeBackupRequest { request_id: id.into(), recipient: key.recipient().unwrap().to_string(), with_snapshots: true }
}

async fn take(served: &AdminHarness, key: &BackupKey) -> Contents {
    let mut stream = served.admin.take_backup(served.request(mk_request("r1", key))).await.unwrap().into_inner();
    let mut bytes = Vec::new();
    while let Some(part) = next(&mut stream).await {
        let Some(Part::Chunk(chunk)) = part.unwrap().part else { panic!("no chunk") };
        bytes.extend(chunk);
    }
    let pin = served.server().keys().unwrap().pki.anchors().unwrap().pin();
    Contents::parse(&BackupFile::open(std::io::Cursor::new(bytes), key, ExpectedSigner::Pin(pin)).unwrap()).unwrap()
}

#[tokio::test]
async fn backup_contains_acknowledged_writes_and_data_keys() {
    let served = AdminHarness::start().await;
    served.admin.apply_cluster(served.request(apply("c1", spec(), false))).await.unwrap();
    let contents = take(&served, &BackupKey::generate()).await;
    assert_eq!(contents.head.fleet, served.server().fleet.as_str());
    assert!(contents.head.index > 1 && contents.head.created_ms == contents.state.now_ms);
    assert!(contents.state.cluster_named("prod").is_some());
    let sealer = Sealer::new(&contents.head.fleet, contents.keys).unwrap();
    let opened =
        contents.state.secrets().map(|(name, secret)| Secret::from(&name).open(&sealer, secret).unwrap().len());
    assert!(opened.count() > 5);
    assert!(contents.state.secrets().any(|(name, _)| matches!(name, SecretName::CertificateKey(_))));
    served.stop().await;
}

#[tokio::test]
async fn audit_event_is_recorded_before_a_backup_is_sent() {
    let served = AdminHarness::start().await;
    let key = BackupKey::generate();
    let contents = take(&served, &key).await;
    let backup_event = contents
        .state
        .events
        .iter()
        .find(|event| event.reason.name() == "BackupExported")
        .expect("the backup contains its own event");
    assert!(
        backup_event.warning
            && backup_event.message.to_string().contains("user/first")
            && backup_event.message.to_string().contains("server/1"),
        "{backup_event:?}"
    );
    // A retry with the same request id streams the backup again but records no second event.
    take(&served, &key).await;
    let events = served.admin.list_events(served.request(ListEventsRequest::default())).await.unwrap().into_inner();
    assert_eq!(events.items.iter().filter(|event| event.reason().as_str_name() == "BackupExported").count(), 1);
    served.stop().await;
}

#[tokio::test]
async fn backup_request_with_an_invalid_age_public_key_is_rejected() {
    let served = AdminHarness::start().await;
    for bad in ["", "age1invalid"] {
        let request = TakeBackupRequest { request_id: "r".into(), recipient: bad.into(), with_snapshots: true };
        let refused = served.admin.take_backup(served.request(request)).await.map(|_| ()).unwrap_err();
        assert_eq!(reason_code(&refused), "Invalid", "{refused}");
    }
    let events = served.admin.list_events(served.request(ListEventsRequest::default())).await.unwrap().into_inner();
    assert!(events.items.iter().all(|event| event.reason().as_str_name() != "BackupExported"));
    served.stop().await;
}
