//! A test Raft group on the loopback interface.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use muster_consensus::machine::test_machine::{TestMachine, Write};
use muster_consensus::types::ServerId;
use muster_consensus::{Consensus, MembershipError, Options, Peer};
use muster_secrets::pki::{CurrentAnchors, FleetPki, LeafParams};
use muster_state::record::AuditRecord;
use muster_storage::directory::DataDirectory;
use muster_trust::{CurrentVerifier, IdentityCell};
use rustls::time_provider::DefaultTimeProvider;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::clock::now_ms;
use crate::peers::backend::{Backend, ServerInfo, SignError};
use crate::peers::leader::{Progress, has_known_leader};
use crate::peers::service::{PeerServer, service};
use crate::peers::start_check::{Announcer, PeerHistories, StartId};
use crate::peers::{Client, Credentials, RaftAccess};
use crate::sessions::Sessions;

pub(super) const FLEET: &str = "4f1c9c5e-0b1c-4a57-9a0e-6a1f2f0d3b7c";
pub(super) const LONG: Duration = Duration::from_secs(60);

/// One running server.
pub(super) struct Member {
    pub(super) id: ServerId,
    pub(super) consensus: Consensus<TestMachine>,
    pub(super) client: Client,
    pub(super) peer: Peer,
    pub(super) access: RaftAccess,
    pub(super) sessions: Sessions,
    pub(super) copies: mpsc::Receiver<(ServerId, Peer)>,
    start: StartId,
    stop: CancellationToken,
    directory: PathBuf,
    serving: JoinHandle<()>,
}

/// A test backend that uses only the Raft membership and treats every server as approved. It has no
/// keys and rejects every request that needs them.
struct Members {
    consensus: Consensus<TestMachine>,
    removed: BTreeSet<ServerId>,
}

impl Backend for Members {
    fn approval_status(&self, id: ServerId) -> ServerInfo {
        let member = self.consensus.status().members.get(&id).map(|member| member.voter);
        let removed = self.removed.contains(&id);
        ServerInfo { member: member.is_some(), votes: member.unwrap_or_default(), removed, ..ServerInfo::default() }
    }

    fn has_known_leader(&self) -> bool {
        has_known_leader(&self.consensus.status())
    }

    fn progress(&self) -> Result<Progress, Option<ServerId>> {
        let status = self.consensus.status();
        Progress::from_status(&status).ok_or(status.leader)
    }

    fn request_leader_transfer(&self, to: ServerId) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.consensus.transfer_leadership(to).await })
    }

    fn audit_records(&self, _: u64) -> BoxFuture<'_, std::io::Result<Vec<AuditRecord>>> {
        Box::pin(async move { Ok(Vec::new()) })
    }

    fn read_file(
        &self,
        _: ServerId,
        _: crate::peers::backend::FileRequest,
    ) -> BoxFuture<'_, Result<muster_state::Bytes, SignError>> {
        Box::pin(async move { Err(SignError::Moved) })
    }
}

/// Lets a learner forward only notes about itself.
fn may_forward(_: ServerId, votes: bool, command: &Write) -> bool {
    votes || command.text.starts_with("learner")
}

impl Member {
    /// Shuts the server down gracefully and waits until its directory is unlocked.
    pub(super) async fn stop(self) {
        self.stop.cancel();
        self.consensus.shutdown().await;
        let _ = self.serving.await;
        // On an overloaded machine the shutdown times out before the last writes, and the directory
        // is about to be removed.
        until("the end of the last write", || DataDirectory::open(&self.directory).ok()).await;
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.consensus.read(|machine| machine.notes.iter().map(|note| note.text.clone()).collect())
    }

    pub(super) async fn write(&self, text: impl Into<String>) -> u64 {
        self.consensus.propose(Write::new(text), LONG).await.unwrap()
    }

    /// Creates an announcer for the members in this server's log.
    pub(super) fn announcer(&self) -> Announcer<TestMachine> {
        let (client, access, consensus) = (self.client.clone(), self.access.clone(), self.consensus.peer());
        Announcer::new(client, access, consensus, (self.id, self.start, self.peer.clone()))
    }

