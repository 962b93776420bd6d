//! Sends proposals: in an entry of this server's log if it leads, or to the leader.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use muster_state::planted::{Bug, is_planted};
use muster_storage::process;
use openraft::error::ClientWriteError;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use super::{Arrived, KnownLeader, REFUSED_PAUSE, Running};
use crate::append_queue::CoreTurn;
use crate::batcher::EntrySize;
use crate::codec;
use crate::error::{ForwardError, ProposeError};
use crate::machine::Machine;
use crate::pending::Waiting;
use crate::proposal::{Forwarded, Proposal};
use crate::transport::{TransportError, in_time};
use crate::types::{Peer, Raft, ServerId, ServerMetrics, WriteAnswer};

/// How long an entry may be under way before this server goes on without it. openraft's own wait
/// has no end, and a minority leader accepts entries for ever; those who wait have their own,
/// shorter, deadlines.
const ENTRY_WITHIN: Duration = Duration::from_secs(10);

/// How long the leader may take over a proposal before it is sent again. A leader that is gone is
/// noticed sooner.
const FORWARD_WITHIN: Duration = Duration::from_secs(5);

/// After a leader was not reached, or had no room.
const UNREACHED_PAUSE: Duration = Duration::from_millis(50);

/// An entry under way.
pub(super) struct Writing<M: Machine> {
    answer: oneshot::Receiver<WriteAnswer<M>>,
    appended: Arc<AtomicBool>,
    waiters: Vec<Waiter>,
    until: Instant,
    turn: CoreTurn,
}

/// Who waits for a proposal in an entry.
enum Waiter {
    /// Callers of this server; the proposal's number.
    Own(u64),
    /// Another server.
    Peer(oneshot::Sender<Result<Forwarded, ForwardError>>),
}

/// How the oldest entry under way ended.
pub(super) enum EntryEnd {
    /// It was applied, at this index.
    Applied(u64),
    /// This server does not lead, and the entry never got into its log. Holds the leader's number,
    /// if one is known.
    Refused(Option<ServerId>),
    /// It may be in a log.
    Unknown,
}

/// How it went to forward a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ForwardOutcome {
    /// The leader has carried it out.
    CarriedOut,
    /// The leader did not take it.
    Refused,
    /// Some server may have it in its log.
    Unknown,
    /// No leader will ever take it.
    Malformed,
}

/// Waits for the oldest entry under way; for ever if there is none.
pub(super) async fn front<M: Machine>(raft: &Raft<M>, entries: &mut VecDeque<Writing<M>>) -> EntryEnd {
    let Some(Writing { answer, appended, until, turn, .. }) = entries.front_mut() else {
        return std::future::pending().await;
    };
    let given_up = async {
        tokio::time::sleep_until(*until).await;
        // A disk that hangs is no reason to give openraft more.
        turn.wait(raft).await;
    };
    tokio::select! {
        biased;
        answer = answer => match answer {
            Ok(Ok(written)) => EntryEnd::Applied(written.log_id.index),
            // Once appended it may still commit under another leader, even after openraft gave it
            // up here.
            Ok(Err(ClientWriteError::ForwardToLeader(to))) if !appended.load(Ordering::Acquire) => {
                EntryEnd::Refused(to.leader_id)
            }
            _ => EntryEnd::Unknown,
        },
        () = given_up => EntryEnd::Unknown,
    }
}

type Proposals<M> = Vec<(Option<u64>, Proposal<M>)>;

