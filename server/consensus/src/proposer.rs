//! The task through which all commands of this server go: as leader it writes entries, as follower
//! it forwards proposals to the leader.
//!
//! ```text
//! local queue ──┐                      ┌── leads:   proposals ──> one entry ──> openraft
//!               ├── what waits, by role┤
//! other servers ┘ (only if it leads)   ├── follows: one proposal ──> the leader, a few at a time
//!                                      └── nobody leads: everything waits here, and can be given up
//! ```
//!
//! Commands of many callers wait a moment for each other: [`batch_delay`]. A proposal is sent until
//! it has its reply (see [`super::pending`]) or no caller waits for it. The log carries it out
//! once.

mod batch_delay;
mod sending;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::clock::keeper::Timekeeper;
use super::error::ForwardError;
use super::machine::Machine;
use super::network::Expecting;
use super::pending::{PendingProposals, Waiting};
use super::proposal::{Forwarded, Proposal};
use super::state_machine::Shared;
use super::transport::Transport;
use super::types::{LogId, Peer, Raft, ServerId, ServerMetrics};
use batch_delay::BatchDelay;
use sending::{EntryEnd, ForwardOutcome, Writing};

/// Entries under way at once: while one is, the commands for the next gather.
const ENTRIES_IN_FLIGHT: usize = 1;

/// Proposals under way to the leader at once: enough that one is always there when the leader
/// begins an entry.
const PROPOSALS_IN_FLIGHT: usize = 4;

/// Proposals of other servers that may wait here. They are few: each server has a handful under
/// way.
pub(super) const ARRIVED_MAX: usize = 64;

/// After something was refused: a leader that is just being elected knows it a moment later.
const REFUSED_PAUSE: Duration = Duration::from_millis(20);

/// How often commands that were given up are let go of while nobody leads.
const TIDY_PAUSE: Duration = Duration::from_secs(1);

/// A proposal that came from another server.
pub(super) struct Arrived<M: Machine> {
    pub(super) proposal: Proposal<M>,
    pub(super) done: oneshot::Sender<Result<Forwarded, ForwardError>>,
}

/// Who leads, as this server sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum KnownLeader {
    /// This server, in this term, and its state holds all that was committed before.
    Leads(u64),
    /// Another.
    Follows(ServerId, Peer),
    /// Nobody.
    Nobody,
}

/// What the task needs.
pub(super) struct Proposer<M: Machine> {
    pub(super) raft: Raft<M>,
    pub(super) shared: Arc<Shared<M>>,
    pub(super) pending: Arc<PendingProposals<M>>,
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) expecting: Expecting,
    pub(super) time: Arc<Timekeeper<M>>,
    pub(super) leadership: watch::Receiver<Option<u64>>,
    /// Set while leadership is being handed over: nothing new is begun then. What the leader does
    /// by itself goes on, for it may be the one that hands over.
    pub(super) handing_over: watch::Receiver<bool>,
    pub(super) local: mpsc::Receiver<Waiting<M>>,
    pub(super) arrived: mpsc::Receiver<Arrived<M>>,
    /// This server stops: what waits is still answered if anybody can.
    pub(super) closing: CancellationToken,
}

/// The task's own state.
struct Running<M: Machine> {
    parts: Proposer<M>,
    group: watch::Receiver<ServerMetrics>,
    applied: watch::Receiver<Option<LogId>>,
    role: KnownLeader,
    /// Taken from the queue, and in no proposal yet.
    queued: VecDeque<Waiting<M>>,
    /// Taken from the other queue, and in no entry yet.
    held: Option<Arrived<M>>,
    /// Own proposals to send again.
    again: BTreeSet<u64>,
    entries: VecDeque<Writing<M>>,
    forwarding: usize,
    forward_ends: mpsc::Receiver<(u64, ForwardOutcome)>,
    forwards_ended: mpsc::Sender<(u64, ForwardOutcome)>,
    paused_until: Option<Instant>,
    batch_delay: BatchDelay,
    /// When what waits goes, whether more has come or not.
    goes_at: Option<Instant>,
    own_first: bool,
}

