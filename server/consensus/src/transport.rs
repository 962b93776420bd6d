//! The transport that consensus needs between servers: typed messages, each with a deadline, and a
//! fixed set of errors.
//!
//! A transport authenticates both ends and carries the bytes. It passes incoming messages to a
//! [`super::PeerHandle`], which checks membership. This crate is independent of the wire protocol.

use std::time::Duration;

use openraft::raft;
use serde::{Deserialize, Serialize};

use super::error::{ForwardError, ReadError};
use super::machine::ReplicatedState;
use super::proposal::{Forwarded, Proposal};
use super::types::{LogId, Peer, ServerId, SnapshotMeta, TypeConfig, Vote};

/// A leader's `AppendEntries` request. Without entries it is a heartbeat.
pub type AppendRequest<M> = raft::AppendEntriesRequest<TypeConfig<M>>;

/// One chunk of a leader's snapshot.
#[derive(Clone)]
pub struct SnapshotChunk {
    /// The sending leader's Raft vote: its term and server id.
    pub vote: Vote,
    /// The metadata of the whole snapshot.
    pub meta: SnapshotMeta,
    /// The byte offset of `data` in the snapshot.
    pub offset: u64,
    /// At most [`super::options::SNAPSHOT_CHUNK_BYTES`] bytes of the snapshot.
    pub data: Vec<u8>,
    /// Whether this is the last chunk.
    pub done: bool,
}

/// The response to an [`AppendRequest`] or a [`SnapshotChunk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendResponse {
    /// The request was accepted. Its entries, or the snapshot that it completes, are durable.
    Success,
    /// The entries do not continue the follower's log, or the chunk is out of order.
    Conflict,
    /// The follower has seen a newer Raft vote (term and server id), so the sender is no longer the
    /// leader.
    HigherVote(Vote),
}

impl AppendResponse {
    /// Returns whether the follower accepts the sender as its leader.
    pub(super) fn accepts_leader(&self) -> bool {
        !matches!(self, Self::HigherVote(_))
    }

    /// Rejects a `HigherVote` response (a newer term) if `is_voter` reports that the responding
    /// server is not a voter. This prevents a non-voter from making the leader step down.
    ///
    /// # Errors
    /// Returns [`TransportError::Refused`] if a non-voter reports a higher vote.
    pub fn validate(self, is_voter: impl FnOnce() -> bool) -> Result<Self, TransportError> {
        if self.accepts_leader() || is_voter() {
            return Ok(self);
        }
        Err(TransportError::Refused("ignoring a higher term reported by a non-voter".to_owned()))
    }
}

/// A candidate's request for a vote or a pre-vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteRequest {
    /// The candidate's term and server id. In a pre-vote, this is the term that the candidate would
    /// use, and no server stores it.
    pub vote: Vote,
    /// The id of the last entry in the candidate's log.
    pub last_log_id: Option<LogId>,
    /// The term and id of the current leader, if it is transferring leadership to this candidate.
    /// Voters may then grant the vote without waiting for that leader's lease to expire.
    pub transfer_from: Option<Vote>,
}

impl VoteRequest {
    /// Creates a request that is not part of a leadership transfer.
    #[must_use]
    pub fn new(vote: Vote, last_log_id: Option<LogId>) -> Self {
        Self { vote, last_log_id, transfer_from: None }
    }
}

impl<M: ReplicatedState> From<raft::VoteRequest<TypeConfig<M>>> for VoteRequest {
    fn from(rpc: raft::VoteRequest<TypeConfig<M>>) -> Self {
        Self { vote: rpc.vote, last_log_id: rpc.last_log_id, transfer_from: rpc.leadership_transfer_from }
    }
}

impl<M: ReplicatedState> From<VoteRequest> for raft::VoteRequest<TypeConfig<M>> {
    fn from(rpc: VoteRequest) -> Self {
        Self { vote: rpc.vote, last_log_id: rpc.last_log_id, leadership_transfer_from: rpc.transfer_from }
    }
}

/// The response to a [`VoteRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteResponse {
    /// The responding server's current vote.
    pub vote: Vote,
    /// Whether the vote or pre-vote was granted.
    pub granted: bool,
    /// The id of the last entry in the responding server's log.
    pub last_log_id: Option<LogId>,
}

impl<M: ReplicatedState> From<raft::VoteResponse<TypeConfig<M>>> for VoteResponse {
    fn from(response: raft::VoteResponse<TypeConfig<M>>) -> Self {
        Self { vote: response.vote, granted: response.vote_granted, last_log_id: response.last_log_id }
    }
}

impl<M: ReplicatedState> From<VoteResponse> for raft::VoteResponse<TypeConfig<M>> {
    fn from(response: VoteResponse) -> Self {
        Self::new(response.vote, response.last_log_id, response.granted)
    }
}

