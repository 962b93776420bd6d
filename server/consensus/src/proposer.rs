//! The task that handles all of this server's commands. On the leader it writes entries; on a
//! follower it forwards proposals to the leader.
//!
//! ```text
//! local queue ──┐                   ┌── leader:    proposals ──> one entry ──> openraft
//!               ├── queued, by role ┤
//! other servers ┘ (leader only)     ├── follower:  one proposal ──> the leader, a few at a time
//!                                   └── no leader: commands stay queued, and can be cancelled
//! ```
//!
//! Commands from concurrent callers are briefly delayed to form batches: see [`batch_delay`]. A
//! proposal is resent until it has its reply (see [`super::pending`]) or no caller is waiting for
//! it. It is applied at most once.

mod batch_delay;
mod forwarding;
mod in_flight;
mod role;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use muster_state::planted::{Bug, is_planted};
use openraft::async_runtime::WatchReceiver as _;
use openraft::impls::OneshotResponder;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::batcher::{ENTRY_COMMANDS_MAX, EntrySize};
use super::clock::keeper::Timekeeper;
use super::codec;
use super::error::{ForwardError, ProposeError};
use super::machine::ReplicatedState;
use super::pending::{PendingProposals, QueuedCommand};
use super::proposal::{Forwarded, Proposal};
use super::state_machine::Shared;
use super::transport::Transport;
use super::types::{LogId, Raft, ServerMetricsReceiver};
use batch_delay::{BatchDelay, Delay};
use forwarding::ForwardOutcome;
use in_flight::{ENTRY_TIMEOUT, EntryEnd, InFlightEntry, Waiter};
use role::KnownLeader;

/// Maximum number of log entries submitted to Raft but not yet applied. At this limit, new commands
/// are collected for the next entry.
const ENTRIES_IN_FLIGHT: usize = 1;

/// Maximum number of proposals forwarded to the leader and not yet answered. Several are allowed so
/// that one is always waiting when the leader builds its next log entry.
const PROPOSALS_IN_FLIGHT: usize = 4;

/// Capacity of the queue of proposals from other servers. Each server has only a few in flight.
pub(super) const FORWARDED_QUEUE_MAX: usize = 64;

/// Pause before retrying a rejected proposal, which gives a newly elected leader time to become
/// ready.
const REJECTED_BACKOFF: Duration = Duration::from_millis(20);

/// How often commands whose callers have stopped waiting are dropped while there is no leader.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// A proposal forwarded by another server.
pub(super) struct ForwardedProposal<M: ReplicatedState> {
    pub(super) proposal: Proposal<M>,
    pub(super) done: oneshot::Sender<Result<Forwarded, ForwardError>>,
}

/// The proposals of one log entry, each with the Raft term to which it is restricted, if any.
type Proposals<M> = Vec<(Option<u64>, Proposal<M>)>;

/// The dependencies and input queues of the proposer task.
pub(super) struct Proposer<M: ReplicatedState> {
    pub(super) raft: Raft<M>,
    pub(super) shared: Arc<Shared<M>>,
    pub(super) pending: Arc<PendingProposals<M>>,
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) time: Arc<Timekeeper<M>>,
    pub(super) leadership: watch::Receiver<Option<u64>>,
    /// Set while this server has no contact with a leader. Commands then stay queued, and can be
    /// cancelled.
    pub(super) leader_lost: watch::Receiver<bool>,
    pub(super) local: mpsc::Receiver<QueuedCommand<M>>,
    /// Notified when a command that must not be delayed for batching is added to the local command
    /// queue.
    pub(super) urgent: Arc<Notify>,
    pub(super) arrived: mpsc::Receiver<ForwardedProposal<M>>,
    /// Signals that this server is shutting down. The proposer still completes its queued commands
    /// if there is a leader.
    pub(super) closing: CancellationToken,
}