/// What the task woke up for.
enum Event<M: Machine> {
    ForwardEnded(u64, ForwardOutcome),
    EntryEnded(EntryEnd),
    Local(Waiting<M>),
    Arrived(Arrived<M>),
    Look,
    CoreGone,
}

impl<M: Machine> Proposer<M> {
    /// Runs until the queue is closed and everything in it is answered, or openraft is gone.
    pub(super) async fn run(self) {
        let pending = self.pending.clone();
        let (forwards_ended, forward_ends) = mpsc::channel(PROPOSALS_IN_FLIGHT);
        let mut running = Running {
            group: self.raft.server_metrics(),
            applied: self.shared.applied(),
            parts: self,
            role: KnownLeader::Nobody,
            queued: VecDeque::new(),
            held: None,
            again: BTreeSet::new(),
            entries: VecDeque::new(),
            forwarding: 0,
            forward_ends,
            forwards_ended,
            paused_until: None,
            batch_delay: BatchDelay::default(),
            goes_at: None,
            own_first: false,
        };
        running.run().await;
        pending.close();
    }
}

impl<M: Machine> Running<M> {
    async fn run(&mut self) {
        loop {
            self.look_around();
            self.send_what_waits().await;
            if self.parts.closing.is_cancelled() && self.is_idle() {
                return;
            }
            match self.wait().await {
                Event::ForwardEnded(sequence, outcome) => self.forward_ended(sequence, outcome),
                Event::EntryEnded(ended) => self.entry_ended(ended),
                Event::Local(waiting) => self.queued.push_back(waiting),
                Event::Arrived(arrived) => self.held = Some(arrived),
                Event::Look => {}
                Event::CoreGone => return,
            }
        }
    }

    /// Nobody is owed anything, or nobody can give it.
    fn is_idle(&self) -> bool {
        let nothing_waits = self.queued.is_empty() && self.parts.local.is_empty() && self.parts.pending.is_empty();
        self.role == KnownLeader::Nobody || nothing_waits && self.entries.is_empty()
    }

    /// Lets go of commands that were given up while nobody leads: they would take the room of those
    /// that are not.
    fn tidy(&mut self) {
        while let Ok(waiting) = self.parts.local.try_recv() {
            self.queued.push_back(waiting);
        }
        self.queued.retain(|waiting| !waiting.caller.reply.is_closed());
    }

    /// Takes nothing more from other servers: they would keep this one from ever having answered
    /// everything. They try again.
    fn close_to_others(&mut self) {
        self.parts.arrived.close();
        while let Some(arrived) = self.held.take().or_else(|| self.parts.arrived.try_recv().ok()) {
            // Its sender may have given up.
            let _ = arrived.done.send(Err(ForwardError::Unavailable));
        }
    }

    /// Sees who leads now. What this server wrote as a leader that it is no more may or may not be
    /// in the log.
    fn look_around(&mut self) {
        let role = self.role_now();
        if role != self.role {
            self.role = role;
            self.paused_until = None;
            self.abandon_entries();
        }
        if self.role == KnownLeader::Nobody {
            self.tidy();
        }
        if self.parts.closing.is_cancelled() {
            self.close_to_others();
        }
        if self.paused_until.is_some_and(|until| until <= Instant::now()) {
            self.paused_until = None;
        }
        if !matches!(self.role, KnownLeader::Leads(_))
            && let Some(arrived) = self.held.take()
        {
            let leader = self.group.borrow().current_leader;
            let _ = arrived.done.send(Err(ForwardError::NotLeader { leader }));
        }
    }

