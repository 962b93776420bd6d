//! Tracks log entries that were submitted to openraft and are not yet applied. Resends this
//! server's proposals if they may have been lost, and reports the outcome of forwarded proposals to
//! their senders.

use std::collections::VecDeque;
use std::time::Duration;

use openraft::errors::ClientWriteError;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::ProposerState;
use crate::error::ForwardError;
use crate::machine::ReplicatedState;
use crate::proposal::Forwarded;
use crate::types::{ServerId, WriteAnswer};

/// How long the proposer waits for a submitted log entry to be applied. Without this timeout, a
/// leader that has lost its quorum would wait forever.
pub(super) const ENTRY_TIMEOUT: Duration = Duration::from_secs(10);

/// An entry that was submitted to openraft and is not yet applied.
pub(super) struct InFlightEntry<M: ReplicatedState> {
    pub(super) answer: oneshot::Receiver<WriteAnswer<M>>,
    pub(super) waiters: Vec<Waiter>,
    pub(super) until: Instant,
}

/// The recipient of the outcome of one proposal in an entry.
pub(super) enum Waiter {
    /// The callers on this server that are waiting for the proposal with this sequence number.
    Own(u64),
    /// The server that forwarded the proposal.
    Peer(oneshot::Sender<Result<Forwarded, ForwardError>>),
}

/// The outcome of the oldest entry in flight.
pub(super) enum EntryEnd {
    /// The entry was applied at this index.
    Applied(u64),
    /// The entry was never appended: this server is not the leader, is transferring leadership, or
    /// has no lease. Holds the leader's id, if known.
    Refused(Option<ServerId>),
    /// The outcome is unknown: the entry may have been appended to a Raft log, and may still be
    /// applied.
    Unknown,
}

/// Waits for the outcome of the oldest entry in flight. Never returns if there is none.
pub(super) async fn wait_for_oldest<M: ReplicatedState>(entries: &mut VecDeque<InFlightEntry<M>>) -> EntryEnd {
    let Some(InFlightEntry { answer, until, .. }) = entries.front_mut() else {
        return std::future::pending().await;
    };
    match tokio::time::timeout_at(*until, answer).await {
        Ok(Ok(Ok(written))) => EntryEnd::Applied(written.log_id.index),
        Ok(Ok(Err(ClientWriteError::ForwardToLeader(to)))) => EntryEnd::Refused(to.leader_id),
        // Includes `LogEntryDiscarded`: an entry that was removed here may still commit under
        // another leader.
        _ => EntryEnd::Unknown,
    }
}

impl<M: ReplicatedState> ProposerState<M> {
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

    pub(super) fn answer_waiters(&mut self, waiters: Vec<Waiter>, ended: &EntryEnd) {
        for one in waiters {
            match (one, ended) {
                // The callers received their replies when the entry was applied.
                (Waiter::Own(_), EntryEnd::Applied(_)) => {}
                (Waiter::Own(sequence), EntryEnd::Refused(_)) => {
                    self.parts.pending.mark_not_appended(sequence);
                    self.again.insert(sequence);
                }
                (Waiter::Own(sequence), EntryEnd::Unknown) => {
                    self.parts.pending.mark_outcome_unknown(sequence);
                    self.again.insert(sequence);
                }
                (Waiter::Peer(done), ended) => {
                    let answer = match ended {
                        EntryEnd::Applied(index) => Ok(Forwarded { index: *index }),
                        EntryEnd::Refused(leader) => Err(ForwardError::NotLeader { leader: *leader }),
                        EntryEnd::Unknown => Err(ForwardError::Unknown),
                    };
                    // The sender may have timed out, in which case it resends the proposal.
                    let _ = done.send(answer);
                }
            }
        }
    }
}
