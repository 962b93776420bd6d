//! Tracks each command from submission until its caller gets a reply.
//!
//! A server replies to a caller only after it has applied the command locally. The caller can
//! therefore read its own write on that server.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use muster_state::planted::{Bug, is_planted};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::batcher;
use super::client_sessions::ClientSessions;
use super::codec::{self, Rendered};
use super::error::ProposeError;
use super::handle::Consensus;
use super::machine::ReplicatedState;
use super::proposal::{Outcome, Proposal, ProposalId, WINDOW};
use super::types::ServerId;

impl<M: ReplicatedState> Consensus<M> {
    /// Proposes one command and waits up to `within` for its reply. Can be called on any server of
    /// the Raft group. On success, the command has been applied exactly once, and its effects are
    /// readable on this server.
    ///
    /// # Errors
    /// Returns a [`ProposeError`] if the command is rejected or times out. See
    /// [`ProposeError::may_retry`] for the errors that are safe to retry.
    pub async fn propose(&self, command: M::Command, within: Duration) -> Result<M::Reply, ProposeError> {
        self.propose_fenced(None, command, within).await
    }

    /// Proposes a command that is applied only in the term `fence`, if one is given. Use it for
    /// work that only the leader of that term may do.
    ///
    /// # Errors
    /// Returns [`ProposeError::Fenced`] if the term has ended, or any error of
    /// [`Consensus::propose`].
    pub async fn propose_fenced(
        &self,
        fence: Option<u64>,
        command: M::Command,
        within: Duration,
    ) -> Result<M::Reply, ProposeError> {
        let limit = batcher::COMMAND_BYTES_MAX;
        let command = Rendered::new(command).map_err(|_| ProposeError::Malformed)?;
        let bytes = command.bytes();
        if bytes > limit {
            return Err(ProposeError::TooLarge { bytes, limit });
        }
        let room = self.queue().room.clone().try_acquire_many_owned(batcher::queue_units(bytes));
        let room = room.map_err(|_| ProposeError::Overloaded)?;
        let (reply, answer) = oneshot::channel();
        let cancellation = Arc::new(Cancellation::default());
        let caller = Caller { reply, cancellation: cancellation.clone(), _room: room };
        self.queue().push(QueuedCommand { command, fence, caller })?;
        let answered = tokio::time::timeout(within, answer).await;
        match answered {
            Ok(Ok(answer)) => answer,
            // The command was already sent, so its outcome is unknown.
            _ if !is_planted(Bug::UnknownTakenForNothing) && !cancellation.cancel() => Err(ProposeError::TimedOut),
            Ok(Err(_)) => Err(ProposeError::Unavailable),
            Err(_) if !self.has_leader(within) => Err(ProposeError::NoLeader),
            Err(_) => Err(ProposeError::Overloaded),
        }
    }

    /// Returns whether this server knows of a leader. It counts itself as the leader only if a
    /// quorum has responded within the duration `within`, because openraft does not make a
    /// partitioned leader step down.
    fn has_leader(&self, within: Duration) -> bool {
        let status = self.status();
        let has_quorum = status.quorum_ack_age_ms.is_some_and(|silent_ms| Duration::from_millis(silent_ms) < within);
        status.leader.is_some_and(|leader| leader != status.id || has_quorum)
    }
}

/// The bounded queue of commands waiting for the proposer.
pub(super) struct CommandQueue<M: ReplicatedState> {
    /// The free capacity, in units of [`batcher::QUEUE_UNIT_BYTES`].
    pub(super) room: Arc<Semaphore>,
    /// Notified for each command that must not be delayed: see [`ReplicatedState::can_wait`].
    pub(super) urgent: Arc<Notify>,
    sender: RwLock<Option<mpsc::Sender<QueuedCommand<M>>>>,
}

impl<M: ReplicatedState> CommandQueue<M> {
    /// Creates a command queue, and the receiver from which the proposer task reads it.
    pub(super) fn new() -> (Self, mpsc::Receiver<QueuedCommand<M>>) {
        let units = batcher::QUEUE_BYTES_MAX / batcher::QUEUE_UNIT_BYTES;
        let (sender, receiver) = mpsc::channel(units);
        (
            Self { room: Arc::new(Semaphore::new(units)), urgent: Arc::default(), sender: RwLock::new(Some(sender)) },
            receiver,
        )
    }

    fn push(&self, waiting: QueuedCommand<M>) -> Result<(), ProposeError> {
        let sender = self.sender.read().unwrap_or_else(PoisonError::into_inner);
        let is_urgent = !waiting.command.can_wait();
        // The channel has a slot for each capacity unit, so it is never full.
        sender.as_ref().and_then(|sender| sender.try_send(waiting).ok()).ok_or(ProposeError::Unavailable)?;
        if is_urgent {
            self.urgent.notify_one();
        }
        Ok(())
    }

    /// Closes the queue, so that further commands are rejected.
    pub(super) fn close(&self) {
        self.sender.write().unwrap_or_else(PoisonError::into_inner).take();
    }
}

