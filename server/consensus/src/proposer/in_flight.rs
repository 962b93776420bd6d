//! Entries that openraft has been given and has not applied yet, and what follows when one ends:
//! proposals that may be lost are sent again, and other servers hear what became of theirs.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::error::ClientWriteError;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Running;
use crate::append_queue::CoreTurn;
use crate::error::ForwardError;
use crate::machine::Machine;
use crate::proposal::Forwarded;
use crate::types::{Raft, ServerId, WriteAnswer};

/// How long to wait for an entry in flight before continuing without it. openraft would wait
/// forever, and a leader in a minority keeps accepting entries. Callers have their own, shorter,
/// deadlines.
pub(super) const ENTRY_WITHIN: Duration = Duration::from_secs(10);

/// An entry under way.
pub(super) struct Writing<M: Machine> {
    pub(super) answer: oneshot::Receiver<WriteAnswer<M>>,
    pub(super) appended: Arc<AtomicBool>,
    pub(super) waiters: Vec<Waiter>,
    pub(super) until: Instant,
    pub(super) turn: CoreTurn,
}

/// Who waits for a proposal in an entry.
pub(super) enum Waiter {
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

/// Waits for the oldest entry under way; for ever if there is none.
pub(super) async fn front<M: Machine>(raft: &Raft<M>, entries: &mut VecDeque<Writing<M>>) -> EntryEnd {
    let Some(Writing { answer, appended, until, turn, .. }) = entries.front_mut() else {
        return std::future::pending().await;
    };
    let given_up = async {
        tokio::time::sleep_until(*until).await;
        // Also wait for openraft's core: while the disk hangs, it must not be given more entries.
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

impl<M: Machine> Running<M> {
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