/// A leader's notice to all voters that it is transferring leadership. The voters may then elect a
/// successor without waiting for the leader's lease to expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferLeaderRequest {
    /// The Raft vote (term and server id) of the leader that is stepping down.
    pub vote: Vote,
    /// The server that should become the leader. It starts an election once it has the log entry
    /// `last_log_id` on disk.
    pub to: ServerId,
    /// The id of the last entry in the leader's log.
    pub last_log_id: Option<LogId>,
}

/// An error sending a message to another server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no connection, or it broke. The message may still have arrived.
    #[error("peer is unreachable: {0}")]
    Unreachable(String),
    /// No response arrived before the deadline. The message may have arrived.
    #[error("request timed out")]
    TimedOut,
    /// The message exceeds the transport's size limit; it was not sent.
    #[error("the message exceeds the size limit")]
    TooLarge,
    /// The peer rejected the message, because it does not know the sender or is not the intended
    /// recipient. Holds the reason.
    #[error("peer rejected the request: {0}")]
    Refused(String),
}

/// The transport to all peers. Calls are independent and may run concurrently, even to the same
/// peer.
///
/// Each method sends one message to server `to` at address `peer`, and waits up to `within` for the
/// response. Dropping the future abandons the message.
///
/// An implementation must verify on each connection that the server at the other end is `to`, and
/// check every [`AppendResponse`] with [`AppendResponse::validate`].
#[async_trait::async_trait]
pub trait Transport<M: ReplicatedState>: Send + Sync + 'static {
    /// Waits until the transport is ready to send messages. This server does not start an election
    /// until then.
    async fn until_open(&self) {}

    /// Sends log entries or a heartbeat.
    async fn append_entries(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: AppendRequest<M>,
        within: Duration,
    ) -> Result<AppendResponse, TransportError>;

    /// Requests a vote.
    async fn vote(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, TransportError>;

    /// Asks whether the peer would grant a vote, without changing its term or vote.
    async fn pre_vote(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, TransportError>;

    /// Sends one chunk of a snapshot. Its size is bounded by
    /// [`super::options::SNAPSHOT_CHUNK_BYTES`].
    async fn install_snapshot(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: SnapshotChunk,
        within: Duration,
    ) -> Result<AppendResponse, TransportError>;

    /// Forwards a proposal to the leader and waits until it is applied there.
    async fn forward(
        &self,
        to: ServerId,
        peer: &Peer,
        proposal: Proposal<M>,
        within: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError>;

    /// Requests a read index from the leader: the log index that a linearizable read must wait for.
    async fn read_index(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<u64, ReadError>, TransportError>;

    /// Notifies a voter of a leadership transfer.
    async fn transfer_leader(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: TransferLeaderRequest,
        within: Duration,
    ) -> Result<(), TransportError>;

    /// Reads the peer's clock, in milliseconds since the Unix epoch.
    async fn read_clock(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<u64, TransportError>;
}

/// Applies a timeout to `answer`, so that callers do not depend on the transport to keep its
/// deadline.
pub(super) async fn with_timeout<T>(
    within: Duration,
    answer: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    tokio::time::timeout(within, answer).await.unwrap_or(Err(TransportError::TimedOut))
}

/// A transport that reaches no peers, for a single-server group.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPeers;

fn no_connection<T>(to: ServerId) -> Result<T, TransportError> {
    Err(TransportError::Unreachable(format!("cannot reach server {to}: this server has no peer transport")))
}

#[async_trait::async_trait]
impl<M: ReplicatedState> Transport<M> for NoPeers {
    async fn append_entries(
        &self,
        to: u64,
        _: &Peer,
        _: AppendRequest<M>,
        _: Duration,
    ) -> Result<AppendResponse, TransportError> {
        no_connection(to)
    }

    async fn vote(&self, to: u64, _: &Peer, _: VoteRequest, _: Duration) -> Result<VoteResponse, TransportError> {
        no_connection(to)
    }

    async fn pre_vote(&self, to: u64, _: &Peer, _: VoteRequest, _: Duration) -> Result<VoteResponse, TransportError> {
        no_connection(to)
    }

    async fn install_snapshot(
        &self,
        to: u64,
        _: &Peer,
        _: SnapshotChunk,
        _: Duration,
    ) -> Result<AppendResponse, TransportError> {
        no_connection(to)
    }

    async fn forward(
        &self,
        to: u64,
        _: &Peer,
        _: Proposal<M>,
        _: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError> {
        no_connection(to)
    }

    async fn read_index(&self, to: u64, _: &Peer, _: Duration) -> Result<Result<u64, ReadError>, TransportError> {
        no_connection(to)
    }

    async fn transfer_leader(
        &self,
        to: u64,
        _: &Peer,
        _: TransferLeaderRequest,
        _: Duration,
    ) -> Result<(), TransportError> {
        no_connection(to)
    }

    async fn read_clock(&self, to: u64, _: &Peer, _: Duration) -> Result<u64, TransportError> {
        no_connection(to)
    }
}
