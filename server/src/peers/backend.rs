//! What the peer service needs from this server.

use std::io;

use muster_consensus::{MembershipError, ServerId};
use muster_state::record::AuditRecord;
use muster_state::version::Version;
use muster_state::{Bytes, Refusal};
use serde::{Deserialize, Serialize};

use super::leader::Progress;

/// What is known of a server at this moment, from Raft's membership and from the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerInfo {
    /// It belongs to the Raft group.
    pub member: bool,
    /// It votes in Raft.
    pub votes: bool,
    /// It was taken out for good.
    pub removed: bool,
    /// The latest generation (start count) that it has registered; 0 if none.
    pub generation: u64,
    /// The version of the fleet's state, which its program has to know.
    pub state_version: Version,
}

/// A question about a snapshot of etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotAsk {
    /// Asks for the next bytes of a stored one; at its end there are none.
    Read {
        /// The id of its key.
        id: String,
        /// From which byte on.
        offset: u64,
    },
}

/// Why a voter did not do it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SignError {
    /// The state refused.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The signed statement is invalid. Holds the reason.
    #[error("{0}")]
    Statement(String),
    /// The token is invalid, or the sender did not prove that it holds it. Holds the reason.
    #[error("{0}")]
    Token(String),
    /// The certificate request asks for more than its owner's identity; a sentence.
    #[error("{0}")]
    Request(String),
    /// A temporary failure: retry later or on another voter. Holds the reason.
    #[error("{0}")]
    Unavailable(String),
    /// The state has moved on: there is nothing to release to that node.
    #[error("there is nothing to release to it")]
    Moved,
    /// A fault of the voter's; its log says which.
    #[error("the voter could not do this; its log says why")]
    Failed,
}

/// The server behind the service. `from` is a member of the group, as its certificate has proved.
#[async_trait::async_trait]
pub trait Backend: Send + Sync + 'static {
    /// Looks up a server. Must be fast: it is called for each announcement, proposal and request.
    fn standing(&self, id: ServerId) -> ServerInfo;

    /// Returns whether this server follows a leader that is a member in its own log, or leads with
    /// a quorum. A learner cannot tell whether its leader is alive, and returns false.
    fn has_known_leader(&self) -> bool;

    /// How the group is doing; `Err` with who leads, as far as this server knows, if it does not.
    fn progress(&self) -> Result<Progress, Option<ServerId>>;

    /// Steps down for another voter, and returns when that leads.
    async fn hand_over(&self, to: ServerId) -> Result<(), MembershipError>;

    /// Some records of the audit log after that one, oldest first; none if there are none, or they
    /// are lost here. An error if the disk refuses.
    async fn audit_records(&self, after: u64) -> io::Result<Vec<AuditRecord>>;

    /// Takes or gives a piece of a snapshot of etcd.
    async fn snapshot(&self, from: ServerId, ask: SnapshotAsk) -> Result<Bytes, SignError>;
}
