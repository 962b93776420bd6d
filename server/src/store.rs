//! The state store: the server's interface to the Raft-replicated state. It accepts typed commands
//! and returns typed replies or refusals.

mod cluster_queue;
mod full_scans;
mod journal;
mod keyed_watch;
mod quorum_contact;
#[cfg(test)]
pub(crate) mod testing;

use std::{
    ops::Deref,
    time::{Duration, Instant},
};

pub(crate) use cluster_queue::{ClusterQueue, DueClusters};
pub(crate) use full_scans::{FullScans, full_scan_interval};
pub use journal::{Journal, Revision};
use keyed_watch::{KeyedWatch, KeyedWatches};
use muster_state::{Change, ClusterId, CommandEnvelope, NodeId, Refusal, Reply, Request, Stamp, State, TypedCommand};
use quorum_contact::Confirmed;
use tokio::sync::watch;
use tracing::Instrument as _;

use crate::telemetry::metrics::{self, Proposal};
use crate::telemetry::traces;
use muster_consensus::{Changes, Consensus};
use muster_storage::process;

pub use muster_consensus::{
    Checkpoint, LogPosition, Member, MembershipError, Peer, QuorumMargin, ReadError, Role, Status,
};

/// Timeout for a proposal. It is longer than a leader failover and shorter than a client's timeout,
/// so that the client gets a "no leader" error instead of timing out.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a quorum read. Like the proposal timeout, it is longer than a failover and shorter
/// than a client's timeout.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// A handle to the replicated state store. Cheap to clone. It adds typed commands, timeouts and
/// watches to this server's [`Consensus`], and dereferences to it for other methods (`read`,
/// `status`, `now_ms`, …).
#[derive(Clone)]
pub struct StateStore {
    consensus: Consensus<State>,
    watches: KeyedWatches,
    confirmed: Confirmed,
    /// The only Raft term in which commands proposed through this handle may be applied. `None`
    /// allows any term.
    fence: Option<u64>,
}

/// An error from proposing a command.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// The state machine rejected the command. The result is the same on every replica.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The command was not committed to the Raft log, or its outcome is unknown.
    #[error(transparent)]
    Consensus(#[from] muster_consensus::ProposeError),
}

impl ProposeError {
    /// Checks whether the proposal timed out, in which case it may still have been applied.
    pub fn outcome_is_unknown(&self) -> bool {
        matches!(self, Self::Consensus(muster_consensus::ProposeError::TimedOut))
    }

    /// Checks whether the command was rejected, and so not applied, because it was restricted to a
    /// Raft term that has ended.
    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Consensus(muster_consensus::ProposeError::Fenced))
    }

    /// Returns the machine-readable reason code for clients, such as `NoLeader`.
    pub fn reason_code(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => refusal.reason_code(),
            Self::Consensus(muster_consensus::ProposeError::NoLeader) => "NoLeader",
            Self::Consensus(muster_consensus::ProposeError::Fenced) => "Fenced",
            Self::Consensus(muster_consensus::ProposeError::Overloaded) => "Overloaded",
            Self::Consensus(muster_consensus::ProposeError::Unavailable) => "Stopping",
            Self::Consensus(muster_consensus::ProposeError::TooLarge { .. }) => "TooLarge",
            Self::Consensus(muster_consensus::ProposeError::Malformed) => "Malformed",
            Self::Consensus(muster_consensus::ProposeError::TimedOut) => "OutcomeUnknown",
        }
    }
}

impl StateStore {
    /// Creates the store and spawns the task that notifies watchers. Requires a Tokio runtime.
    pub fn new(consensus: Consensus<State>) -> Self {
        let watches = KeyedWatches::default();
        process::spawn(watches.clone().run(consensus.watch(KeyedWatches::concerns)));
        Self { consensus, watches, confirmed: Confirmed::default(), fence: None }
    }

    /// Returns a handle whose commands are applied only during the Raft term `term`, and rejected
    /// in any other term.
    #[must_use]
    pub fn as_leader(&self, term: u64) -> Self {
        Self { fence: Some(term), ..self.clone() }
    }

