//! The public API of a Raft server: open, read, watch and shut down. Proposing is in `pending`.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use muster_state::State;
use muster_state::planted::{Bug, is_planted};
use muster_storage::Store;
use muster_storage::directory::DataDirectory;
use muster_storage::durable::Counters;
use muster_storage::snapshots::Snapshots;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use tokio::sync::{mpsc, oneshot, watch};

use super::changes::Changes;
use super::clock::keeper::Timekeeper;
use super::elections::LeaderContact;
use super::error::{OpenError, ReadError};
use super::log_store::LogStore;
use super::machine::ReplicatedState;
use super::network::Network;
use super::options::{self, Options};
use super::peer::PeerHandle;
use super::peer_liveness::PeerLiveness;
use super::pending::{CommandQueue, PendingProposals};
use super::position::{LogPosition, Run};
use super::state_hash::Checkpoint;
use super::state_machine::{Shared, StateMachine};
use super::status::{Role, Status};
use super::tasks::{self, Disk, Running, STOP_WAIT_MAX};
use super::transport::Transport;
use super::types::{Peer, Peers, Raft, ServerId};

/// Calls [`Consensus::open`] with Muster's own state machine. This non-generic wrapper avoids
/// compiling openraft's generic code in every calling crate.
///
/// # Errors
/// Returns an [`OpenError`] if the storage, the stored data or the settings are unusable.
pub fn open(options: Options, transport: Arc<dyn Transport<State>>) -> Opening {
    Box::pin(Consensus::open(options, transport))
}

/// The future returned by [`open`].
pub type Opening = Pin<Box<dyn Future<Output = Result<Consensus<State>, OpenError>> + Send>>;

/// A handle to this server's Raft instance. Cheap to clone.
#[derive(Clone)]
pub struct Consensus<M: ReplicatedState> {
    inner: Arc<Inner<M>>,
}

struct Inner<M: ReplicatedState> {
    id: ServerId,
    run: Run,
    raft: Raft<M>,
    peer: PeerHandle<M>,
    shared: Arc<Shared<M>>,
    pending: Arc<PendingProposals<M>>,
    leadership: watch::Receiver<Option<u64>>,
    leader_lost: watch::Receiver<bool>,
    counters: Arc<Counters>,
    liveness: PeerLiveness,
    time: Arc<Timekeeper<M>>,
    queue: CommandQueue<M>,
    readers: mpsc::Sender<oneshot::Sender<()>>,
    running: Running<M>,
}

impl<M: ReplicatedState> Consensus<M> {
    /// Opens the data directory, rebuilds the state from the snapshot and log, and starts Raft,
    /// using `transport` to reach the other servers. A new server belongs to no group until a
    /// leader adds it or [`Consensus::initialize`] is called.
    ///
    /// # Errors
    /// Returns an [`OpenError`] if the storage, the stored data or the settings are unusable. The
    /// server must not serve requests in that case.
    pub async fn open(options: Options, transport: Arc<dyn Transport<M>>) -> Result<Self, OpenError> {
        let Options { data_dir, id, disk, clock, snapshot_every, timings } = options;
        let directory = DataDirectory::open(&data_dir)?;
        let (store, storage, opened) = match disk {
            Some(disk) => Store::open_on(disk, &directory, id)?,
            None => Store::open(&directory, id)?,
        };
        let counters = store.counters();
        let (saved, reach) = watch::channel(None);
        let log = LogStore::<M>::open(store, &opened, reach).await?;
        let snapshots = Snapshots::open(directory.snapshots()?)?;
        let (log_progress, log_end) = (log.progress(), log.last().map(|last| last.index));
        let machine = StateMachine::open(snapshots.clone(), log.purged(), saved, log_progress.clone())?;
        let shared = machine.shared();
        let generation = directory.next_generation(shared.known_generation(id) + 1)?;
        let pending =
            Arc::new(PendingProposals::new(id, if is_planted(Bug::GenerationForgotten) { 1 } else { generation }));
        shared.deliver_to(pending.clone());
        let config = Arc::new(options::config(snapshot_every, timings)?);
        let liveness = PeerLiveness::new(id);
        let leader_contact = LeaderContact::new();
        let network = Network { transport: transport.clone(), liveness: liveness.clone(), log_progress };
        let raft = Raft::<M>::new(id, config, network, log, machine).await.map_err(core)?;
        let run = Run::new(id, clock.now_ms(), log_end, elect_if_alone(&raft, id).await?);
        let time = Arc::new(Timekeeper::new(id, clock, shared.clone(), raft.clone(), liveness.clone()));
        let tasks = tasks::Tasks {
            raft: &raft,
            shared: &shared,
            pending: &pending,
            transport: &transport,
            liveness: &liveness,
            leader_contact: &leader_contact,
            time: &time,
        };
        let disk = Disk { storage, directory };
        let started = tasks.start(timings, counters.clone(), snapshots, disk);
        let leader_lost = leader_contact.leader_lost();
        let peer = PeerHandle::new(raft.clone(), shared.clone(), started.arrivals, leader_contact, time.clone());
        Ok(Self {
            inner: Arc::new(Inner {
                id,
                run,
                peer,
                raft,
                shared,
                pending,
                leadership: started.leadership,
                leader_lost,
                counters,
                liveness,
                time,
                queue: started.queue,
                readers: started.readers,
                running: started.running,
            }),
        })
    }