/// A queued command that is not yet part of a proposal.
pub(super) struct QueuedCommand<M: ReplicatedState> {
    pub(super) command: Rendered<M>,
    /// The only term in which the command may be applied.
    pub(super) fence: Option<u64>,
    pub(super) caller: Caller<M>,
}

/// A caller that waits for a reply.
pub(super) struct Caller<M: ReplicatedState> {
    pub(super) reply: oneshot::Sender<Result<M::Reply, ProposeError>>,
    cancellation: Arc<Cancellation>,
    /// The queue capacity reserved for the caller's command. It is released when the command
    /// completes.
    _room: OwnedSemaphorePermit,
}

impl<M: ReplicatedState> Caller<M> {
    /// Releases the caller's queue capacity, then sends the result.
    pub(super) fn answer(self, answer: Result<M::Reply, ProposeError>) {
        let Self { reply, _room, .. } = self;
        drop(_room);
        // The caller may have been cancelled.
        let _ = reply.send(answer);
    }

    /// Marks the command as sent. Returns false if its caller has already cancelled it.
    fn claim(&self) -> bool {
        !self.reply.is_closed() && self.cancellation.send()
    }
}

/// Lets a caller cancel its command as long as the command was not sent.
#[derive(Debug, Default)]
struct Cancellation(AtomicU8);

impl Cancellation {
    const QUEUED: u8 = 0;
    const SENT: u8 = 1;
    const CANCELLED: u8 = 2;

    /// Cancels the command. Returns false if it was already sent, in which case it may still be
    /// applied.
    fn cancel(&self) -> bool {
        self.swap(Self::QUEUED, Self::CANCELLED)
    }

    /// Marks the command as sent. Returns false if it was cancelled before.
    fn send(&self) -> bool {
        self.swap(Self::QUEUED, Self::SENT) || self.0.load(Ordering::Acquire) == Self::SENT
    }

    fn swap(&self, from: u8, to: u8) -> bool {
        self.0.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

/// This server's proposals that have no reply yet.
pub(super) struct PendingProposals<M: ReplicatedState> {
    server: ServerId,
    generation: u64,
    proposals: Mutex<Proposals<M>>,
}

struct Proposals<M: ReplicatedState> {
    next: u64,
    owed: BTreeMap<u64, Pending<M>>,
}

/// A proposal and its callers, in the order of its commands.
struct Pending<M: ReplicatedState> {
    proposal: Proposal<M>,
    fence: Option<u64>,
    callers: Vec<Caller<M>>,
    delivery: Delivery,
}

/// Whether a proposal may have reached another server. If so, its cancelled commands must not be
/// removed, because replies could then go to the wrong callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    /// No other server has received the proposal.
    NotSent,
    /// The proposal was sent to a leader exactly once, so a rejection by that leader proves that it
    /// was not applied.
    SentOnce,
    /// The proposal may have been appended to some server's Raft log.
    Unknown,
}

impl<M: ReplicatedState> Pending<M> {
    /// Prepares the proposal for sending by removing cancelled commands. Returns false if no caller
    /// is still waiting.
    fn claim(&mut self) -> bool {
        if self.delivery != Delivery::NotSent {
            return self.callers.iter().any(|caller| !caller.reply.is_closed());
        }
        let wanted: Vec<bool> = self.callers.iter().map(Caller::claim).collect();
        if wanted.iter().any(|wanted| !wanted) {
            let mut kept = wanted.iter();
            self.callers.retain(|_| kept.next() == Some(&true));
            let commands = self.proposal.commands.iter().zip(&wanted).filter(|(_, wanted)| **wanted);
            // Cannot fail: the command was serialised before.
            let commands = commands.filter_map(|(command, _)| Rendered::new(command.clone()).ok()).collect();
            self.proposal = codec::pack(self.proposal.id, commands);
        }
        !self.callers.is_empty()
    }

    fn answer(self, outcome: &Outcome<M>) {
        match outcome.replies() {
            // Should never happen. The check ensures that no caller gets another caller's reply.
            Ok(replies) if replies.len() != self.callers.len() => {
                tracing::error!(
                    replies = replies.len(),
                    callers = self.callers.len(),
                    "a proposal's reply count does not match its caller count"
                );
                self.refuse(&ProposeError::TimedOut);
            }
            Ok(replies) => {
                let mut replies: Vec<&M::Reply> = replies.iter().collect();
                if is_planted(Bug::AnswersMixedUp) {
                    replies.reverse();
                }
                for (caller, reply) in self.callers.into_iter().zip(replies) {
                    caller.answer(Ok(reply.clone()));
                }
            }
            Err(error) => self.refuse(&error),
        }
    }