/// The mutable state of the proposer task.
struct ProposerState<M: ReplicatedState> {
    parts: Proposer<M>,
    group: ServerMetricsReceiver<M>,
    applied: watch::Receiver<Option<LogId>>,
    role: KnownLeader,
    /// Local commands that have been dequeued but are not yet in a proposal.
    queued: VecDeque<QueuedCommand<M>>,
    /// Forwarded proposals that have been dequeued but are not yet in an entry.
    held: VecDeque<ForwardedProposal<M>>,
    /// The sequence numbers of local proposals to resend.
    again: BTreeSet<u64>,
    entries: VecDeque<InFlightEntry<M>>,
    forwarding: usize,
    forward_ends: mpsc::Receiver<(u64, ForwardOutcome)>,
    forwards_ended: mpsc::Sender<(u64, ForwardOutcome)>,
    paused_until: Option<Instant>,
    batch_delay: BatchDelay,
    /// The current batching delay, if any. When it ends, the queued commands are sent even if no
    /// more have arrived.
    delay: Option<Delay>,
    own_first: bool,
}

/// An event that wakes the proposer task.
enum Event<M: ReplicatedState> {
    ForwardEnded(u64, ForwardOutcome),
    EntryEnded(EntryEnd),
    Local(QueuedCommand<M>),
    Arrived(ForwardedProposal<M>),
    Look,
    CoreGone,
}

impl<M: ReplicatedState> Proposer<M> {
    /// Runs until the queue is closed and drained, or openraft stops.
    pub(super) async fn run(self) {
        let pending = self.pending.clone();
        let (forwards_ended, forward_ends) = mpsc::channel(PROPOSALS_IN_FLIGHT);
        let mut running = ProposerState {
            group: self.raft.server_metrics(),
            applied: self.shared.applied(),
            parts: self,
            role: KnownLeader::Nobody,
            queued: VecDeque::new(),
            held: VecDeque::new(),
            again: BTreeSet::new(),
            entries: VecDeque::new(),
            forwarding: 0,
            forward_ends,
            forwards_ended,
            paused_until: None,
            batch_delay: BatchDelay::default(),
            delay: None,
            own_first: false,
        };
        running.run().await;
        pending.close();
    }
}

impl<M: ReplicatedState> ProposerState<M> {
    async fn run(&mut self) {
        loop {
            self.refresh_role();
            self.send_queued().await;
            if self.parts.closing.is_cancelled() && self.is_idle() {
                return;
            }
            match self.wait().await {
                Event::ForwardEnded(sequence, outcome) => self.forward_ended(sequence, outcome),
                Event::EntryEnded(ended) => self.entry_ended(ended),
                Event::Local(waiting) => self.queued.push_back(waiting),
                Event::Arrived(arrived) => self.held.push_back(arrived),
                Event::Look => {}
                Event::CoreGone => return,
            }
        }
    }

    /// Sends queued commands, up to the limit of entries or proposals in flight.
    async fn send_queued(&mut self) {
        self.delay = None;
        while self.may_send() && !self.waits_for_more() {
            let waiting = self.waiting();
            let sent = match self.role.clone() {
                KnownLeader::Leads(term) => self.write_entry(term).await,
                KnownLeader::Follows(leader, peer) => self.forward_proposal(leader, peer),
                KnownLeader::Nobody => false,
            };
            if !sent {
                return;
            }
            self.batch_delay.record_sent(waiting.saturating_sub(self.waiting()), Instant::now());
        }
    }

    /// Combines queued commands and proposals into one entry, and submits it to openraft. Returns
    /// false if nothing is queued.
    async fn write_entry(&mut self, term: u64) -> bool {
        let (mut proposals, mut waiters, mut size) = (Vec::new(), Vec::new(), EntrySize::default());
        // Alternate between own and forwarded proposals, so that neither kind starves under load.
        self.own_first = !self.own_first;
        if self.own_first {
            self.add_own(term, &mut size, &mut proposals, &mut waiters);
        }
        self.add_arrived(&mut size, &mut proposals, &mut waiters);
        if !self.own_first {
            self.add_own(term, &mut size, &mut proposals, &mut waiters);
        }
        if proposals.is_empty() {
            return false;
        }
        let batch = codec::batch(self.parts.time.stamp(), &proposals);
        let until = Instant::now() + ENTRY_TIMEOUT;
        let (responder, answer) = OneshotResponder::new_pair();
        match self.parts.raft.client_write_ff(batch, Some(responder)).await {
            Ok(()) => self.entries.push_back(InFlightEntry { answer, waiters, until }),
            // openraft's core has stopped; this task ends on its next iteration.
            Err(_) => self.answer_waiters(waiters, &EntryEnd::Unknown),
        }
        true
    }

