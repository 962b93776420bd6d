//! A command from its caller to its reply: it is queued, packed into a proposal, and answered.
//!
//! Replies come with the log: when an entry is applied, the callers of this server's proposals in
//! it are answered. So a caller that has its reply can also read what it wrote, on any server.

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
use super::machine::Machine;
use super::proposal::{Outcome, Proposal, ProposalId, WINDOW};
use super::types::ServerId;

impl<M: Machine> Consensus<M> {
    /// Proposes one command and waits up to `within` for its reply. Works on any server of the
    /// group. The command is applied once, and its effects are readable here when the reply
    /// arrives.
    ///
    /// # Errors
    /// [`ProposeError`]; [`ProposeError::may_retry`] tells which errors are safe to retry.
    pub async fn propose(&self, command: M::Command, within: Duration) -> Result<M::Reply, ProposeError> {
        self.propose_fenced(None, command, within).await
    }

    /// The same with a fence, for work that only the leader of that term does: if the term is over
    /// when the command is applied, it is not carried out.
    ///
    /// # Errors
    /// [`ProposeError::Fenced`] and those of [`Consensus::propose`].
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
        let room = self.queue().room.clone().try_acquire_many_owned(batcher::room_units(bytes));
        let room = room.map_err(|_| ProposeError::Overloaded)?;
        let (reply, answer) = oneshot::channel();
        let cancellation = Arc::new(Cancellation::default());
        let caller = Caller { reply, cancellation: cancellation.clone(), _room: room };
        self.queue().push(Waiting { command, fence, caller })?;
        let answered = tokio::time::timeout(within, answer).await;
        match answered {
            Ok(Ok(answer)) => answer,
            // The command was already sent, so its outcome is unknown.
            _ if !is_planted(Bug::UnknownTakenForNothing) && !cancellation.cancel() => Err(ProposeError::TimedOut),
            Ok(Err(_)) => Err(ProposeError::Unavailable),
            Err(_) if !self.is_led(within) => Err(ProposeError::NoLeader),
            Err(_) => Err(ProposeError::Overloaded),
        }
    }

    /// Whether the group has a leader, as far as this server knows. This server itself counts only
    /// if a majority answered it in the last `within`: a partitioned leader still believes that it
    /// leads, but sends no proposals.
    fn is_led(&self, within: Duration) -> bool {
        let status = self.status();
        let has_majority = status.quorum_ack_age_ms.is_some_and(|silent_ms| Duration::from_millis(silent_ms) < within);
        status.leader.is_some_and(|leader| leader != status.id || has_majority)
    }
}

/// The queue of commands for the proposer, until it is closed.
pub(super) struct CommandQueue<M: Machine> {
    /// Units of [`batcher::ROOM_BYTES`] that no waiting command holds.
    pub(super) room: Arc<Semaphore>,
    /// Notified for each command that cannot wait: see [`Machine::can_wait`].
    pub(super) urgent: Arc<Notify>,
    sender: RwLock<Option<mpsc::Sender<Waiting<M>>>>,
}

impl<M: Machine> CommandQueue<M> {
    /// Returns the queue and the proposer's end of it.
    pub(super) fn new() -> (Self, mpsc::Receiver<Waiting<M>>) {
        let units = batcher::ROOM_BYTES / batcher::ROOM_UNIT_BYTES;
        let (sender, receiver) = mpsc::channel(units);
        (
            Self { room: Arc::new(Semaphore::new(units)), urgent: Arc::default(), sender: RwLock::new(Some(sender)) },
            receiver,
        )
    }

    fn push(&self, waiting: Waiting<M>) -> Result<(), ProposeError> {
        let sender = self.sender.read().unwrap_or_else(PoisonError::into_inner);
        let is_urgent = !waiting.command.can_wait();
        // It has a place for each unit of room, so it is never full.
        sender.as_ref().and_then(|sender| sender.try_send(waiting).ok()).ok_or(ProposeError::Unavailable)?;
        if is_urgent {
            self.urgent.notify_one();
        }
        Ok(())
    }

    /// Takes no more commands.
    pub(super) fn close(&self) {
        self.sender.write().unwrap_or_else(PoisonError::into_inner).take();
    }
}

/// A command that is in no proposal yet.
pub(super) struct Waiting<M: Machine> {
    pub(super) command: Rendered<M>,
    /// The only term it may be carried out in.
    pub(super) fence: Option<u64>,
    pub(super) caller: Caller<M>,
}

/// A caller that waits for a reply.
pub(super) struct Caller<M: Machine> {
    pub(super) reply: oneshot::Sender<Result<M::Reply, ProposeError>>,
    cancellation: Arc<Cancellation>,
    /// Its share of [`batcher::ROOM_BYTES`], until it is answered.
    _room: OwnedSemaphorePermit,
}

impl<M: Machine> Caller<M> {
    /// Releases the caller's room in the queue, then sends the answer.
    pub(super) fn answer(self, answer: Result<M::Reply, ProposeError>) {
        let Self { reply, _room, .. } = self;
        drop(_room);
        // Whoever asked may have gone.
        let _ = reply.send(answer);
    }

    /// Marks the command as sent. Returns false if its caller gave up before.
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

