//! An in-process Raft group for tests. Messages are function calls, and any route between two
//! servers can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_storage::Error as StorageError;
use muster_storage::backend::memory::Memory;
use muster_storage::directory::DataDirectory;
use tempfile::TempDir;

use super::error::{ForwardError, ReadError};
use super::machine::ReplicatedState;
use super::machine::test_machine::{TestMachine, Write};
use super::options::Timings;
use super::proposal::{Forwarded, Proposal};
use super::transport::{
    AppendRequest, AppendResponse, SnapshotChunk, TransferLeaderRequest, Transport, TransportError, VoteRequest,
    VoteResponse,
};
use super::types::{Peer, ServerId};
use super::{Consensus, MembershipError, Options, PeerHandle, ProposeError, Sender};

/// A timeout longer than any operation that a test waits for.
pub const LONG: Duration = Duration::from_secs(30);

/// Raft timings for tests, generous because tests share few cores. Even a 1 s pause causes no
/// election, so leadership changes only when a test causes it.
const TIMINGS: Timings = Timings {
    heartbeat: Duration::from_millis(100),
    election_min: Duration::from_secs(1),
    election_max: Duration::from_millis(1_250),
};

/// An in-memory network between test servers.
#[derive(Clone, Default)]
pub struct Mesh<M: ReplicatedState = TestMachine> {
    inner: Arc<Mutex<Routes<M>>>,
}

#[derive(Default)]
struct Routes<M: ReplicatedState> {
    servers: BTreeMap<ServerId, PeerHandle<M>>,
    cut: BTreeSet<(ServerId, ServerId)>,
    /// Servers that never receive the responses to their forwarded proposals.
    deaf: BTreeSet<ServerId>,
    /// Fault injection: the servers whose next read index is one too high.
    misled: BTreeSet<ServerId>,
}

impl<M: ReplicatedState> Mesh<M> {
    /// Returns the transport for server `from`.
    pub fn end(&self, from: ServerId) -> MeshEnd<M> {
        MeshEnd { from, mesh: self.clone() }
    }

    /// Makes the server reachable by the others.
    pub fn connect(&self, id: ServerId, server: PeerHandle<M>) {
        self.routes().servers.insert(id, server);
    }

    fn routes(&self) -> MutexGuard<'_, Routes<M>> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Partitions the server from all others, in both directions.
    pub fn isolate(&self, id: ServerId) {
        for other in 1..=9 {
            self.routes().cut.extend([(id, other), (other, id)]);
        }
    }

    /// Drops all messages from `from` to `to`, in that direction only.
    pub fn cut(&self, from: ServerId, to: ServerId) {
        self.routes().cut.insert((from, to));
    }

    /// Delivers the proposals that the server forwards, but drops their responses.
    pub fn lose_answers_to(&self, id: ServerId) {
        self.routes().deaf.insert(id);
    }

    /// Makes the next read index of server `id` one too high, so that it refers to a log entry that
    /// does not exist. This simulates a leader that fails before it replicates its first entry.
    pub fn inflate_next_read_index(&self, id: ServerId) {
        self.routes().misled.insert(id);
    }

    /// Heals all partitions and stops dropping responses.
    pub fn heal(&self) {
        let mut ways = self.routes();
        ways.cut.clear();
        ways.deaf.clear();
    }

    fn server(&self, from: ServerId, to: ServerId) -> Result<PeerHandle<M>, TransportError> {
        let ways = self.routes();
        let open = ways.servers.get(&to).filter(|_| !ways.cut.contains(&(from, to)));
        open.cloned().ok_or_else(|| TransportError::Unreachable("cut".to_owned()))
    }
}

/// One server's transport on the in-memory network.
#[derive(Clone)]
pub struct MeshEnd<M: ReplicatedState = TestMachine> {
    from: ServerId,
    mesh: Mesh<M>,
}

impl<M: ReplicatedState> MeshEnd<M> {
    /// Simulates delivery of the response `answer` from server `to`. Fails if the route was cut
    /// while that server was handling the request.
    fn answered<T>(&self, to: ServerId, answer: T) -> Result<T, TransportError> {
        self.mesh.server(self.from, to).map(|_| answer)
    }
}

#[async_trait::async_trait]
impl<M: ReplicatedState> Transport<M> for MeshEnd<M> {
    async fn append_entries(
        &self,
        to: u64,
        _: &Peer,
        rpc: AppendRequest<M>,
        _: Duration,
    ) -> Result<AppendResponse, TransportError> {
        let answer = self.mesh.server(self.from, to)?.append_entries(voter(self.from), rpc).await?;
        self.answered(to, answer)
    }

