//! This server's membership in the Raft group. Opens the Raft log with the peer transport, and
//! notifies the other servers each time this server starts.

use std::sync::Arc;

use anyhow::Context as _;
use muster_consensus::{Consensus, Peer};
use muster_state::State;
use muster_trust::{CurrentVerifier, Pin};
use rustls::time_provider::TimeProvider;
use tokio::{
    net::TcpListener,
    runtime::Handle,
    sync::{mpsc, watch},
};
use tokio_util::sync::CancellationToken;

use super::{Running, background};
use crate::{
    api::{self, fleet_clock::FleetClock},
    config::Config,
    peers::{
        Client, Credentials, RaftAccess, forwarding,
        service::{self, PeerServer},
        start_check::{Announcer, PeerHistories, StartError, StartId},
    },
    store::StateStore,
};

/// The error message with which this process stops when another process is running as the same
/// server.
const SUPERSEDED_MESSAGE: &str = "another process runs as this server with a copy of the same data, so this one is stopping. Find it with \
     `muster get servers` and keep only one: wipe the other's data directory and add it as a new server with \
     `muster server join`";

/// The Raft log and the peer connections. No peer traffic flows before [`Group::join_peers`].
pub(super) struct Group {
    pub(super) consensus: Consensus<State>,
    pub(super) store: StateStore,
    pub(super) client: Client,
    /// Signals each open peer connection to verify its peer's certificate again.
    pub(super) reverify: watch::Sender<()>,
    access: RaftAccess,
    memory: PeerHistories,
    /// Stops the peer listener.
    stop_listener: CancellationToken,
}

/// Opens the Raft log of server `id`.
///
/// # Errors
/// Fails if the data directory is in use, is corrupt or belongs to another server.
pub(super) async fn open(config: &Config, id: u64) -> anyhow::Result<Group> {
    let (access, memory) = (RaftAccess::default(), PeerHistories::default());
    let client = Client::new(access.clone(), memory.clone());
    let options = muster_consensus::Options::new(&config.server.data_dir, id);
    let consensus = muster_consensus::open(options, Arc::new(client.clone())).await?;
    let store = StateStore::new(consensus.clone());
    let (reverify, stop_listener) = Default::default();
    Ok(Group { consensus, store, client, reverify, access, memory, stop_listener })
}

impl Group {
    /// Starts the peer listener and notifies the other servers that this server has started. They
    /// then check that this server's data has not been rolled back to an older copy.
    ///
    /// Returns once one other voter has completed that check, or immediately if there are no other
    /// voters. The remaining peers are notified in the background.
    ///
    /// # Errors
    /// Returns an error that suggests a fix if a peer rejects this server.
    pub(super) async fn join_peers(&self, running: &Running, socket: TcpListener) -> anyhow::Result<()> {
        let Running { config, server, own, id, stop_reason, shutdown, .. } = running;
        let (id, fleet, start) = (*id, server.fleet.to_string(), StartId::new(self.consensus.generation()));
        let advertised = Peer { address: config.server.peer_address() };
        let (anchors, store, identity) = (server.anchors.clone(), self.store.clone(), own.cell());
        let clock: Arc<dyn TimeProvider> = Arc::new(FleetClock(self.store.clone()));
        let credentials = Credentials {
            fleet: fleet.clone(),
            id,
            start,
            advertised: advertised.clone(),
            servers: CurrentVerifier::new(move || anchors.get().server_verifier().pinning(identity_keys(&store))),
            reverify: self.reverify.subscribe(),
            identity,
            clock,
            threads: Handle::current(),
        };
        self.client.set_credentials(credentials.clone());
        let (copies, seen) = mpsc::channel(1);
        let peer_server = PeerServer {
            fleet,
            id,
            consensus: self.consensus.peer(),
            client: self.client.clone(),
            access: self.access.clone(),
            memory: self.memory.clone(),
            backend: Arc::new(server.clone()),
            may_forward: |from, votes, envelope| forwarding::may_forward(from, votes, &envelope.command),
            sessions: server.sessions.clone(),
            start,
            copies,
            stop: shutdown.clone(),
        };
        let servers = server.anchors.server_caller_verifier();
        let (client, access, peer) = (self.client.clone(), self.access.clone(), self.consensus.peer());
        let mut announcer = Announcer::new(client.clone(), access, peer.clone(), (id, start, advertised));
        announcer.search(config.server.peer_addresses.iter().map(|address| Peer { address: address.clone() }));
        // Not a tracked task: the peer listener must run until the log has shut down.
        let consensus = self.consensus.peer();
        let disconnected = move |from| consensus.disconnected(from);
        let (peer_server, stop_listener) = (service::service(peer_server), self.stop_listener.clone());
        let serving = api::peers::serve(peer_server, socket, credentials, servers, disconnected, stop_listener)?;
        tokio::spawn(serving);
        running.spawn(background::report_clones(self.store.clone(), seen));
        announcer.until_accepted().await.map_err(|why| start_error(why, id))?;
        let stop_reason = stop_reason.clone();
        running.spawn(async move {
            // Wait for both at once: a peer that never answers must not block reports from the
            // others.
            let refused = async {
                match announcer.until_answered().await {
                    Ok(()) => std::future::pending().await,
                    Err(why) => start_error(why, id),
                }
            };
            tokio::select! {
                why = refused => stop_reason.end(why),
                () = client.until_replaced(|| peer.others_vote()) => stop_reason.end(anyhow::anyhow!(SUPERSEDED_MESSAGE)),
            }
        });
        Ok(())
    }

    /// Shuts down the Raft log, and only then the peer listener, because the next leader needs this
    /// server's vote during the leadership transfer.
    pub(super) async fn shutdown(&self) {
        self.consensus.shutdown().await;
        self.stop_listener.cancel();
    }

    /// Initialises a single-server Raft group, unless this server already belongs to one.
    ///
    /// # Errors
    /// Fails if the Raft log cannot be initialised.
    pub(super) async fn found(&self, config: &Config) -> anyhow::Result<()> {
        self.consensus
            .initialize(Peer { address: config.server.peer_address() })
            .await
            .context("initialising the Raft group")?;
        Ok(())
    }
}

/// Returns each server's ID and the fingerprint of its registered identity key, which is also the
/// key of its TLS certificate.
pub(super) fn identity_keys(store: &StateStore) -> Vec<(String, Pin)> {
    store.read(|state| state.servers.values().map(|it| (it.id.to_string(), Pin::from_bytes(it.key.0))).collect())
}

fn start_error(why: StartError, id: u64) -> anyhow::Error {
    match why {
        StartError::Refused(refused) => anyhow::anyhow!("{refused}; {}", refused.advice(id)),
        StartError::Stopped(stopped) => stopped.into(),
    }
}