    /// Creates an announcer with a new `RaftAccess`, as if the server had just started.
    pub(super) fn fresh_announcer(&self) -> (RaftAccess, Announcer<TestMachine>) {
        let (access, consensus) = (RaftAccess::default(), self.consensus.peer());
        let announcer =
            Announcer::new(self.client.clone(), access.clone(), consensus, (self.id, self.start, self.peer.clone()));
        (access, announcer)
    }

    pub(super) fn leads(&self) -> bool {
        self.consensus.status().leader == Some(self.id)
    }
}

/// Returns a deterministic start id for the given generation of server `id`.
pub(super) fn mk_start(id: ServerId, generation: u64) -> StartId {
    StartId { generation, number: 1_000 * id + generation }
}

/// A test fleet: its PKI and its servers' data directories.
pub(super) struct Fleet {
    pub(super) pki: FleetPki,
    temp_dir: TempDir,
    starts: BTreeMap<ServerId, u64>,
    /// Servers that start on a copy of their data.
    copies: BTreeMap<ServerId, PathBuf>,
    addresses: BTreeMap<ServerId, Peer>,
    pub(super) snapshot_every: u64,
    /// Servers that are not certified as voters.
    pub(super) learners: BTreeSet<ServerId>,
    /// The servers that newly started servers treat as removed.
    pub(super) removed: BTreeSet<ServerId>,
}

pub(super) fn mk_pki(fleet: &str) -> FleetPki {
    FleetPki::generate(fleet, now_ms()).unwrap().pki
}