    /// Checks whether this server, as far as it knows, still leads the term of a handle from [`Self::as_leader`].
    pub fn is_in_own_term(&self) -> bool {
        self.fence.is_some() && *self.leadership().borrow() == self.fence
    }

    /// Proposes an internal command and waits for its reply. It is not deduplicated, so it must be
    /// idempotent.
    pub async fn propose<V: TypedCommand>(&self, command: V) -> Result<V::Reply, ProposeError> {
        self.execute(None, command).await
    }

    /// Proposes a client's command, deduplicated by `request`: a retry gets the same reply and is
    /// not applied again.
    pub async fn propose_for<V: TypedCommand>(&self, request: Request, command: V) -> Result<V::Reply, ProposeError> {
        self.execute(Some(request), command).await
    }

    /// Applies a client's command to a copy of this server's state, and returns that copy. Proposes nothing.
    ///
    /// # Errors
    /// Returns the refusal that a proposal would get.
    pub fn dry_run<V: TypedCommand>(&self, request: Request, command: V) -> Result<Box<State>, ProposeError> {
        let stamp = Stamp { now_ms: self.now_ms() };
        let mut copy = self.read(|state| Box::new(state.clone()));
        State::apply(&mut copy, stamp, CommandEnvelope { request: Some(request), command: command.into() }).reply?;
        Ok(copy)
    }

    /// Runs `work` once for each Raft term in which this server is the leader, passing it a handle
    /// whose commands are applied only in that term. Cancels the work when the term ends. Returns
    /// when the server stops.
    pub async fn while_leading<W: Future<Output = ()>>(&self, mut work: impl FnMut(Self) -> W) {
        let mut leadership = self.leadership();
        loop {
            let term = *leadership.borrow_and_update();
            let working = async {
                if let Some(term) = term {
                    work(self.as_leader(term)).await;
                }
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                changed = leadership.changed() => if changed.is_err() { return },
                () = working => {}
            }
        }
    }

    async fn execute<V: TypedCommand>(&self, request: Option<Request>, command: V) -> Result<V::Reply, ProposeError> {
        let id = request.as_ref().map(|request| request.id.clone()).unwrap_or_default();
        let reply = self.submit(CommandEnvelope { request, command: command.into() }).await?;
        // The reply has the wrong type if one request ID was used for two different commands with
        // the same body.
        Ok(V::reply(reply).ok_or(Refusal::RequestReused(id))?)
    }

    /// Submits a command to Raft and waits for its reply. Rejects the command up front if some
    /// server's binary may be too old to apply it.
    async fn submit(&self, envelope: CommandEnvelope) -> Result<Reply, ProposeError> {
        let started = Instant::now();
        let span = traces::command(envelope.command.name());
        let outcome = match self.read(|state| state.check_version(&envelope.command)) {
            Ok(()) => self.propose_fenced(self.fence, envelope, PROPOSE_TIMEOUT).instrument(span.clone()).await,
            Err(refusal) => Ok(Err(refusal)),
        };
        let result = match &outcome {
            Ok(Ok(_)) => Proposal::Done,
            Ok(Err(_)) => Proposal::Refused,
            Err(_) => Proposal::Failed,
        };
        if outcome.is_ok() {
            self.record_quorum_contact(started);
        }
        span.record("result", tracing::field::debug(result));
        metrics::proposal(result, started.elapsed());
        Ok(outcome??)
    }

    /// Runs `reader` on a state that includes every write acknowledged before this call. Works on any
    /// server, and costs one quorum round trip.
    pub async fn linearizable_read<T>(&self, reader: impl FnOnce(&State) -> T) -> Result<T, ReadError> {
        self.read_within(READ_TIMEOUT, reader).await
    }

    async fn read_within<T>(&self, within: Duration, reader: impl FnOnce(&State) -> T) -> Result<T, ReadError> {
        let started = Instant::now();
        let read = self.consensus.linearizable_read(within, reader).await?;
        self.record_quorum_contact(started);
        Ok(read)
    }

    /// Watches for future changes that match `concerns`. To avoid missing a change, create the
    /// watch before reading the state.
    ///
    /// `concerns` runs on every change in the fleet, so do not create such a watch per node or cluster.
    pub fn watch(&self, concerns: impl Fn(&Change) -> bool + Send + 'static) -> Watch {
        Watch(Subscription::Filtered(self.consensus.watch(concerns)))
    }