    async fn vote(&self, to: u64, _: &Peer, rpc: VoteRequest, _: Duration) -> Result<VoteResponse, TransportError> {
        let answer = self.mesh.server(self.from, to)?.vote(voter(self.from), rpc).await?;
        self.answered(to, answer)
    }

    async fn pre_vote(&self, to: u64, _: &Peer, rpc: VoteRequest, _: Duration) -> Result<VoteResponse, TransportError> {
        let answer = self.mesh.server(self.from, to)?.pre_vote(voter(self.from), rpc).await?;
        self.answered(to, answer)
    }

    async fn install_snapshot(
        &self,
        to: u64,
        _: &Peer,
        rpc: SnapshotChunk,
        _: Duration,
    ) -> Result<AppendResponse, TransportError> {
        let answer = self.mesh.server(self.from, to)?.install_snapshot(voter(self.from), rpc).await?;
        self.answered(to, answer)
    }

    async fn forward(
        &self,
        to: u64,
        _: &Peer,
        proposal: Proposal<M>,
        _: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError> {
        let answer = self.mesh.server(self.from, to)?.forward(self.from, proposal).await?;
        if self.mesh.routes().deaf.contains(&self.from) {
            return Err(TransportError::TimedOut);
        }
        self.answered(to, answer)
    }

    async fn read_index(&self, to: u64, _: &Peer, _: Duration) -> Result<Result<u64, ReadError>, TransportError> {
        let answer = self.mesh.server(self.from, to)?.read_index(self.from).await?;
        let is_misled = answer.is_ok() && self.mesh.routes().misled.remove(&self.from);
        self.answered(to, answer.map(|index| if is_misled { index + 1 } else { index }))
    }

    async fn transfer_leader(
        &self,
        to: u64,
        _: &Peer,
        rpc: TransferLeaderRequest,
        _: Duration,
    ) -> Result<(), TransportError> {
        self.mesh.server(self.from, to)?.transfer_leader(voter(self.from), rpc).await?;
        self.answered(to, ())
    }

    async fn read_clock(&self, to: u64, _: &Peer, _: Duration) -> Result<u64, TransportError> {
        let answer = self.mesh.server(self.from, to)?.clock(self.from)?;
        self.answered(to, answer)
    }
}

/// A test Raft group in which each server has its own data directory.
pub struct Group {
    pub mesh: Mesh,
    /// The in-memory Raft log storage of each server. Tests can block its syncs to simulate a hung
    /// disk.
    disks: BTreeMap<ServerId, Memory>,
    homes: BTreeMap<ServerId, TempDir>,
    servers: BTreeMap<ServerId, Consensus<TestMachine>>,
    snapshot_every: u64,
}

/// Returns the identity of server `id` as a message sender that presents a voter's certificate.
pub fn voter(id: ServerId) -> Sender {
    Sender { id, votes: true }
}

pub fn peer(id: ServerId) -> Peer {
    Peer { address: format!("server-{id}:9446") }
}

/// Keeps the servers' data directories if the test panicked. Deleting the directory of a running
/// server would abort the process and hide the panic message.
impl Drop for Group {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.disks.values().for_each(|disk| disk.hold_syncs(false));
            for (_, home) in std::mem::take(&mut self.homes) {
                let _ = home.keep();
            }
        }
    }
}

impl Group {
    /// Starts a group with the given voters. The first one initializes the group and is its leader.
    pub async fn with_voters(voters: &[ServerId], snapshot_every: u64) -> Self {
        Self::with_disks(BTreeMap::new(), voters, snapshot_every).await
    }

    /// Starts a group in which the servers in `disks` keep their logs in memory.
    pub async fn with_disks(disks: BTreeMap<ServerId, Memory>, voters: &[ServerId], snapshot_every: u64) -> Self {
        let (mesh, homes, servers) = Default::default();
        let mut group = Self { mesh, disks, homes, servers, snapshot_every };
        for id in voters {
            group.start(*id).await;
        }
        let founder = group.server(voters[0]);
        founder.initialize(peer(voters[0])).await.unwrap();
        founder.wait_ready(LONG).await.unwrap();
        for id in &voters[1..] {
            founder.add_learner(*id, peer(*id)).await.unwrap();
        }
        if voters.len() > 1 {
            founder.change_voters(voters.iter().copied().collect()).await.unwrap();
        }
        for id in voters {
            group.server(*id).wait_ready(LONG).await.unwrap();
        }
        group
    }