    fn refuse(self, error: &ProposeError) {
        for caller in self.callers {
            caller.answer(Err(error.clone()));
        }
    }
}

impl<M: ReplicatedState> PendingProposals<M> {
    /// Creates an empty set of proposals for `server`. `generation` is the number of times that
    /// server has started.
    pub(super) fn new(server: ServerId, generation: u64) -> Self {
        let proposals = Proposals { next: 1, owed: BTreeMap::new() };
        Self { server, generation, proposals: Mutex::new(proposals) }
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    fn proposals(&self) -> MutexGuard<'_, Proposals<M>> {
        // Nothing is awaited and nothing can panic while the lock is held.
        self.proposals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether another proposal may be created. Its sequence number must be less than
    /// [`WINDOW`] above that of the oldest pending proposal.
    pub(super) fn has_room(&self) -> bool {
        let proposals = self.proposals();
        proposals.owed.keys().next().is_none_or(|first_pending| proposals.next < first_pending + WINDOW)
    }

    /// Returns whether no proposal is pending.
    pub(super) fn is_empty(&self) -> bool {
        self.proposals().owed.is_empty()
    }

    /// Packs commands into one proposal and returns its sequence number. `fence`, if set, is the
    /// only Raft term in which they may be applied.
    pub(super) fn pack(&self, fence: Option<u64>, waiting: Vec<QueuedCommand<M>>) -> u64 {
        let mut commands = Vec::with_capacity(waiting.len());
        let mut callers = Vec::with_capacity(waiting.len());
        for one in waiting {
            commands.push(one.command);
            callers.push(one.caller);
        }
        let mut proposals = self.proposals();
        let sequence = proposals.next;
        proposals.next += 1;
        let first_pending = proposals.owed.keys().next().copied().unwrap_or(sequence);
        let id = ProposalId { server: self.server, generation: self.generation, sequence, first_pending };
        let proposal = codec::pack(id, commands);
        proposals.owed.insert(sequence, Pending { proposal, fence, callers, delivery: Delivery::NotSent });
        sequence
    }

    /// Returns the proposal to send, and the Raft term to which it is restricted, if any. Returns
    /// `None` if the proposal has completed or no caller is still waiting.
    pub(super) fn send(&self, sequence: u64) -> Option<(Option<u64>, Proposal<M>)> {
        let mut proposals = self.proposals();
        let owed = proposals.owed.get_mut(&sequence)?;
        if owed.claim() {
            return Some((owed.fence, owed.proposal.clone()));
        }
        proposals.owed.remove(&sequence);
        None
    }

    /// Records that a proposal is being sent to another server.
    pub(super) fn mark_sent(&self, sequence: u64) {
        if let Some(owed) = self.proposals().owed.get_mut(&sequence) {
            let is_first = owed.delivery == Delivery::NotSent;
            owed.delivery = if is_first { Delivery::SentOnce } else { Delivery::Unknown };
        }
    }

    /// Records that a proposal was not appended to this server's log. If it was never sent to
    /// another server, its commands become cancellable again.
    pub(super) fn mark_not_appended(&self, sequence: u64) {
        let mut proposals = self.proposals();
        if let Some(owed) = proposals.owed.get_mut(&sequence).filter(|owed| owed.delivery == Delivery::NotSent) {
            for caller in &owed.callers {
                caller.cancellation.swap(Cancellation::SENT, Cancellation::QUEUED);
            }
        }
    }

    /// Records that another server may have written the proposal to a log.
    pub(super) fn mark_outcome_unknown(&self, sequence: u64) {
        if let Some(owed) = self.proposals().owed.get_mut(&sequence) {
            owed.delivery = Delivery::Unknown;
        }
    }

    /// Fails a proposal with `error`. If the proposal may already be in a Raft log, fails it with
    /// [`ProposeError::TimedOut`] instead, because it could still be applied.
    pub(super) fn refuse(&self, sequence: u64, error: &ProposeError) {
        let owed = self.proposals().owed.remove(&sequence);
        if let Some(owed) = owed {
            let unclear = owed.delivery == Delivery::Unknown;
            owed.refuse(if unclear { &ProposeError::TimedOut } else { error });
        }
    }

    /// Fails all pending proposals because this server is stopping. Those already sent may still be
    /// applied.
    pub(super) fn close(&self) {
        for (_, owed) in std::mem::take(&mut self.proposals().owed) {
            for caller in owed.callers {
                let was_never_sent = caller.cancellation.cancel();
                caller.answer(Err(if was_never_sent { ProposeError::Unavailable } else { ProposeError::TimedOut }));
            }
        }
    }

    /// Returns whether a proposal was made by this server since it started.
    pub(super) fn is_own(&self, id: &ProposalId) -> bool {
        id.server == self.server && id.generation == self.generation
    }

    /// Delivers a proposal's outcome to its callers. Call this only after the proposal's writes are
    /// visible to readers.
    pub(super) fn complete(&self, sequence: u64, outcome: &Outcome<M>) {
        let owed = self.proposals().owed.remove(&sequence);
        if let Some(owed) = owed {
            owed.answer(outcome);
        }
    }

    /// Completes pending proposals with the replies stored in `sessions`, which come from a Raft
    /// snapshot sent by the leader.
    pub(super) fn complete_from(&self, sessions: &ClientSessions<M>) {
        let Some(session) = sessions.servers.get(&self.server).filter(|session| session.generation == self.generation)
        else {
            return;
        };
        for (sequence, replies) in &session.replies {
            self.complete(*sequence, &Outcome::Done(replies.clone()));
        }
    }
}

#[cfg(test)]
mod tests;
