//! The operations that the peer service needs from this server.

use std::io;

use futures_util::future::BoxFuture;
use muster_consensus::{MembershipError, ServerId};
use muster_state::record::AuditRecord;
use muster_state::version::Version;
use muster_state::{Bytes, Refusal};
use serde::{Deserialize, Serialize};

use super::leader::Progress;

/// The current status of a server, from the Raft membership and the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerInfo {
    /// Whether the server is a member of the Raft group.
    pub member: bool,
    /// Whether the server is a Raft voter.
    pub votes: bool,
    /// Whether the server has been permanently removed.
    pub removed: bool,
    /// The number of times the server has started, as recorded in the replicated state; 0 if no
    /// start is recorded.
    pub generation: u64,
    /// The version of the fleet's state, which the server's binary must support.
    pub state_version: Version,
}

/// A peer's request for the next chunk of a stored file. The chunk is empty at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileRequest {
    /// Reads an etcd snapshot.
    EtcdSnapshot {
        /// The id of the etcd snapshot: the public key that it is encrypted to, in hexadecimal.
        id: String,
        /// The byte offset to read from.
        offset: u64,
    },
    /// Reads a file of a bundle or an OS image.
    Artifact {
        /// The SHA-256 of the file, in hexadecimal.
        sha256: String,
        /// The byte offset to read from.
        offset: u64,
    },
}

/// An error from an operation that only a voter can perform, such as signing a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SignError {
    /// The state machine rejected the command.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The signed enrolment or join request is invalid. Holds the reason.
    #[error("{0}")]
    Statement(String),
    /// The token is invalid, or the sender did not prove that it holds it. Holds the reason.
    #[error("{0}")]
    Token(String),
    /// The certificate request is invalid, for example because it asks for an identity other than
    /// the requester's. Holds the reason.
    #[error("{0}")]
    Request(String),
    /// A temporary failure: retry later or on another voter. Holds the reason.
    #[error("{0}")]
    Unavailable(String),
    /// The requested secret or data is no longer available, because the replicated state has
    /// changed since the request was made.
    #[error("the requested secret or data is no longer available")]
    Moved,
}

/// The operations that the peer service delegates to the rest of this server. In each method,
/// `from` is the calling member of the Raft group, authenticated by its certificate.
pub trait Backend: Send + Sync + 'static {
    /// Looks up a server's membership status. Must be fast: it is called for each request from a
    /// peer.
    fn approval_status(&self, id: ServerId) -> ServerInfo;

    /// Returns whether this server knows a working leader: either it is the leader and has a
    /// quorum, or it follows a known member. Always false on a learner, which cannot tell whether
    /// its leader is alive.
    fn has_known_leader(&self) -> bool;

    /// Returns the members' replication status. If this server is not the leader, returns `Err`
    /// with the leader's id, if known.
    fn progress(&self) -> Result<Progress, Option<ServerId>>;

    /// Transfers leadership to the voter `to`, and returns once it is the leader.
    fn request_leader_transfer(&self, to: ServerId) -> BoxFuture<'_, Result<(), MembershipError>>;

    /// Returns a batch of audit records with sequence numbers above `after`, oldest first. The
    /// batch is empty if this server does not have them. Fails on an I/O error.
    fn audit_records(&self, after: u64) -> BoxFuture<'_, io::Result<Vec<AuditRecord>>>;

    /// Serves a chunk of a stored file.
    fn read_file(&self, from: ServerId, request: FileRequest) -> BoxFuture<'_, Result<Bytes, SignError>>;
}