impl Fleet {
    pub(super) fn new() -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let (starts, copies, addresses) = Default::default();
        let (learners, removed) = Default::default();
        Self { pki: mk_pki(FLEET), temp_dir, starts, copies, addresses, snapshot_every: 100_000, learners, removed }
    }

    pub(super) fn directory(&self, id: ServerId) -> PathBuf {
        self.copies.get(&id).cloned().unwrap_or_else(|| self.temp_dir.path().join(id.to_string()))
    }

    /// Returns the credentials for the latest start of server `id`.
    pub(super) fn credentials(&self, id: ServerId) -> Credentials {
        let id_text = id.to_string();
        let is_learner = self.learners.contains(&id);
        let terms = if is_learner { LeafParams::server(&id_text, vec![]) } else { LeafParams::voter(&id_text, vec![]) };
        let identity = self.pki.issue(&terms, now_ms()).unwrap().to_tls();
        let identity = Arc::new(IdentityCell::new(identity).unwrap());
        let start = mk_start(id, self.starts.get(&id).copied().unwrap_or(1));
        let advertised = self.addresses.get(&id).cloned().unwrap_or_default();
        let anchors = self.pki.anchors().unwrap();
        Credentials {
            fleet: FLEET.to_owned(),
            id,
            start,
            advertised,
            servers: CurrentVerifier::new(move || anchors.server_verifier()),
            reverify: watch::channel(()).1,
            identity,
            clock: Arc::new(DefaultTimeProvider),
            threads: tokio::runtime::Handle::current(),
        }
    }

    /// Returns a peer client with the identity of server `id`, without starting that server.
    pub(super) fn client(&self, id: ServerId) -> Client {
        let access = RaftAccess::default();
        assert!(access.allow(&BTreeSet::new()));
        let client = Client::new(access, PeerHistories::default());
        client.set_credentials(self.credentials(id));
        client
    }

    /// Starts a server on its previous port, with Raft messages blocked until it announces its
    /// start.
    pub(super) async fn start_unannounced(&mut self, id: ServerId) -> Member {
        let address = self.addresses.get(&id).map_or("127.0.0.1:0", |peer| peer.address.as_str());
        let socket = TcpListener::bind(address).await.unwrap();
        let peer = Peer { address: socket.local_addr().unwrap().to_string() };
        self.addresses.insert(id, peer.clone());
        *self.starts.entry(id).or_default() += 1;
        let (copies, seen) = mpsc::channel(1);
        let (access, memory, credentials) = (RaftAccess::default(), PeerHistories::default(), self.credentials(id));
        let client = Client::new(access.clone(), memory.clone());
        client.set_credentials(credentials.clone());
        let options = Options { snapshot_every: self.snapshot_every, ..Options::new(self.directory(id), id) };
        let consensus = Consensus::<TestMachine>::open(options, Arc::new(client.clone())).await.unwrap();
        let (sessions, stop) = (Sessions::default(), CancellationToken::new());
        let server = PeerServer {
            fleet: FLEET.to_owned(),
            id,
            consensus: consensus.peer(),
            client: client.clone(),
            access: access.clone(),
            memory,
            backend: Arc::new(Members { consensus: consensus.clone(), removed: self.removed.clone() }),
            may_forward,
            sessions: sessions.clone(),
            start: credentials.start,
            copies,
            stop: stop.clone(),
        };
        let (start, copies) = (credentials.start, seen);
        let servers = CurrentAnchors::new(self.pki.anchors().unwrap()).server_caller_verifier();
        let peer_handle = consensus.peer();
        let serving = crate::api::peers::serve(
            service(server),
            socket,
            credentials,
            servers,
            move |from| peer_handle.disconnected(from),
            stop.clone(),
        )
        .unwrap();
        let directory = self.directory(id);
        let serving = tokio::spawn(serving);
        Member { id, consensus, client, peer, access, sessions, copies, start, stop, directory, serving }
    }

    /// Makes the server's future starts use a copy of its data and a new port.
    pub(super) fn copy_server(&mut self, id: ServerId) {
        let disconnected = self.temp_dir.path().join(format!("{id}-copy"));
        copy(&self.directory(id), &disconnected);
        self.copies.insert(id, disconnected);
        self.move_server(id);
    }

    /// Makes the server's future starts use a new port.
    pub(super) fn move_server(&mut self, id: ServerId) {
        self.addresses.remove(&id);
    }

    /// Sets the generation that the server reports at its next start.
    pub(super) fn set_next_generation(&mut self, id: ServerId, generation: u64) {
        self.starts.insert(id, generation - 1);
    }

    pub(super) async fn start(&mut self, id: ServerId) -> Member {
        let member = self.start_unannounced(id).await;
        // Other servers may have called already. Mark them as accepting, without an announcement.
        while !member.access.allow(&BTreeSet::new()) {
            member.access.unconfirmed().into_iter().for_each(|peer| member.access.accepted_by(peer));
        }
        member
    }

    /// Starts 3 voters. The first one initializes the group and is its leader.
    pub(super) async fn three(&mut self) -> [Member; 3] {
        let members = [self.start(1).await, self.start(2).await, self.start(3).await];
        let [first_server, second, third] = &members;
        first_server.consensus.initialize(first_server.peer.clone()).await.unwrap();
        first_server.consensus.wait_ready(LONG).await.unwrap();
        first_server.consensus.add_learner(2, second.peer.clone()).await.unwrap();
        first_server.consensus.add_learner(3, third.peer.clone()).await.unwrap();
        first_server.consensus.change_voters(BTreeSet::from([1, 2, 3])).await.unwrap();
        for member in [second, third] {
            member.consensus.wait_ready(LONG).await.unwrap();
        }
        members
    }

    pub(super) fn peer(&self, id: ServerId) -> &Peer {
        &self.addresses[&id]
    }
}

/// Retries a leadership transfer until `next` is the leader. On a busy machine one attempt may time
/// out.
pub(super) async fn request_leader_transfer(members: &[&Member], next: &Member) {
    let transferred = async {
        while !next.leads() {
            match members.iter().find(|member| member.leads()) {
                Some(leader) => drop(leader.consensus.transfer_leadership(next.id).await),
                None => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    tokio::time::timeout(LONG, transferred).await.unwrap_or_else(|_| panic!("server {} never led", next.id));
}

/// Polls `check` until it returns a value. Panics after [`LONG`].
pub(super) async fn until<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let polling = async {
        loop {
            match check() {
                Some(found) => return found,
                None => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    tokio::time::timeout(LONG, polling).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

/// Copies a data directory recursively.
pub(super) fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target)
        } else {
            std::fs::copy(entry.path(), target).map(|_| ()).unwrap()
        }
    }
}
