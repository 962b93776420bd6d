//! Errors, grouped by what the caller can do about them.

use openraft::error::Fatal;
use serde::{Deserialize, Serialize};

use super::codec;
use super::types::ServerId;

/// Why consensus could not be started. The server must not serve.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk cannot be used, or its data must not be used.
    #[error(transparent)]
    Storage(#[from] muster_storage::Error),
    /// The data on disk was written by another version, or not by this program.
    #[error(transparent)]
    Stored(#[from] codec::Error),
    /// A setting is invalid.
    #[error("the settings of consensus make no sense: {0}")]
    Settings(String),
    /// openraft did not start.
    #[error("consensus did not start")]
    Core(#[source] Box<Fatal<ServerId>>),
}

/// Why a command got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// There was no leader before the deadline; nothing was proposed.
    #[error("no server leads: a majority of the voters cannot reach each other")]
    NoLeader,
    /// The command was fenced to a term that has ended; nothing was applied.
    #[error("the term in which this was to be done is over")]
    Fenced,
    /// Too many commands wait; nothing was proposed.
    #[error("too many commands are waiting")]
    Overloaded,
    /// This server is stopping; nothing was proposed.
    #[error("this server is stopping")]
    Unavailable,
    /// The command does not fit an entry; nothing was proposed.
    #[error("the command has {bytes} bytes, the limit is {limit}")]
    TooLarge {
        /// Its size in bytes.
        bytes: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The command cannot be serialised, which is a bug; nothing was proposed.
    #[error("the command cannot be stored")]
    Malformed,
    /// There was no answer in time. The command may have been applied, or may be yet.
    #[error("no answer in time: whether the command was carried out is not known")]
    TimedOut,
}

impl ProposeError {
    /// True if the same command may be retried, here or on another server. After
    /// [`ProposeError::TimedOut`], a retry is safe only if the state machine detects duplicates of
    /// that command.
    #[must_use]
    pub fn may_retry(&self) -> bool {
        match self {
            Self::NoLeader | Self::Overloaded | Self::Unavailable => true,
            Self::Fenced | Self::TooLarge { .. } | Self::Malformed | Self::TimedOut => false,
        }
    }
}

/// Why a linearizable read failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ReadError {
    /// Another server leads.
    #[error("this server does not lead{}", leader.map(|id| format!("; server {id} does")).unwrap_or_default())]
    NotLeader {
        /// The leader, as far as this server knows.
        leader: Option<ServerId>,
    },
    /// This server is stopping.
    #[error("this server is stopping")]
    Unavailable,
    /// A majority did not confirm in time that this server still leads.
    #[error("no majority confirmed in time that this server leads")]
    TimedOut,
}

/// Why the presumed leader did not apply a forwarded proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ForwardError {
    /// Another server leads; nothing was proposed.
    #[error("this server does not lead{}", leader.map(|id| format!("; server {id} does")).unwrap_or_default())]
    NotLeader {
        /// The leader, as far as this server knows.
        leader: Option<ServerId>,
    },
    /// Too many proposals wait; nothing was proposed.
    #[error("too many commands are waiting")]
    Overloaded,
    /// This server is stopping; nothing was proposed.
    #[error("this server is stopping")]
    Unavailable,
    /// The proposal is too large, or names a server other than its sender; nothing was proposed.
    #[error("the proposal is not one that its sender may send")]
    Malformed,
    /// The proposal was submitted, but leadership was lost or it timed out. It may have been
    /// applied, or may still be. Send it again.
    #[error("whether the commands were carried out is not known")]
    Unknown,
}
