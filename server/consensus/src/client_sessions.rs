//! Deduplicates proposals using client sessions (Raft dissertation, section 6.3).
//!
//! Each server's session stores the replies to at most [`WINDOW`] of its proposals. A proposal that
//! is sent again gets the stored replies instead of being applied twice. Sessions are part of the
//! replicated state.

use std::collections::BTreeMap;
use std::sync::Arc;

use muster_state::planted::{Bug, is_planted};

use super::machine::ReplicatedState;
use super::proposal::{Outcome, ProposalHeader, WINDOW};
use super::types::ServerId;

/// The sessions of all servers.
#[derive(Clone)]
pub(super) struct ClientSessions<M: ReplicatedState> {
    pub(super) servers: BTreeMap<ServerId, Session<M::Reply>>,
}

/// The Raft client session of one server, used to deduplicate its proposals.
#[derive(Clone)]
pub(super) struct Session<R> {
    /// How many times the server had started when it sent its latest proposal.
    pub(super) generation: u64,
    /// The lowest sequence number for which the server still awaits a reply. Stored replies to
    /// earlier proposals have been discarded.
    pub(super) first_pending: u64,
    /// Replies to applied proposals, by sequence number.
    pub(super) replies: BTreeMap<u64, Arc<[R]>>,
}

impl<R> Session<R> {
    fn new(generation: u64) -> Self {
        Self { generation, first_pending: 0, replies: BTreeMap::new() }
    }

    fn forget_below(&mut self, first_pending: u64) {
        self.first_pending = self.first_pending.max(first_pending);
        self.replies = self.replies.split_off(&self.first_pending);
    }

    fn remember(&mut self, sequence: u64, replies: Arc<[R]>) {
        self.replies.insert(sequence, replies);
        // Never happens for a server that respects the window.
        while self.replies.len() as u64 > WINDOW {
            let lowest = self.replies.keys().next().map_or(0, |lowest| lowest + 1);
            self.forget_below(lowest);
        }
    }
}

impl<M: ReplicatedState> ClientSessions<M> {
    /// Applies a proposal at most once; a duplicate gets the stored replies. `term` is the term of
    /// the log entry that contains the proposal.
    ///
    /// Rejects the proposal if it is restricted (fenced) to a different term, or if its sender is
    /// not a member or has restarted since sending it.
    pub(super) fn apply_once(
        &mut self,
        header: &ProposalHeader,
        term: u64,
        is_member: bool,
        carry_out: impl FnOnce() -> Vec<M::Reply>,
    ) -> Outcome<M> {
        let id = &header.id;
        if !is_member {
            return Outcome::Dead;
        }
        let session = self.servers.entry(id.server).or_insert_with(|| Session::new(id.generation));
        if id.generation < session.generation {
            return Outcome::Dead;
        }
        if id.generation > session.generation {
            *session = Session::new(id.generation);
        }
        let outcome = match session.replies.get(&id.sequence).filter(|_| !is_planted(Bug::ProposalRepeated)) {
            Some(replies) => Outcome::Done(replies.clone()),
            None if id.sequence < session.first_pending => Outcome::Dead,
            None if header.fence.is_some_and(|fence| fence != term) && !is_planted(Bug::FenceIgnored) => {
                Outcome::Fenced
            }
            None => {
                let replies: Arc<[M::Reply]> = carry_out().into();
                session.remember(id.sequence, replies.clone());
                Outcome::Done(replies)
            }
        };
        // A wrong `first_pending` harms only the server that sent it.
        session.forget_below(id.first_pending);
        outcome
    }

    /// Removes the sessions of servers that are no longer members. Server ids are never reused.
    pub(super) fn keep_members(&mut self, is_member: impl Fn(ServerId) -> bool) {
        self.servers.retain(|server, _| is_member(*server));
    }
}

impl<M: ReplicatedState> Default for ClientSessions<M> {
    fn default() -> Self {
        Self { servers: BTreeMap::new() }
    }
}

#[cfg(test)]
mod tests;