    /// Waits until `reader` returns `Some`. Evaluates it immediately and after each change that
    /// matches `concerns`.
    ///
    /// # Errors
    /// Returns [`Stopped`] if the server shuts down first.
    pub async fn until<T>(
        &self,
        concerns: impl Fn(&Change) -> bool + Send + 'static,
        reader: impl Fn(&State) -> Option<T>,
    ) -> Result<T, Stopped> {
        self.read_until(self.watch(concerns), reader).await
    }

    /// Waits like [`Self::until`], for a `reader` that depends on one cluster: see [`Self::watch_cluster`].
    ///
    /// # Errors
    /// Returns [`Stopped`] if the server shuts down first.
    pub async fn until_in_cluster<T>(
        &self,
        id: &ClusterId,
        reader: impl Fn(&State) -> Option<T>,
    ) -> Result<T, Stopped> {
        self.read_until(self.watch_cluster(id), reader).await
    }

    async fn read_until<T>(&self, mut watch: Watch, reader: impl Fn(&State) -> Option<T>) -> Result<T, Stopped> {
        loop {
            if let Some(found) = self.read(&reader) {
                return Ok(found);
            }
            watch.changed().await?;
        }
    }

    /// Watches for future changes to one node or to any server. To avoid missing a change, create
    /// the watch before reading the state.
    pub fn watch_node(&self, id: &NodeId) -> Watch {
        Watch(Subscription::Keyed(self.watches.watch(Change::Node(id.clone()))))
    }

    /// Watches for future changes to a cluster's record, nodes, bootstrap tokens and operations, and to
    /// the records of the fleet and its servers.
    pub fn watch_cluster(&self, id: &ClusterId) -> Watch {
        Watch(Subscription::Keyed(self.watches.watch(Change::InCluster(id.clone()))))
    }

    /// Sleeps for a time that grows with the size of a cluster. A controller that scans the cluster after each
    /// change calls this in between, so that one scan covers many changes.
    pub async fn pause_between_scans(&self, id: &ClusterId) {
        // These scans read tokens, which takes a fraction of the time of a plan.
        tokio::time::sleep(full_scan_interval(self.read(|state| state.node_count(id))) / 5).await;
    }

    /// Watches for future changes to a cluster's own record.
    pub fn watch_cluster_record(&self, id: &ClusterId) -> Watch {
        Watch(Subscription::Keyed(self.watches.watch(Change::Cluster(id.clone()))))
    }

    /// Watches for future changes to fleet-wide records, such as CAs, data keys and users. The
    /// receiver is not notified after the server has stopped.
    pub fn watch_fleet(&self) -> watch::Receiver<()> {
        self.watches.watch_fleet()
    }

    /// Returns the journal of recent changes, which lets clients resume watches.
    pub fn journal(&self) -> &Journal {
        &self.watches.journal
    }
}

impl Deref for StateStore {
    type Target = Consensus<State>;

    fn deref(&self) -> &Consensus<State> {
        &self.consensus
    }
}

/// A subscription to state changes.
pub struct Watch(Subscription);

enum Subscription {
    Filtered(Changes<State>),
    Keyed(KeyedWatch),
}

/// The error returned by a watch when the server is shutting down.
#[derive(Debug, thiserror::Error)]
#[error("the server is stopping")]
pub struct Stopped;

impl Watch {
    /// Waits until a matching change occurs, or until changes were missed. Multiple changes are
    /// coalesced into one notification.
    pub async fn changed(&mut self) -> Result<(), Stopped> {
        match &mut self.0 {
            Subscription::Keyed(watch) => watch.changed().await,
            Subscription::Filtered(changes) => {
                changes.next().await.ok_or(Stopped)?;
                changes.skip();
                Ok(())
            }
        }
    }

    /// Waits for the next change, but at most for `limit`.
    ///
    /// # Errors
    /// Returns [`Stopped`] if the server is stopping.
    pub async fn changed_or_elapsed(&mut self, limit: Duration) -> Result<(), Stopped> {
        tokio::time::timeout(limit, self.changed()).await.unwrap_or(Ok(()))
    }
}
