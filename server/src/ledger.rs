//! The replicated truth as the rest of the server uses it: typed commands in, typed replies and
//! refusals out.

mod confirmed;
mod journal;
mod node_watch;
#[cfg(test)]
pub(crate) mod testing;

use std::{
    ops::Deref,
    time::{Duration, Instant},
};

use confirmed::Confirmed;
pub use journal::{Journal, Revision};
use muster_state::{Change, CommandEnvelope, NodeId, Refusal, Reply, Request, State, TypedCommand};
pub use node_watch::NodeWatch;
use node_watch::NodeWatches;
use tokio::sync::watch;
use tracing::Instrument as _;

use crate::web::metrics::{self, Proposal};
use crate::web::traces;
use muster_consensus::{Changes, Consensus};
use muster_storage::process;

pub use muster_consensus::{Checkpoint, LogPosition, Margin, Member, MembershipError, Peer, ReadError, Role, Status};

/// How long a command may wait for its reply. It is longer than a fail-over and shorter than a
/// client's timeout, so that the client is told that there is no leader instead of hearing nothing.
const PROPOSE_WITHIN: Duration = Duration::from_secs(5);

/// How long a read waits for a majority, for the same reasons.
const READ_WITHIN: Duration = Duration::from_secs(5);

/// Handle to the replicated truth; cheap to clone. It adds typed commands, deadlines and watches to
/// this server's [`Consensus`], whose other methods (`read`, `status`, `now_ms`, …) it has too.
#[derive(Clone)]
pub struct Ledger {
    consensus: Consensus<State>,
    watches: NodeWatches,
    confirmed: Confirmed,
    /// The only term in which its commands may be carried out.
    fence: Option<u64>,
}

/// Why a command was not carried out.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// The state refused it; every replica agrees.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// It did not get through the log.
    #[error(transparent)]
    Consensus(#[from] muster_consensus::ProposeError),
}

impl ProposeError {
    /// It may have been carried out all the same.
    pub fn outcome_is_unknown(&self) -> bool {
        matches!(self, Self::Consensus(muster_consensus::ProposeError::TimedOut))
    }

    /// Another server leads by now; nothing was carried out.
    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Consensus(muster_consensus::ProposeError::Fenced))
    }

    /// The reason for clients, one of a fixed set of words.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => refusal.word(),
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

impl Ledger {
    /// A ledger over this server's consensus. Call it within a runtime: a task of it wakes those
    /// who watch a node.
    pub fn new(consensus: Consensus<State>) -> Self {
        let watches = NodeWatches::default();
        process::spawn(watches.clone().run(consensus.watch(NodeWatches::concerns)));
        Self { consensus, watches, confirmed: Confirmed::default(), fence: None }
    }

    /// A ledger for the leader's work in `term`. Its commands are carried out in that term or not
    /// at all.
    #[must_use]
    pub fn as_leader(&self, term: u64) -> Self {
        Self { fence: Some(term), ..self.clone() }
    }

    /// Carries out one of Muster's own commands, which are safe to repeat.
    pub async fn propose<V: TypedCommand>(&self, command: V) -> Result<V::Reply, ProposeError> {
        self.carry_out(None, command).await
    }

    /// Carries out a caller's command idempotently: a retry gets the same reply and is not executed
    /// again.
    pub async fn propose_for<V: TypedCommand>(&self, request: Request, command: V) -> Result<V::Reply, ProposeError> {
        self.carry_out(Some(request), command).await
    }

    /// Runs `work` in each term in which this server leads, with a ledger whose commands are
    /// carried out in that term only, and ends it when the term does. Returns when the server
    /// stops.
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

    async fn carry_out<V: TypedCommand>(&self, request: Option<Request>, command: V) -> Result<V::Reply, ProposeError> {
        let id = request.as_ref().map(|request| request.id.clone()).unwrap_or_default();
        let reply = self.submit(CommandEnvelope { request, command: command.into() }).await?;
        // The reply has the wrong type if one request id was used for two different commands with
        // the same body.
        Ok(V::reply(reply).ok_or(Refusal::RequestReused(id))?)
    }

