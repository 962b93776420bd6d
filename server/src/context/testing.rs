//! A test fixture: a single-server fleet with a real Raft log in a temporary directory.

use std::{sync::Arc, time::Duration};

use muster_consensus::{Consensus, NoPeers};
use muster_secrets::pki::{CurrentAnchors, LeafParams};
use muster_secrets::seal::{OwnKeys, SealKey};
use muster_state::State;
use muster_trust::{IdentityCell, Role, SpiffeId, sealing::SealingPrivateKey};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use super::{
    Server,
    keyring::{self, Keyring},
    urls::UrlSettings,
};
use crate::{
    clock::now_ms,
    history::History,
    peers::{Client, RaftAccess, start_check::PeerHistories},
    releases::Releases,
    sessions::Sessions,
    store::StateStore,
};
use crate::{etcd_backup, fleet::create};

/// Timeout for the first leader election. Generous, because the test machine may be under load.
const READY_TIMEOUT: Duration = Duration::from_secs(40);

/// A running test server. Call `stop` at the end of the test: the process exits if the log's
/// directory disappears.
pub(crate) struct TestServer {
    pub(crate) server: Server,
    consensus: Consensus<State>,
    temp_dir: Option<TempDir>,
}

impl TestServer {
    pub(crate) async fn start(url_settings: UrlSettings) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let consensus = muster_consensus::open(muster_consensus::Options::new(temp_dir.path(), 1), Arc::new(NoPeers))
            .await
            .unwrap();
        consensus.initialize(muster_consensus::Peer { address: "127.0.0.1:1".into() }).await.unwrap();
        consensus.wait_ready(READY_TIMEOUT).await.unwrap();
        let store = StateStore::new(consensus.clone());
        let seal = SealKey::from_bytes(&[7; 32]).unwrap();
        store.propose(create::build(&seal, 1, now_ms()).unwrap()).await.unwrap();
        let fleet = store.read(|state| state.fleet.clone()).unwrap();
        let own = OwnKeys { seal, before: None, sealing: SealingPrivateKey::generate().unwrap() };
        let keyring = Keyring::new(1, Arc::new(own));
        assert!(keyring.refresh(&fleet, now_ms()).unwrap());
        let issued = keyring.keys().unwrap().pki.issue(&LeafParams::voter("1", Vec::new()), now_ms()).unwrap();
        let server = Server {
            identity: Arc::new(IdentityCell::new(issued.to_tls()).unwrap()),
            history: History::default(),
            budgets: Default::default(),
            spiffe: SpiffeId::new(fleet.id.as_str(), Role::Server, "1").unwrap().to_string(),
            anchors: CurrentAnchors::new(keyring::anchors(&fleet).unwrap()),
            fleet: fleet.id,
            id: 1,
            start: 1,
            store,
            keyring,
            sessions: Sessions::default(),
            peers: Client::new(RaftAccess::default(), PeerHistories::default()),
            url_settings: Arc::new(url_settings),
            releases: Releases::default(),
            simulator: &crate::simulator::Clusters,
            snapshots: etcd_backup::Store::new(temp_dir.path(), 1024, 0),
            artifacts: crate::artifacts::Store::new(temp_dir.path(), 0),
            bandwidth: super::files::Bandwidth::new(0),
            providers: crate::oidc::provider::Providers::default(),
            bmc_networks: [].into(),
            sign_in: None,
            stopping: CancellationToken::new(),
        };
        Self { server, consensus, temp_dir: Some(temp_dir) }
    }

    /// Copies all events to a new history at `temp_dir` and returns it, then drops the first `count`
    /// events from the state.
    pub(crate) fn forget_events(&self, temp_dir: &std::path::Path, count: usize) -> History {
        let events = self.server.store.read(|state| state.events.iter().cloned().collect::<Vec<_>>());
        let history = History::open(temp_dir);
        history.append_events(events).unwrap();
        self.consensus.tamper(|state| drop(state.events.drain(..count)));
        history
    }

    pub(crate) async fn stop(self) {
        self.server.stopping.cancel();
        self.consensus.shutdown().await;
    }
}

/// Keeps the directory if the test panicked. The server is still running and would otherwise exit
/// the process, hiding the test's message.
impl Drop for TestServer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = self.temp_dir.take().map(TempDir::keep);
        }
    }
}
