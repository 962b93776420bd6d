//! The network between simulated servers. Messages are function calls, and
//! [`super::network_faults`] decides whether and when each is delivered.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_consensus::transport::{
    AppendRequest, AppendResponse, SnapshotChunk, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use muster_consensus::{
    ForwardError, Forwarded, Peer, PeerError, PeerHandle, Proposal, ReadError, Sender, ServerId, Transport,
    TransportError,
};
use muster_state::State;
use muster_storage::process::spawn_in;
use tokio::sync::oneshot;

use super::journal::Journal;
use super::network_faults::{NetworkFaults, Rule};
use super::process::Process;

/// The simulated network of a run.
#[derive(Debug)]
pub struct Network {
    journal: Arc<Journal>,
    inner: Mutex<Inner>,
}

struct Inner {
    network_faults: NetworkFaults,
    servers: BTreeMap<ServerId, ServerHandle>,
    /// Servers that present a voter certificate.
    voters: BTreeSet<ServerId>,
    /// Servers that skip pre-vote, as a baseline for the election tests.
    without_pre_vote: BTreeSet<ServerId>,
}

/// The receiving end of a running server.
#[derive(Clone)]
pub struct ServerHandle {
    /// The process in which messages are handled.
    pub process: Arc<Process>,
    /// The handler for incoming Raft messages.
    pub handle: PeerHandle<State>,
}

impl std::fmt::Debug for Inner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.network_faults.fmt(f)
    }
}