    /// Starts a server, or restarts it with its existing data.
    pub async fn start(&mut self, id: ServerId) -> Consensus<TestMachine> {
        let home = self.homes.entry(id).or_insert_with(|| tempfile::tempdir().unwrap()).path().to_owned();
        let end = self.mesh.end(id);
        let server = loop {
            match Consensus::open(self.options(&home, id), Arc::new(end.clone())).await {
                Ok(server) => break server,
                // A killed server unlocks its directory once its disk is idle.
                Err(super::OpenError::Storage(StorageError::Locked { .. })) => tokio::task::yield_now().await,
                Err(error) => panic!("server {id}: {error}"),
            }
        };
        self.mesh.connect(id, server.peer());
        self.servers.insert(id, server.clone());
        server
    }

    fn options(&self, home: &Path, id: ServerId) -> Options {
        let disk = self.disks.get(&id).map(|disk| Box::new(disk.watcher()) as _);
        Options { snapshot_every: self.snapshot_every, disk, timings: TIMINGS, ..Options::new(home, id) }
    }

    /// Returns a factory of options for opening the data directory of a stopped server.
    pub fn options_of(&self, id: ServerId) -> impl Fn() -> Options + use<> {
        let home = self.homes[&id].path().to_owned();
        move || Options::new(&home, id)
    }

    pub fn server(&self, id: ServerId) -> Consensus<TestMachine> {
        self.servers[&id].clone()
    }

    /// Kills a server without a graceful shutdown, and makes it unreachable.
    pub fn kill(&mut self, id: ServerId) {
        let others = {
            let mut ways = self.mesh.routes();
            ways.servers.remove(&id);
            ways.servers.values().cloned().collect::<Vec<_>>()
        };
        self.servers.remove(&id);
        others.iter().for_each(|other| other.disconnected(id));
    }

    /// Shuts down all servers gracefully.
    pub async fn stop(self) {
        for server in self.servers.values() {
            server.shutdown().await;
        }
        for (id, home) in &self.homes {
            if !self.servers.contains_key(id) {
                // A killed server may still be writing to the directory that is about to be
                // removed.
                until(|| DataDirectory::open(home.path()).ok()).await;
            }
        }
    }

    /// Waits until a running server considers itself the leader, and returns it.
    pub async fn leader(&self) -> Consensus<TestMachine> {
        until(|| {
            let leaders = self.servers.iter().filter(|(id, server)| server.status().leader == Some(**id));
            // Prefer the latest term: a former leader may not have stepped down yet.
            leaders.max_by_key(|(_, server)| server.status().term).map(|(_, server)| server.clone())
        })
        .await
    }

    /// Calls `ask` on the current leader to change the membership. Retries after a timeout or a
    /// leader change, and while another membership change is in progress.
    pub async fn ask_leader(&self, ask: impl AsyncFn(&Consensus<TestMachine>) -> Result<(), MembershipError>) {
        loop {
            match ask(&self.leader().await).await {
                Ok(()) => return,
                Err(MembershipError::Busy | MembershipError::NotLeader { .. } | MembershipError::TimedOut) => {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Waits until the test state machines of all servers in `ids` have the same contents.
    pub async fn wait_converged(&self, ids: &[ServerId]) {
        until(|| {
            let all: Vec<_> = ids.iter().map(|id| texts(&self.servers[id])).collect();
            all.windows(2).all(|pair| pair[0] == pair[1]).then_some(())
        })
        .await;
    }
}

/// Polls `look` until it returns a value. Panics after [`LONG`].
pub async fn until<T>(mut look: impl FnMut() -> Option<T>) -> T {
    let looking = async {
        loop {
            match look() {
                Some(found) => return found,
                None => tokio::time::sleep(Duration::from_millis(2)).await,
            }
        }
    };
    tokio::time::timeout(LONG, looking).await.expect("timed out waiting for the condition")
}

pub fn texts(server: &Consensus<TestMachine>) -> Vec<String> {
    server.read(|machine| machine.notes.iter().map(|note| note.text.clone()).collect())
}

pub async fn write(server: &Consensus<TestMachine>, text: &str) -> Result<u64, ProposeError> {
    server.propose(Write::new(text), LONG).await
}
