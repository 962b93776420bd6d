//! Proposals: groups of commands that one server submits to Raft under one sequence number.
//!
//! A proposal is applied at most once, however often it is sent. This uses client sessions, as in
//! section 6.3 of the Raft dissertation.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

use super::batcher::{COMMAND_BYTES_MAX, ENTRY_BYTES_TARGET, ENTRY_COMMANDS_MAX};
use super::error::ProposeError;
use super::machine::ReplicatedState;
use super::types::ServerId;

/// Maximum number of pending proposals per server. It also limits how many replies the replicated
/// state keeps for deduplicating retries.
pub const WINDOW: u64 = 64;

/// A globally unique id of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalId {
    /// The server that accepted the commands.
    pub server: ServerId,
    /// How many times the proposing server has started. Sequence numbers begin again at each start.
    pub generation: u64,
    /// The proposal's sequence number. It begins at 1 each time the proposing server starts.
    pub sequence: u64,
    /// The lowest sequence number for which the proposing server still awaits a reply. Stored
    /// replies to its earlier proposals may be discarded.
    pub first_pending: u64,
}

/// Commands that one server accepted and proposes together. Cheap to clone.
#[derive(Clone)]
pub struct Proposal<M: ReplicatedState> {
    /// The proposal's id.
    pub id: ProposalId,
    pub(super) commands: Arc<[M::Command]>,
    /// The JSON encodings of `commands`, joined by commas, as stored in a Raft log entry.
    pub(super) json: Arc<str>,
}

impl<M: ReplicatedState> Proposal<M> {
    /// Returns the commands in the order in which they are applied. Never empty.
    #[must_use]
    pub fn commands(&self) -> &[M::Command] {
        &self.commands
    }

    /// Returns whether the proposal fits in one entry.
    pub(super) fn is_bounded(&self) -> bool {
        let alone = self.commands.len() == 1 && self.bytes() <= COMMAND_BYTES_MAX;
        alone || self.commands.len() <= ENTRY_COMMANDS_MAX && self.bytes() <= ENTRY_BYTES_TARGET
    }

    /// Returns the number of bytes that the proposal adds to an entry, excluding its header.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.json.len()
    }
}

// Hides the commands, which may contain data that must not be logged.
impl<M: ReplicatedState> std::fmt::Debug for Proposal<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Proposal({:?}, {} commands)", self.id, self.commands.len())
    }
}

/// The metadata of a proposal, stored in a log entry along with its commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalHeader {
    /// The proposal's id.
    pub id: ProposalId,
    /// The only term in which the commands may be applied, or `None` for any term.
    pub fence: Option<u64>,
}

/// The outcome of a proposal when its entry was applied; the same on every server.
pub(super) enum Outcome<M: ReplicatedState> {
    /// The proposal has been applied. Holds one reply per command.
    Done(Arc<[M::Reply]>),
    /// The proposal was restricted to a Raft term that has ended; nothing was applied.
    Fenced,
    /// The proposal was not applied because it is stale. For example, the server that proposed it
    /// has since restarted or left the Raft group.
    Dead,
}

impl<M: ReplicatedState> Outcome<M> {
    /// Returns the replies, or the error to report to the callers.
    pub(super) fn replies(&self) -> Result<&[M::Reply], ProposeError> {
        match self {
            Self::Done(replies) => Ok(replies),
            Self::Fenced => Err(ProposeError::Fenced),
            Self::Dead => Err(ProposeError::Unavailable),
        }
    }
}

/// The leader's response to a forwarded proposal that it has applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarded {
    /// A log index at or before which the proposal was applied. The forwarding server gets the
    /// replies by applying its own log up to this index, which also lets it read its own writes.
    pub index: u64,
}
