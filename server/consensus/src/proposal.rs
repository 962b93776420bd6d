//! The unit of client sessions (Raft dissertation, section 6.3): commands that one server took and
//! proposes together, under a number.
//!
//! However often a server sends a proposal, the log carries it out once.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

use super::batcher::{COMMAND_BYTES_MAX, ENTRY_BYTES_TARGET, ENTRY_COMMANDS_MAX};
use super::error::ProposeError;
use super::machine::Machine;
use super::types::ServerId;

/// Proposals of one server that may be without a reply at once. It bounds what the state remembers
/// of each server.
pub const WINDOW: u64 = 64;

/// A globally unique id of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalId {
    /// The server that took the commands.
    pub server: ServerId,
    /// How many times that server has started. Sequence numbers restart with each generation.
    pub generation: u64,
    /// Counts the proposals of this start, from 1.
    pub sequence: u64,
    /// The lowest number without a reply: the state may forget the replies below it.
    pub first_pending: u64,
}

/// Commands that one server took and proposes together. Cheap to clone.
pub struct Proposal<M: Machine> {
    /// Its number.
    pub id: ProposalId,
    pub(super) commands: Arc<[M::Command]>,
    /// What `commands` look like in an entry: their JSON, with commas between. Only `codec` makes
    /// it.
    pub(super) json: Arc<str>,
}

impl<M: Machine> Proposal<M> {
    /// The commands, in the order in which they apply; never none.
    #[must_use]
    pub fn commands(&self) -> &[M::Command] {
        &self.commands
    }

    /// Whether it fits into one entry.
    pub(super) fn is_bounded(&self) -> bool {
        let alone = self.commands.len() == 1 && self.bytes() <= COMMAND_BYTES_MAX;
        alone || self.commands.len() <= ENTRY_COMMANDS_MAX && self.bytes() <= ENTRY_BYTES_TARGET
    }

    /// Bytes that it adds to an entry, without its header.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.json.len()
    }
}

impl<M: Machine> Clone for Proposal<M> {
    fn clone(&self) -> Self {
        Self { id: self.id, commands: self.commands.clone(), json: self.json.clone() }
    }
}

// Hides the commands, which may contain data that must not be logged.
impl<M: Machine> std::fmt::Debug for Proposal<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Proposal({:?}, {} commands)", self.id, self.commands.len())
    }
}

/// What a log entry stores of a proposal beside its commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalHeader {
    /// Its number.
    pub id: ProposalId,
    /// The only term in which the commands may be carried out; none if any term will do.
    pub fence: Option<u64>,
}

/// The outcome of a proposal when its entry was applied; the same on every server.
pub(super) enum Outcome<M: Machine> {
    /// It was carried out, now or by an earlier entry.
    Done(Arc<[M::Reply]>),
    /// Its term is over; nothing was carried out.
    Fenced,
    /// Nothing was applied: the proposal was given up, or its server is not a member or has
    /// restarted.
    Dead,
}

impl<M: Machine> Outcome<M> {
    /// The replies, or what those who wait are told instead.
    pub(super) fn replies(&self) -> Result<&[M::Reply], ProposeError> {
        match self {
            Self::Done(replies) => Ok(replies),
            Self::Fenced => Err(ProposeError::Fenced),
            Self::Dead => Err(ProposeError::Unavailable),
        }
    }
}

/// The leader's answer to a proposal that it has carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarded {
    /// An index at which the proposal is certain to be applied. The replies are not included: the
    /// sender gets them by applying the log itself, and so can read its own writes.
    pub index: u64,
}