impl<M: Machine> Running<M> {
    /// Sends as much as there is and as may be under way.
    pub(super) async fn send_what_waits(&mut self) {
        self.goes_at = None;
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
            self.batch_delay.sent(waiting.saturating_sub(self.waiting()));
        }
    }

    /// Puts what waits into one entry and hands it to openraft. False if nothing waits.
    async fn write_entry(&mut self, term: u64) -> bool {
        let (mut proposals, mut waiters, mut size) = (Vec::new(), Vec::new(), EntrySize::default());
        // In turns, so that neither starves the other when there is more than an entry takes.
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
        let appended = batch.appended();
        let until = Instant::now() + ENTRY_WITHIN;
        match self.parts.raft.client_write_ff(batch).await {
            Ok(answer) => {
                self.entries.push_back(Writing { answer, appended, waiters, until, turn: CoreTurn::default() })
            }
            // The core is gone; this task ends with the next turn.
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
        while let Some(arrived) = self.held.take().or_else(|| self.parts.arrived.try_recv().ok()) {
            let Arrived { proposal, done } = arrived;
            if done.is_closed() {
                // Its sender waits no longer, and sends it again if it must.
                continue;
            }
            if !size.add(1, proposal.commands().len(), proposal.bytes()) {
                self.held = Some(Arrived { proposal, done });
                return;
            }
            self.parts.expecting.note(proposal.id.server);
            proposals.push((None, proposal));
            waiters.push(Waiter::Peer(done));
        }
    }

    /// Takes waiting commands with the same fence, as many as fit. Refuses those with a fence of
    /// another term than `term`.
    fn take_batch(&mut self, term: Option<u64>, size: &mut EntrySize) -> Option<(Option<u64>, Vec<Waiting<M>>)> {
        let mut taken: Option<(Option<u64>, Vec<Waiting<M>>)> = None;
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

    /// Sends one proposal to the leader. False if nothing waits.
    fn forward_proposal(&mut self, leader: ServerId, peer: Peer) -> bool {
        let Some(sequence) = self.again.pop_first().or_else(|| self.pack_for_leader()) else { return false };
        let Some((fence, proposal)) = self.parts.pending.send(sequence) else { return true };
        if fence.is_some() {
            self.parts.pending.refuse(sequence, &ProposeError::Fenced);
            return true;
        }
        self.parts.pending.is_sent(sequence);
        self.forwarding += 1;
        let (transport, group, ended) = (self.parts.transport.clone(), self.group.clone(), self.forwards_ended.clone());
        process::spawn(async move {
            let (mut here, mut there) = (group.clone(), group);
            let answer = tokio::select! {
                biased;
                answer = in_time(FORWARD_WITHIN, transport.forward(leader, &peer, proposal, FORWARD_WITHIN)) => Some(answer),
                () = moved(&mut there, leader) => None,
            };
            let (outcome, pause) = forward_outcome(answer.as_ref());
            // A new leader is worth an attempt at once.
            let _ = tokio::time::timeout(pause, moved(&mut here, leader)).await;
            // There is room for each, and a task that has ended needs none.
            let _ = ended.send((sequence, outcome)).await;
        });
        true
    }

    fn pack_for_leader(&mut self) -> Option<u64> {
        if !self.parts.pending.has_room() {
            return None;
        }
        let (fence, waiting) = self.take_batch(None, &mut EntrySize::default())?;
        Some(self.parts.pending.pack(fence, waiting))
    }

    pub(super) fn forward_ended(&mut self, sequence: u64, outcome: ForwardOutcome) {
        self.forwarding -= 1;
        let pending = &self.parts.pending;
        match outcome {
            // It is answered, or will be with the entries that are on their way here.
            ForwardOutcome::CarriedOut => return,
            ForwardOutcome::Refused => {}
            ForwardOutcome::Unknown => pending.may_be_in_a_log(sequence),
            ForwardOutcome::Malformed => return pending.refuse(sequence, &ProposeError::Malformed),
        }
        self.again.insert(sequence);
    }

    pub(super) fn entry_ended(&mut self, ended: EntryEnd) {
        let Some(writing) = self.entries.pop_front() else { return };
        if !matches!(ended, EntryEnd::Applied(_)) {
            self.pause();
        }
        self.answer_waiters(writing.waiters, &ended);
    }

    pub(super) fn abandon_entries(&mut self) {
        for writing in std::mem::take(&mut self.entries) {
            self.answer_waiters(writing.waiters, &EntryEnd::Unknown);
        }
    }

    fn answer_waiters(&mut self, waiters: Vec<Waiter>, ended: &EntryEnd) {
        for one in waiters {
            match (one, ended) {
                // They were answered when the entry was applied.
                (Waiter::Own(_), EntryEnd::Applied(_)) => {}
                (Waiter::Own(sequence), EntryEnd::Refused(_)) => {
                    self.parts.pending.is_in_no_log(sequence);
                    self.again.insert(sequence);
                }
                (Waiter::Own(sequence), EntryEnd::Unknown) => {
                    self.parts.pending.may_be_in_a_log(sequence);
                    self.again.insert(sequence);
                }
                (Waiter::Peer(done), ended) => {
                    let answer = match ended {
                        EntryEnd::Applied(index) => Ok(Forwarded { index: *index }),
                        EntryEnd::Refused(leader) => Err(ForwardError::NotLeader { leader: *leader }),
                        EntryEnd::Unknown => Err(ForwardError::Unknown),
                    };
                    // Its sender may have given up; it sends the proposal again.
                    let _ = done.send(answer);
                }
            }
        }
    }
}

/// Waits until somebody else leads than `leader`, or nobody.
async fn moved(group: &mut watch::Receiver<ServerMetrics>, leader: ServerId) {
    // A core that is gone leads nobody either.
    let _ = group.wait_for(|group| group.current_leader != Some(leader)).await;
}

/// Returns what the answer to a forwarded proposal means, and how long to wait before it is sent
/// again. Without an answer the leader has changed.
fn forward_outcome(
    answer: Option<&Result<Result<Forwarded, ForwardError>, TransportError>>,
) -> (ForwardOutcome, Duration) {
    match answer {
        Some(Ok(Ok(_))) => (ForwardOutcome::CarriedOut, Duration::ZERO),
        Some(Ok(Err(ForwardError::NotLeader { .. } | ForwardError::Unavailable))) => {
            (ForwardOutcome::Refused, REFUSED_PAUSE)
        }
        Some(Ok(Err(ForwardError::Overloaded)) | Err(TransportError::Refused(_) | TransportError::TooLarge { .. })) => {
            (ForwardOutcome::Refused, UNREACHED_PAUSE)
        }
        Some(Ok(Err(ForwardError::Malformed))) => (ForwardOutcome::Malformed, Duration::ZERO),
        Some(Ok(Err(ForwardError::Unknown))) => (ForwardOutcome::Unknown, REFUSED_PAUSE),
        Some(Err(TransportError::Unreachable(_) | TransportError::TimedOut)) => {
            (ForwardOutcome::Unknown, UNREACHED_PAUSE)
        }
        None => (ForwardOutcome::Unknown, Duration::ZERO),
    }
}
