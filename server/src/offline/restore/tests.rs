use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use muster_consensus::NoPeers;

use super::*;
use crate::fleet::restore::tests::mk_contents;

struct Host {
    temp_dir: tempfile::TempDir,
    config: Config,
}

impl Host {
    fn new() -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let mut config = Config::default();
        config.server.data_dir = temp_dir.path().join("data");
        config.server.listen = std::net::Ipv4Addr::LOCALHOST.into();
        Self { temp_dir, config }
    }

    fn data_dir(&self) -> &PathBuf {
        &self.config.server.data_dir
    }
}

#[tokio::test]
async fn server_can_open_a_data_directory_that_was_restored_from_a_backup() {
    let host = Host::new();
    let restored = restore_data_dir(&host.config, mk_contents(), None).await.unwrap();
    let consensus = muster_consensus::open(Options::new(host.data_dir(), FOUNDER), Arc::new(NoPeers)).await.unwrap();
    consensus.wait_ready(Duration::from_secs(20)).await.unwrap();
    let state = consensus.read(State::clone);
    assert_eq!(state.fleet.as_ref().map(|fleet| &fleet.id), Some(&restored.fleet));
    assert_eq!(state, restored.state);
    consensus.shutdown().await;
    let identity = Identity::read(host.data_dir()).unwrap().expect("an identity");
    assert_eq!(*identity.approval_status(), MembershipStatus::Founder);
    identity.open(seal_key::find(&host.config, false, |_| ()).unwrap()).unwrap();
}

#[tokio::test]
async fn restore_refuses_non_empty_directory() {
    let host = Host::new();
    std::fs::create_dir(host.data_dir()).unwrap();
    std::fs::write(host.data_dir().join("notes"), "mine").unwrap();
    let error = restore_data_dir(&host.config, mk_contents(), None).await.unwrap_err();
    assert!(error.to_string().contains("is not empty") && error.to_string().contains("notes"), "{error}");
    let left: Vec<_> = std::fs::read_dir(host.data_dir()).unwrap().collect();
    assert_eq!(left.len(), 1);
    assert!(!host.temp_dir.path().join("data-seal").exists(), "a refused restore must not create a seal key");
    std::fs::remove_file(host.data_dir().join("notes")).unwrap();
    std::fs::create_dir(host.data_dir().join(LOST_AND_FOUND)).unwrap();
    restore_data_dir(&host.config, mk_contents(), None).await.unwrap();
    assert!(restore_data_dir(&host.config, mk_contents(), None).await.is_err(), "twice");
}

#[tokio::test]
async fn restore_fails_unless_the_configured_server_id_is_1() {
    let mut host = Host::new();
    let created = seal_key::find(&host.config, true, |_| ()).map(drop);
    created.unwrap();
    let before = std::fs::read(host.config.seal_path()).unwrap();
    host.config.server.id = NonZeroU64::new(2);
    let error = restore_data_dir(&host.config, mk_contents(), None).await.unwrap_err();
    assert!(error.to_string().contains("server.id must be 1"), "{error}");
    host.config.server.id = NonZeroU64::new(1);
    restore_data_dir(&host.config, mk_contents(), None).await.unwrap();
    assert_eq!(std::fs::read(host.config.seal_path()).unwrap(), before);
}