impl Network {
    /// Creates a network with no servers and no faults.
    #[must_use]
    pub fn new(seed: u64, journal: Arc<Journal>) -> Arc<Self> {
        let inner = Inner {
            network_faults: NetworkFaults::new(seed),
            servers: BTreeMap::new(),
            voters: BTreeSet::new(),
            without_pre_vote: BTreeSet::new(),
        };
        Arc::new(Self { journal, inner: Mutex::new(inner) })
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers the handle of server `id`, or unregisters it if `server` is `None`.
    pub fn set_server(&self, id: ServerId, server: Option<ServerHandle>) {
        let mut inner = self.inner();
        match server {
            Some(server) => inner.servers.insert(id, server),
            None => inner.servers.remove(&id),
        };
    }

    /// Simulates the kernel closing a dead server's connections, by notifying every peer that it
    /// can reach.
    pub fn hang_up(&self, id: ServerId) {
        let inner = self.inner();
        let reached = inner.servers.iter().filter(|(other, _)| inner.network_faults.passes(id, **other));
        reached.for_each(|(_, server)| server.handle.disconnected(id));
    }

    /// Gives `voters` voter certificates, as happens before promotion. The certificates are never
    /// revoked.
    pub fn certify(&self, voters: impl IntoIterator<Item = ServerId>) {
        self.inner().voters.extend(voters);
    }

    /// Disables pre-vote on `servers`: they campaign without it and grant every pre-vote request.
    pub fn set_without_pre_vote(&self, servers: impl IntoIterator<Item = ServerId>) {
        self.inner().without_pre_vote.extend(servers);
    }

    fn supports_pre_vote(&self, id: ServerId) -> bool {
        !self.inner().without_pre_vote.contains(&id)
    }

    fn shows_voters_certificate(&self, id: ServerId) -> bool {
        self.inner().voters.contains(&id)
    }

    /// Activates a fault rule under the ID `number`.
    pub fn set(&self, number: u64, rule: Rule) {
        self.inner().network_faults.set(number, rule);
    }

    /// Removes the fault rule with the ID `number`.
    pub fn remove_rule(&self, number: u64) {
        self.inner().network_faults.remove_rule(number);
    }

    /// Removes all fault rules.
    pub fn clear_rules(&self) {
        self.inner().network_faults.clear_rules();
    }

    /// Picks the random delivery delays of one message and adds them to the journal's hash.
    fn delivery_delays(&self, from: ServerId, to: ServerId, kind: Kind) -> Vec<Duration> {
        let delivery_delays = self.inner().network_faults.delivery_delays(from, to);
        let first = delivery_delays.first().map_or(0, |delay| u64::try_from(delay.as_micros()).unwrap_or(u64::MAX));
        self.journal.count(&[from, to, kind as u64, delivery_delays.len() as u64, first]);
        delivery_delays
    }

    /// Resolves the destination of a message at delivery time.
    fn arrive(&self, from: ServerId, to: ServerId) -> Arrival {
        let inner = self.inner();
        match inner.servers.get(&to) {
            _ if !inner.network_faults.passes(from, to) => Arrival::Dropped,
            None => Arrival::Refused,
            Some(server) => Arrival::At(Box::new(server.clone())),
        }
    }
}

enum Arrival {
    At(Box<ServerHandle>),
    /// The host is reachable but no server is listening, so the connection is refused.
    Refused,
    Dropped,
}

#[derive(Clone, Copy)]
enum Kind {
    Append = 1,
    Vote,
    Snapshot,
    Forward,
    ReadIndex,
    TransferLeader,
    Answer,
    ReadClock,
    PreVote,
}

/// One server's Raft transport on the simulated network.
#[derive(Clone, Debug)]
pub struct Wire {
    /// The ID of the sending server.
    pub from: ServerId,
    /// The simulated network.
    pub network: Arc<Network>,
}

/// Time without a response after which a connection counts as dead, as with keep-alive probes.
const BROKEN_AFTER: Duration = Duration::from_secs(3);

fn unreachable<R>(why: &str) -> Answered<R> {
    Err(TransportError::Unreachable(why.to_owned()))
}

type Answered<R> = Result<R, TransportError>;
/// Receives the first response. Responses to duplicated messages are dropped.
type Slot<R> = Arc<Mutex<Option<oneshot::Sender<Answered<R>>>>>;

impl Wire {
    /// Sends a message, runs `handle` on the receiver for each delivered copy, and returns the
    /// first response.
    async fn call<R, F, H>(&self, to: ServerId, kind: Kind, within: Duration, handle: H) -> Answered<R>
    where
        R: Send + 'static,
        F: Future<Output = Result<R, PeerError>> + Send + 'static,
        H: Fn(PeerHandle<State>) -> F + Send + Sync + 'static,
    {
        let (sender, answer) = oneshot::channel();
        let slot: Slot<R> = Arc::new(Mutex::new(Some(sender)));
        let handle = Arc::new(handle);
        for delay in self.network.delivery_delays(self.from, to, kind) {
            let (wire, handle, slot) = (self.clone(), handle.clone(), slot.clone());
            // An in-flight message belongs to no process, so it arrives even if its sender has
            // died.
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                wire.deliver(to, handle.as_ref(), &slot).await;
            });
        }
        // Keep the slot alive, so that a lost message is detected only by the timeout.
        let answered = tokio::time::timeout(within.min(BROKEN_AFTER), answer).await;
        drop(slot);
        match answered {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) if within > BROKEN_AFTER => unreachable("the connection is dead"),
            Ok(Err(_)) | Err(_) => Err(TransportError::TimedOut),
        }
    }

    async fn deliver<R, F>(&self, to: ServerId, handle: &impl Fn(PeerHandle<State>) -> F, slot: &Slot<R>)
    where
        R: Send + 'static,
        F: Future<Output = Result<R, PeerError>> + Send + 'static,
    {
        let answer = match self.network.arrive(self.from, to) {
            Arrival::Dropped => return,
            Arrival::Refused => unreachable("the connection is refused"),
            Arrival::At(server) => match spawn_in(server.process, handle(server.handle)).await {
                Ok(answer) => answer.map_err(TransportError::from),
                Err(_) => unreachable("the connection broke"),
            },
        };
        let Some(delay) = self.network.delivery_delays(to, self.from, Kind::Answer).first().copied() else { return };
        tokio::time::sleep(delay).await;
        if matches!(self.network.arrive(to, self.from), Arrival::At(_)) {
            let waiting = slot.lock().unwrap_or_else(PoisonError::into_inner).take();
            // The caller may have timed out.
            let _ = waiting.map(|waiting| waiting.send(answer));
        }
    }
}