    fn add_own(&mut self, term: u64, size: &mut EntrySize, proposals: &mut Proposals<M>, waiters: &mut Vec<Waiter>) {
        while let Some(sequence) = self.again.pop_first() {
            let Some((fence, proposal)) = self.parts.pending.send(sequence) else { continue };
            if fence.is_some_and(|fence| fence != term) {
                self.parts.pending.refuse(sequence, &ProposeError::Fenced);
            } else if size.add(1, proposal.commands().len(), proposal.bytes()) {
                proposals.push((fence, proposal));
                waiters.push(Waiter::Own(sequence));
            } else {
                self.again.insert(sequence);
                return;
            }
        }
        while self.parts.pending.has_room() {
            let Some((fence, waiting)) = self.take_batch(Some(term), size) else { return };
            let sequence = self.parts.pending.pack(fence, waiting);
            let Some(sent) = self.parts.pending.send(sequence) else { continue };
            proposals.push(sent);
            waiters.push(Waiter::Own(sequence));
        }
    }

    fn add_arrived(&mut self, size: &mut EntrySize, proposals: &mut Proposals<M>, waiters: &mut Vec<Waiter>) {
        while let Some(arrived) = self.held.pop_front().or_else(|| self.parts.arrived.try_recv().ok()) {
            let ForwardedProposal { proposal, done } = arrived;
            if done.is_closed() {
                // The sender has stopped waiting, and will resend the proposal if necessary.
                continue;
            }
            if !size.add(1, proposal.commands().len(), proposal.bytes()) {
                self.held.push_front(ForwardedProposal { proposal, done });
                return;
            }
            proposals.push((None, proposal));
            waiters.push(Waiter::Peer(done));
        }
    }

    /// Dequeues as many commands as fit in one proposal. Fails any command that is restricted to a
    /// Raft term other than `term`. Restricted and unrestricted commands are never returned
    /// together.
    fn take_batch(&mut self, term: Option<u64>, size: &mut EntrySize) -> Option<(Option<u64>, Vec<QueuedCommand<M>>)> {
        let mut taken: Option<(Option<u64>, Vec<QueuedCommand<M>>)> = None;
        while let Some(waiting) = self.next_waiting() {
            if waiting.fence.is_some() && waiting.fence != term && !is_planted(Bug::FenceIgnored) {
                waiting.caller.answer(Err(ProposeError::Fenced));
                continue;
            }
            let alike = taken.as_ref().is_none_or(|(fence, _)| *fence == waiting.fence);
            let proposals = usize::from(taken.is_none());
            if !alike || !size.add(proposals, 1, waiting.command.bytes()) {
                self.queued.push_front(waiting);
                break;
            }
            taken.get_or_insert_with(|| (waiting.fence, Vec::new())).1.push(waiting);
        }
        taken
    }

    /// Returns whether another entry or proposal may be sent now.
    fn may_send(&self) -> bool {
        let place = match self.role {
            KnownLeader::Leads(_) => self.entries.len() < ENTRIES_IN_FLIGHT,
            KnownLeader::Follows(..) => self.forwarding < PROPOSALS_IN_FLIGHT,
            KnownLeader::Nobody => false,
        };
        place && self.paused_until.is_none()
    }

    /// Returns the number of dequeued commands that are not yet in an entry or proposal.
    fn waiting(&self) -> usize {
        self.queued.len() + self.held.iter().map(|arrived| arrived.proposal.commands().len()).sum::<usize>()
    }