    /// Cancels the command. Returns false if it was sent before: it may yet be carried out.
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

/// This server's proposals without a reply.
pub(super) struct PendingProposals<M: Machine> {
    server: ServerId,
    generation: u64,
    proposals: Mutex<Proposals<M>>,
}

struct Proposals<M: Machine> {
    next: u64,
    owed: BTreeMap<u64, Pending<M>>,
}

/// A proposal and its callers, in the order of its commands.
struct Pending<M: Machine> {
    proposal: Proposal<M>,
    fence: Option<u64>,
    callers: Vec<Caller<M>>,
    delivery: Delivery,
}

/// How far a proposal has been sent. Once another server may have it, it is only resent unchanged:
/// with different commands under the same number, replies could go to the wrong callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    /// This server only.
    NotSent,
    /// Sent to a leader once. After a second send, a rejection proves nothing: the other copy may
    /// have been accepted.
    SentOnce,
    /// It may be in a log.
    Unknown,
}

impl<M: Machine> Pending<M> {
    /// Prepares it for sending: leaves out commands whose callers gave up. Returns false if none is
    /// left.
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
                    "a proposal's replies do not fit"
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

impl<M: Machine> PendingProposals<M> {
    /// For this start of a server.
    pub(super) fn new(server: ServerId, generation: u64) -> Self {
        let proposals = Proposals { next: 1, owed: BTreeMap::new() };
        Self { server, generation, proposals: Mutex::new(proposals) }
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    fn proposals(&self) -> MutexGuard<'_, Proposals<M>> {
        // Nothing is awaited and nothing can panic while it is held.
        self.proposals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether one more proposal is within [`WINDOW`].
    pub(super) fn has_room(&self) -> bool {
        let proposals = self.proposals();
        proposals.owed.keys().next().is_none_or(|first_pending| proposals.next < first_pending + WINDOW)
    }

    /// Whether no caller waits.
    pub(super) fn is_empty(&self) -> bool {
        self.proposals().owed.is_empty()
    }

    /// Makes one proposal of commands with the same fence and returns its number.
    pub(super) fn pack(&self, fence: Option<u64>, waiting: Vec<Waiting<M>>) -> u64 {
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

    /// Returns the proposal of this number for sending, with its fence; none if it has its reply or
    /// no caller waits any more.
    pub(super) fn send(&self, sequence: u64) -> Option<(Option<u64>, Proposal<M>)> {
        let mut proposals = self.proposals();
        let owed = proposals.owed.get_mut(&sequence)?;
        if owed.claim() {
            return Some((owed.fence, owed.proposal.clone()));
        }
        proposals.owed.remove(&sequence);
        None
    }

    /// Notes that a proposal is sent to another server.
    pub(super) fn is_sent(&self, sequence: u64) {
        if let Some(owed) = self.proposals().owed.get_mut(&sequence) {
            let is_first = owed.delivery == Delivery::NotSent;
            owed.delivery = if is_first { Delivery::SentOnce } else { Delivery::Unknown };
        }
    }

    /// Notes that the proposal got into no log of this server. If no other server has it either,
    /// its callers may cancel again.
    pub(super) fn is_in_no_log(&self, sequence: u64) {
        let mut proposals = self.proposals();
        if let Some(owed) = proposals.owed.get_mut(&sequence).filter(|owed| owed.delivery == Delivery::NotSent) {
            for caller in &owed.callers {
                caller.cancellation.swap(Cancellation::SENT, Cancellation::QUEUED);
            }
        }
    }

    /// Notes that another server may have written the proposal to a log.
    pub(super) fn may_be_in_a_log(&self, sequence: u64) {
        if let Some(owed) = self.proposals().owed.get_mut(&sequence) {
            owed.delivery = Delivery::Unknown;
        }
    }

    /// Answers the callers of a proposal with an error, or with [`ProposeError::TimedOut`] if
    /// another server may have it.
    pub(super) fn refuse(&self, sequence: u64, error: &ProposeError) {
        let owed = self.proposals().owed.remove(&sequence);
        if let Some(owed) = owed {
            let unclear = owed.delivery == Delivery::Unknown;
            owed.refuse(if unclear { &ProposeError::TimedOut } else { error });
        }
    }

    /// Tells all who wait that this server stops. What is under way may yet be carried out.
    pub(super) fn close(&self) {
        for (_, owed) in std::mem::take(&mut self.proposals().owed) {
            for caller in owed.callers {
                let was_never_sent = caller.cancellation.cancel();
                caller.answer(Err(if was_never_sent { ProposeError::Unavailable } else { ProposeError::TimedOut }));
            }
        }
    }

    /// Whether a proposal was made by this server since it started.
    pub(super) fn is_own(&self, id: &ProposalId) -> bool {
        id.server == self.server && id.generation == self.generation
    }

    /// Answers the callers of a proposal. Call it once readers can see what it wrote.
    pub(super) fn complete(&self, sequence: u64, outcome: &Outcome<M>) {
        let owed = self.proposals().owed.remove(&sequence);
        if let Some(owed) = owed {
            owed.answer(outcome);
        }
    }

    /// Answers callers from the client sessions of an installed snapshot, which holds replies but
    /// no entries.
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