    /// Creates a Raft group with this server as its only member. Returns `false` and does nothing
    /// if the server already belongs to a group.
    ///
    /// # Errors
    /// Returns [`OpenError::Core`] if openraft has stopped, or [`OpenError::Settings`] if it
    /// rejects the membership.
    pub async fn initialize(&self, peer: Peer) -> Result<bool, OpenError> {
        // Check first: otherwise openraft would log an error at every restart.
        if self.inner.raft.is_initialized().await.map_err(core)? {
            return Ok(false);
        }
        let founders = Peers::from([(self.inner.id, peer)]);
        match self.inner.raft.initialize(founders).await {
            Ok(()) => Ok(true),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(false),
            Err(RaftError::APIError(error)) => Err(OpenError::Settings(error.to_string())),
            Err(RaftError::Fatal(fatal)) => Err(core(fatal)),
        }
    }

    /// Waits until the local state contains every write that was acknowledged before the call. Do
    /// not serve requests before this returns: the state may be stale.
    ///
    /// # Errors
    /// Returns a [`ReadError`] if `within` elapses or this server stops.
    pub async fn wait_ready(&self, within: Duration) -> Result<(), ReadError> {
        self.linearizable_read(within, |_| ()).await
    }

    /// Subscribes to this server's leadership. The value is the Raft term while this server may act
    /// as leader, and `None` otherwise. While it is set, the local state contains everything
    /// committed in earlier terms.
    ///
    /// The value can be slightly stale. Use [`Consensus::propose_fenced`] for commands that must
    /// not be applied after the term has ended.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Option<u64>> {
        self.inner.leadership.clone()
    }

    /// Calls `look` with this server's state, which may lag behind the leader's. Use
    /// [`Consensus::linearizable_read`] instead to decide whether to release a secret. No log
    /// entries are applied while `look` runs, so keep it short.
    pub fn read<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        self.inner.shared.read_machine(look)
    }

    /// Performs a linearizable read: `look` sees every write that any server acknowledged before
    /// this call. The leader confirms its leadership with a quorum, and this server waits until it
    /// has caught up.
    ///
    /// # Errors
    /// Returns a [`ReadError`] if `within` elapses or this server stops.
    pub async fn linearizable_read<T>(&self, within: Duration, look: impl FnOnce(&M) -> T) -> Result<T, ReadError> {
        if is_planted(Bug::LocalRead) {
            return Ok(self.read(look));
        }
        let next_round = async {
            let (reader, caught_up) = oneshot::channel();
            self.inner.readers.send(reader).await.ok()?;
            caught_up.await.ok()
        };
        match tokio::time::timeout(within, next_round).await {
            Ok(Some(())) => Ok(self.read(look)),
            Ok(None) => Err(ReadError::Unavailable),
            Err(_) if self.status().leader.is_none() => Err(ReadError::NotLeader { leader: None }),
            Err(_) => Err(ReadError::TimedOut),
        }
    }

    /// Subscribes to future changes for which `concerns` returns true. To miss nothing, subscribe
    /// first and read the state afterwards. Keep `concerns` short: it runs while entries are
    /// applied.
    #[must_use]
    pub fn watch(&self, concerns: impl Fn(&M::Change) -> bool + Send + 'static) -> Changes<M> {
        self.inner.shared.watch(concerns)
    }

    /// Subscribes to this server's recent state hashes, oldest first. Each hash covers a range of
    /// log entries. Servers compare these hashes to detect that their states have diverged.
    #[must_use]
    pub fn checkpoints(&self) -> watch::Receiver<Arc<[Checkpoint]>> {
        self.inner.shared.checkpoints()
    }

    /// Returns this server's current Raft status.
    #[must_use]
    pub fn status(&self) -> Status {
        let Inner { raft, counters, liveness, time, leader_lost, .. } = self.inner.as_ref();
        let status = Status::new(&raft.metrics().borrow_watched(), counters, liveness, |server| time.offset(server));
        if status.role == Role::Follower && *leader_lost.borrow() {
            return Status { role: Role::Candidate, leader: None, ..status };
        }
        status
    }

    /// Returns whether this server is a voter according to its local membership.
    #[must_use]
    pub fn is_voter(&self) -> bool {
        let group = self.inner.raft.server_metrics();
        let group = group.borrow_watched();
        group.membership_config.membership().voter_ids().any(|voter| voter == group.id)
    }

    /// Returns the timestamp that a new log entry would get, in milliseconds since the Unix epoch.
    /// Use it to compare with times in the state.
    ///
    /// This time always advances and is never earlier than the state's latest timestamp. It may
    /// therefore be ahead of the wall clocks if they were once set wrong.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.inner.time.stamp().now_ms
    }

    /// Returns the local time in milliseconds since the Unix epoch, corrected if a quorum of the
    /// voters' clocks disagrees. Use it for certificates and anything else that is compared with
    /// clocks outside the fleet.
    #[must_use]
    pub fn clock_ms(&self) -> u64 {
        self.inner.time.clock_ms()
    }

    /// Returns the position of the last entry that this server has applied.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.inner.run.position(self.inner.shared.read().last_applied.map_or(0, |last| last.index))
    }

    /// Returns whether the log has lost the previously applied entry at position `seen`, for
    /// example because the data directory was rolled back.
    ///
    /// # Errors
    /// Returns a [`ReadError`] if this server is behind `seen` and cannot catch up before `within`
    /// elapses.
    pub async fn has_lost(&self, seen: LogPosition, within: Duration) -> Result<bool, ReadError> {
        if self.inner.run.started_without(seen) {
            return Ok(true);
        }
        if seen.index > self.position().index {
            self.wait_ready(within).await?;
        }
        Ok(seen.index > self.position().index)
    }

    /// Returns the number of times this server has started with its data directory, including this
    /// start.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.inner.pending.generation()
    }

    /// Returns the handle that serves Raft requests from other servers.
    #[must_use]
    pub fn peer(&self) -> PeerHandle<M> {
        self.inner.peer.clone()
    }

    /// Changes this server's state without going through the log, to simulate memory corruption.
    #[cfg(any(test, feature = "testing"))]
    pub fn tamper(&self, change: impl FnOnce(&mut M)) {
        self.inner.shared.tamper(change);
    }

    pub(super) fn queue(&self) -> &CommandQueue<M> {
        &self.inner.queue
    }

    pub(super) fn raft(&self) -> &Raft<M> {
        &self.inner.raft
    }

    /// Completes the pending requests, transfers leadership, saves a Raft snapshot so that the next
    /// start is quick, and closes the storage. Idempotent.
    pub async fn shutdown(&self) {
        let Some(mut parts) = self.inner.running.take() else { return };
        self.inner.queue.close();
        parts.drain_proposals().await;
        self.transfer_leadership_to_any().await;
        self.save_final_snapshot().await;
        parts.stop(self.inner.raft.clone()).await;
    }

    async fn save_final_snapshot(&self) {
        let raft = &self.inner.raft;
        let Some(applied) = raft.metrics().borrow_watched().last_applied else { return };
        if raft.metrics().borrow_watched().snapshot == Some(applied) || raft.trigger().snapshot().await.is_err() {
            return;
        }
        let saved =
            raft.wait(Some(STOP_WAIT_MAX)).metrics(|now| now.snapshot >= Some(applied), "the last snapshot").await;
        if saved.is_err() {
            tracing::warn!("failed to save a Raft snapshot at shutdown; the next start will replay the log");
        }
    }
}

/// Starts an election immediately if this server is the only voter. Returns whether it did.
async fn elect_if_alone<M: ReplicatedState>(raft: &Raft<M>, id: ServerId) -> Result<bool, OpenError> {
    let alone = raft.with_raft_state(move |state| state.membership_state.effective().voter_ids().eq([id]));
    if alone.await.map_err(core)? { raft.trigger().elect(false).await.map(|()| true).map_err(core) } else { Ok(false) }
}

fn core(fatal: impl std::error::Error + Send + Sync + 'static) -> OpenError {
    OpenError::Core(Box::new(fatal))
}

#[cfg(test)]
mod tests;
