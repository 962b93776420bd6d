//! Errors, grouped by what the caller can do about them.

use serde::{Deserialize, Serialize};

use super::codec;
use super::types::ServerId;

/// An error starting consensus. The server must not serve requests after it.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The storage could not be opened, or the data in it is not safe to use.
    #[error(transparent)]
    Storage(#[from] muster_storage::Error),
    /// The data on disk was written by another version of Muster, or by other software.
    #[error(transparent)]
    Stored(#[from] codec::Error),
    /// A setting is invalid.
    #[error("invalid Raft settings: {0}")]
    Settings(String),
    /// openraft did not start.
    #[error("failed to start Raft")]
    Core(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// An error proposing a command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// There was no leader before the deadline; nothing was proposed.
    #[error("no Raft leader: quorum unavailable")]
    NoLeader,
    /// The command was restricted to a Raft term that has ended; nothing was applied.
    #[error("proposal rejected: the Raft term has changed")]
    Fenced,
    /// The command queue is full; nothing was proposed.
    #[error("the Raft proposal queue is full")]
    Overloaded,
    /// This server is stopping; nothing was proposed.
    #[error("this server is stopping")]
    Unavailable,
    /// The command does not fit in a log entry; nothing was proposed.
    #[error("the Raft command has {bytes} bytes, but the limit is {limit}")]
    TooLarge {
        /// The size of the command in bytes.
        bytes: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The command cannot be serialised and decoded again, or the leader does not accept it from this
    /// server. Nothing was proposed.
    #[error("the Raft command is malformed, or the leader does not accept it from this server: see the leader's log")]
    Malformed,
    /// The proposal timed out. The command may have been applied, or may still be.
    #[error("timed out: the command may or may not have been applied")]
    TimedOut,
}

impl ProposeError {
    /// Returns whether the same command may be retried, here or on another server. After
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

/// An error from a linearizable read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ReadError {
    /// This server is not the leader.
    #[error("this server is not the leader{}", leader.map(|id| format!("; the leader is server {id}")).unwrap_or_default())]
    NotLeader {
        /// The current leader, if known.
        leader: Option<ServerId>,
    },
    /// This server is stopping.
    #[error("this server is stopping")]
    Unavailable,
    /// A quorum did not confirm the leader before the deadline.
    #[error("timed out waiting for a quorum to confirm the leader")]
    TimedOut,
}

/// An error that a server returns when a proposal is forwarded to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ForwardError {
    /// This server is not the leader; nothing was proposed.
    #[error("this server is not the leader{}", leader.map(|id| format!("; the leader is server {id}")).unwrap_or_default())]
    NotLeader {
        /// The current leader, if known.
        leader: Option<ServerId>,
    },
    /// The proposal queue is full; nothing was proposed.
    #[error("the Raft proposal queue is full")]
    Overloaded,
    /// This server is stopping; nothing was proposed.
    #[error("this server is stopping")]
    Unavailable,
    /// The proposal is invalid, for example too large or with the wrong sender ID; nothing was
    /// proposed.
    #[error("the Raft proposal was rejected as invalid, for example because of its size or its sender ID")]
    Malformed,
    /// The proposal was submitted, but leadership was lost or it timed out. It may have been
    /// applied, or may still be. Send it again.
    #[error("outcome unknown: the commands may or may not have been applied")]
    Unknown,
}