impl Wire {
    /// Returns the sender's identity as its certificate would state it.
    fn sender(&self) -> Sender {
        Sender { id: self.from, votes: self.network.shows_voters_certificate(self.from) }
    }
}

#[async_trait::async_trait]
impl Transport<State> for Wire {
    async fn append_entries(
        &self,
        to: u64,
        _: &Peer,
        rpc: AppendRequest<State>,
        within: Duration,
    ) -> Answered<AppendResponse> {
        let from = self.sender();
        let handle = move |server: PeerHandle<State>| {
            let rpc = rpc.clone();
            async move { server.append_entries(from, rpc).await }
        };
        let appended = self.call(to, Kind::Append, within, handle).await?;
        appended.validate(|| self.network.shows_voters_certificate(to))
    }

    async fn vote(&self, to: u64, _: &Peer, rpc: VoteRequest, within: Duration) -> Answered<VoteResponse> {
        let from = self.sender();
        let handle = move |server: PeerHandle<State>| async move { server.vote(from, rpc).await };
        self.call(to, Kind::Vote, within, handle).await
    }

    async fn pre_vote(&self, to: u64, _: &Peer, rpc: VoteRequest, within: Duration) -> Answered<VoteResponse> {
        let granted = VoteResponse { vote: rpc.vote, granted: true, last_log_id: None };
        if !self.network.supports_pre_vote(self.from) {
            return Ok(granted);
        }
        let (from, knows) = (self.sender(), self.network.supports_pre_vote(to));
        let handle = move |server: PeerHandle<State>| async move {
            if knows { server.pre_vote(from, rpc).await } else { Ok(granted) }
        };
        self.call(to, Kind::PreVote, within, handle).await
    }

    async fn install_snapshot(
        &self,
        to: u64,
        _: &Peer,
        rpc: SnapshotChunk,
        within: Duration,
    ) -> Answered<AppendResponse> {
        let from = self.sender();
        let handle = move |server: PeerHandle<State>| {
            let rpc = rpc.clone();
            async move { server.install_snapshot(from, rpc).await }
        };
        let installed = self.call(to, Kind::Snapshot, within, handle).await?;
        installed.validate(|| self.network.shows_voters_certificate(to))
    }

    async fn forward(
        &self,
        to: u64,
        _: &Peer,
        proposal: Proposal<State>,
        within: Duration,
    ) -> Answered<Result<Forwarded, ForwardError>> {
        let from = self.from;
        let handle = move |server: PeerHandle<State>| {
            let proposal = proposal.clone();
            async move { server.forward(from, proposal).await }
        };
        self.call(to, Kind::Forward, within, handle).await
    }

    async fn read_index(&self, to: u64, _: &Peer, within: Duration) -> Answered<Result<u64, ReadError>> {
        let from = self.from;
        let handle = move |server: PeerHandle<State>| async move { server.read_index(from).await };
        self.call(to, Kind::ReadIndex, within, handle).await
    }

    async fn transfer_leader(&self, to: u64, _: &Peer, rpc: TransferLeaderRequest, within: Duration) -> Answered<()> {
        let from = self.sender();
        let handle = move |server: PeerHandle<State>| async move { server.transfer_leader(from, rpc).await };
        self.call(to, Kind::TransferLeader, within, handle).await
    }

    async fn read_clock(&self, to: u64, _: &Peer, within: Duration) -> Answered<u64> {
        let from = self.from;
        let handle = move |server: PeerHandle<State>| async move { server.clock(from) };
        self.call(to, Kind::ReadClock, within, handle).await
    }
}