    fn role_now(&mut self) -> KnownLeader {
        let leads = *self.parts.leadership.borrow_and_update();
        let handing_over = *self.parts.handing_over.borrow_and_update();
        let group = self.group.borrow_and_update();
        match (leads, group.current_leader) {
            (Some(_), _) if handing_over => KnownLeader::Nobody,
            (Some(term), _) => KnownLeader::Leads(term),
            (None, Some(leader)) if leader != group.id => {
                let peer = group.membership_config.membership().get_node(&leader);
                peer.map_or(KnownLeader::Nobody, |peer| KnownLeader::Follows(leader, peer.clone()))
            }
            _ => KnownLeader::Nobody,
        }
    }

    /// Whether there is a place for one more entry or proposal of this server's own.
    fn may_send(&self) -> bool {
        let place = match self.role {
            KnownLeader::Leads(_) => self.entries.len() < ENTRIES_IN_FLIGHT,
            KnownLeader::Follows(..) => self.forwarding < PROPOSALS_IN_FLIGHT,
            KnownLeader::Nobody => false,
        };
        place && self.paused_until.is_none()
    }

    /// Commands, and proposals of other servers, that are in no entry or proposal yet.
    fn waiting(&self) -> usize {
        let arrived = usize::from(self.held.is_some()) + self.parts.arrived.len();
        self.queued.len() + self.parts.local.len() + arrived
    }

    /// Whether to wait for more of them first. What is sent again is not held up.
    fn waits_for_more(&mut self) -> bool {
        let goes_on = self.again.is_empty() && !self.parts.closing.is_cancelled();
        self.goes_at = if goes_on { self.batch_delay.until(self.waiting(), Instant::now()) } else { None };
        self.goes_at.is_some()
    }

    async fn wait(&mut self) -> Event<M> {
        let may_send = self.may_send();
        let may_pack = may_send && self.parts.pending.has_room();
        let leads = matches!(self.role, KnownLeader::Leads(_));
        let may_take = self.held.is_none() && (may_send || !leads);
        let alarm = self.paused_until.or(self.goes_at);
        let (pause, paused) = (alarm.unwrap_or_else(Instant::now), alarm.is_some());
        let full = !self.parts.pending.has_room();
        let closes = self.parts.closing.is_cancelled();
        let leaderless = self.role == KnownLeader::Nobody;
        let Self { parts, group, applied, entries, forward_ends, .. } = self;
        tokio::select! {
            biased;
            ended = forward_ends.recv() => {
                ended.map_or(Event::CoreGone, |(sequence, outcome)| Event::ForwardEnded(sequence, outcome))
            }
            ended = sending::front(&parts.raft, entries) => Event::EntryEnded(ended),
            changed = parts.leadership.changed() => if changed.is_ok() { Event::Look } else { Event::CoreGone },
            changed = parts.handing_over.changed() => if changed.is_ok() { Event::Look } else { Event::CoreGone },
            changed = group.changed() => if changed.is_ok() { Event::Look } else { Event::CoreGone },
            // What was applied may have answered something that others wait for.
            changed = applied.changed(), if closes || full => {
                if changed.is_ok() { Event::Look } else { Event::CoreGone }
            }
            () = tokio::time::sleep_until(pause), if paused => Event::Look,
            Some(arrived) = parts.arrived.recv(), if may_take => Event::Arrived(arrived),
            Some(waiting) = parts.local.recv(), if may_pack => Event::Local(waiting),
            () = parts.closing.cancelled(), if !closes => Event::Look,
            () = tokio::time::sleep(TIDY_PAUSE), if leaderless => Event::Look,
        }
    }

    /// Takes the next command that anybody still waits for.
    fn next_waiting(&mut self) -> Option<Waiting<M>> {
        loop {
            let waiting = self.queued.pop_front().or_else(|| self.parts.local.try_recv().ok())?;
            if !waiting.caller.reply.is_closed() {
                return Some(waiting);
            }
        }
    }

    fn pause(&mut self) {
        self.paused_until = Some(Instant::now() + REFUSED_PAUSE);
    }
}

#[cfg(test)]
mod tests;