    /// Returns whether to wait for more commands before sending. Retries are never delayed.
    fn waits_for_more(&mut self) -> bool {
        self.take_queued();
        let goes_on = self.again.is_empty() && !self.parts.closing.is_cancelled();
        let own = self.queued.iter().map(|waiting| waiting.command.can_wait());
        let others = self.held.iter().flat_map(|arrived| arrived.proposal.commands()).map(M::can_wait);
        let can_wait = own.chain(others).zip(1..).all(|(can_wait, count)| can_wait && count < ENTRY_COMMANDS_MAX);
        self.delay = if goes_on { self.batch_delay.next_delay(self.waiting(), can_wait, Instant::now()) } else { None };
        self.delay.is_some()
    }

    /// Dequeues the local commands and, on the leader, the forwarded proposals.
    fn take_queued(&mut self) {
        self.queued.extend(std::iter::from_fn(|| self.parts.local.try_recv().ok()));
        if matches!(self.role, KnownLeader::Leads(_)) {
            let room = FORWARDED_QUEUE_MAX.saturating_sub(self.held.len());
            self.held.extend(std::iter::from_fn(|| self.parts.arrived.try_recv().ok()).take(room));
        }
    }

    async fn wait(&mut self) -> Event<M> {
        let may_send = self.may_send();
        // Read once: another thread may apply an entry meanwhile, and 2 different answers would disable
        // both wake-ups.
        let has_room = self.parts.pending.has_room();
        let may_pack = may_send && has_room;
        let leads = matches!(self.role, KnownLeader::Leads(_));
        let may_take = self.held.len() < FORWARDED_QUEUE_MAX && (may_send || !leads);
        let alarm = self.paused_until.or(self.delay.map(|delay| delay.until));
        // During a burst, commands that may be delayed do not even wake this task.
        let in_burst = self.delay.is_some_and(|delay| delay.is_burst);
        let (pause, paused) = (alarm.unwrap_or_else(Instant::now), alarm.is_some());
        // If commands are still queued, the window was full a moment ago. It may be free by now, so
        // watch for applied entries in that case too.
        let full = !has_room || (may_send && alarm.is_none() && !self.queued.is_empty());
        let closes = self.parts.closing.is_cancelled();
        let leaderless = self.role == KnownLeader::Nobody;
        let Self { parts, group, applied, entries, forward_ends, .. } = self;
        tokio::select! {
            biased;
            ended = forward_ends.recv() => {
                ended.map_or(Event::CoreGone, |(sequence, outcome)| Event::ForwardEnded(sequence, outcome))
            }
            ended = in_flight::wait_for_oldest(entries) => Event::EntryEnded(ended),
            changed = parts.leadership.changed() => if changed.is_ok() { Event::Look } else { Event::CoreGone },
            Ok(()) = parts.leader_lost.changed() => Event::Look,
            changed = group.changed() => if changed.is_ok() { Event::Look } else { Event::CoreGone },
            // Applying an entry may complete proposals, which frees the window or lets the shutdown
            // finish.
            changed = applied.changed(), if closes || full => {
                if changed.is_ok() { Event::Look } else { Event::CoreGone }
            }
            () = tokio::time::sleep_until(pause), if paused => Event::Look,
            Some(arrived) = parts.arrived.recv(), if may_take => Event::Arrived(arrived),
            Some(waiting) = parts.local.recv(), if may_pack && !in_burst => Event::Local(waiting),
            () = parts.urgent.notified(), if in_burst => Event::Look,
            () = parts.closing.cancelled(), if !closes => Event::Look,
            () = tokio::time::sleep(CLEANUP_INTERVAL), if leaderless => Event::Look,
        }
    }

    /// Dequeues the next command whose caller is still waiting.
    fn next_waiting(&mut self) -> Option<QueuedCommand<M>> {
        loop {
            let waiting = self.queued.pop_front().or_else(|| self.parts.local.try_recv().ok())?;
            if !waiting.caller.reply.is_closed() {
                return Some(waiting);
            }
        }
    }

    fn pause(&mut self) {
        self.paused_until = Some(Instant::now() + REJECTED_BACKOFF);
    }
}

#[cfg(test)]
mod tests;