    /// Proposes a command and waits for its reply. One that some server may not know yet is refused
    /// here, and never enters the log. It is not generic, so that it is compiled once.
    async fn submit(&self, envelope: CommandEnvelope) -> Result<Reply, ProposeError> {
        let began = Instant::now();
        let span = traces::command(envelope.command.name());
        let outcome = match self.read(|state| state.check_version(&envelope.command)) {
            Ok(()) => self.propose_fenced(self.fence, envelope, PROPOSE_WITHIN).instrument(span.clone()).await,
            Err(refusal) => Ok(Err(refusal)),
        };
        let result = match &outcome {
            Ok(Ok(_)) => Proposal::Done,
            Ok(Err(_)) => Proposal::Refused,
            Err(_) => Proposal::Failed,
        };
        if outcome.is_ok() {
            self.note_majority(began);
        }
        span.record("result", tracing::field::debug(result));
        metrics::proposal(result, began.elapsed());
        Ok(outcome??)
    }

    /// Looks at state that holds everything acknowledged by anyone before this call (a quorum
    /// round), on any server.
    pub async fn linearizable_read<T>(&self, look: impl FnOnce(&State) -> T) -> Result<T, ReadError> {
        self.read_within(READ_WITHIN, look).await
    }

    async fn read_within<T>(&self, within: Duration, look: impl FnOnce(&State) -> T) -> Result<T, ReadError> {
        let began = Instant::now();
        let read = self.consensus.linearizable_read(within, look).await?;
        self.note_majority(began);
        Ok(read)
    }

    /// Watches the changes for which `concerns` holds, from now on. Other changes do not wake the
    /// watcher. To miss nothing, watch first and read after.
    pub fn watch(&self, concerns: impl Fn(&Change) -> bool + Send + 'static) -> Watch {
        Watch { changes: self.consensus.watch(concerns) }
    }

    /// Waits until `look` finds something. It looks at once, and after each change that `concerns`
    /// picks.
    ///
    /// # Errors
    /// [`Stopped`].
    pub async fn until<T>(
        &self,
        concerns: impl Fn(&Change) -> bool + Send + 'static,
        look: impl Fn(&State) -> Option<T>,
    ) -> Result<T, Stopped> {
        let mut watch = self.watch(concerns);
        loop {
            if let Some(found) = self.read(&look) {
                return Ok(found);
            }
            watch.changed().await?;
        }
    }

    /// Watches one node from now on. Only changes of that node and of the servers wake the watcher.
    /// To miss nothing, watch first and read after.
    pub fn watch_node(&self, id: &NodeId) -> NodeWatch {
        self.watches.watch(id.clone())
    }

    /// Watches the fleet's own records, including its operators, from now on. Only their changes
    /// wake the watcher. After the server has stopped, it is never woken.
    pub fn watch_fleet(&self) -> watch::Receiver<()> {
        self.watches.watch_fleet()
    }

    /// What has changed of late.
    pub fn journal(&self) -> &Journal {
        &self.watches.journal
    }
}

impl Deref for Ledger {
    type Target = Consensus<State>;

    fn deref(&self) -> &Consensus<State> {
        &self.consensus
    }
}

/// A watch on changes.
pub struct Watch {
    changes: Changes<State>,
}

/// The server is stopping: nothing more will change.
#[derive(Debug, thiserror::Error)]
#[error("the server is stopping")]
pub struct Stopped;

impl Watch {
    /// Waits until something of concern changed, or until changes were missed and it may have.
    /// Several changes are told as one.
    pub async fn changed(&mut self) -> Result<(), Stopped> {
        self.changes.next().await.ok_or(Stopped)?;
        self.mark_seen();
        Ok(())
    }

    /// The changes so far wake this watcher no more. Read the state afterwards.
    pub fn mark_seen(&mut self) {
        self.changes.skip();
    }
}
