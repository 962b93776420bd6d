//! The transport that consensus needs between servers: typed messages, each with a deadline, and a
//! fixed set of errors.
//!
//! A transport authenticates both ends and carries the bytes. It passes incoming messages to a
//! [`super::PeerHandle`], which checks membership. This crate is independent of the wire protocol.

use std::time::Duration;

use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};

use super::error::{ForwardError, ReadError};
use super::machine::Machine;
use super::pre_vote::PreVote;
use super::proposal::{Forwarded, Proposal};
use super::types::{LogId, Peer, ServerId, TypeConfig, Vote};

/// A leader's `AppendEntries` request. Without entries it is a heartbeat.
pub type Append<M> = AppendEntriesRequest<TypeConfig<M>>;
/// The response to an [`Append`].
pub type Appended = Result<AppendEntriesResponse<ServerId>, RaftError<ServerId>>;
/// A candidate's request for a vote.
pub type Ballot = VoteRequest<ServerId>;
/// The response to a [`Ballot`].
pub type Voted = Result<VoteResponse<ServerId>, RaftError<ServerId>>;
/// One chunk of a leader's snapshot.
pub type SnapshotChunk<M> = InstallSnapshotRequest<TypeConfig<M>>;
/// The response to a [`SnapshotChunk`].
pub type Installed = Result<InstallSnapshotResponse<ServerId>, RaftError<ServerId, InstallSnapshotError>>;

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
    TooLarge {
        /// The number of entries that would probably fit, at least 1.
        entries_hint: u64,
    },
    /// The peer rejected the message, because the sender is unknown to it or it is not the intended
    /// server. Holds the reason.
    #[error("peer rejected the request: {0}")]
    Refused(String),
}

/// Rejects a response that reports a higher vote unless its server has a voter's certificate. A
/// higher vote makes the leader step down. A non-voter can only have learned of it from a voter,
/// and the leader will learn of it from a voter too.
///
/// # Errors
/// Returns [`TransportError::Refused`] if a non-voter reports a higher vote.
pub fn validate_append_response(answer: Appended, is_voter: impl FnOnce() -> bool) -> Result<Appended, TransportError> {
    let is_higher = matches!(answer, Ok(AppendEntriesResponse::HigherVote(_)));
    if is_higher && !is_voter() { Err(untrusted_vote_error()) } else { Ok(answer) }
}

/// Like [`validate_append_response`], for the response to a snapshot chunk that was sent with the vote
/// `sent`.
///
/// # Errors
/// Returns [`TransportError::Refused`] if a non-voter reports a higher vote.
pub fn validate_snapshot_response(
    answer: Installed,
    sent: Vote,
    is_voter: impl FnOnce() -> bool,
) -> Result<Installed, TransportError> {
    let is_higher = answer.as_ref().is_ok_and(|installed| installed.vote > sent);
    if is_higher && !is_voter() { Err(untrusted_vote_error()) } else { Ok(answer) }
}

fn untrusted_vote_error() -> TransportError {
    TransportError::Refused("ignoring a higher term reported by a non-voter".to_owned())
}

/// The transport to all peers. Calls are independent and may run concurrently, even to the same
/// peer.
///
/// Each method sends one message to server `to` at address `peer`, and waits up to `within` for the
/// response. The outer result is the transport's, the inner one is the response. Dropping the
/// future abandons the message.
///
/// An implementation must verify on each connection that the server at the other end is `to`, and
/// pass responses through [`validate_append_response`] and [`validate_snapshot_response`].
#[async_trait::async_trait]
pub trait Transport<M: Machine>: Send + Sync + 'static {
    /// Waits until this server can send messages. It starts no election before then.
    async fn until_open(&self) {}

    /// Sends log entries or a heartbeat.
    async fn append_entries(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: Append<M>,
        within: Duration,
    ) -> Result<Appended, TransportError>;

    /// Requests a vote.
    async fn vote(&self, to: ServerId, peer: &Peer, rpc: Ballot, within: Duration) -> Result<Voted, TransportError>;

    /// Asks whether the peer would vote for this server, whose log ends with `last`. A peer of an
    /// older release without pre-vote counts as [`PreVote::Granted`].
    async fn pre_vote(
        &self,
        to: ServerId,
        peer: &Peer,
        last: Option<LogId>,
        within: Duration,
    ) -> Result<PreVote, TransportError>;

    /// Sends one chunk of a snapshot. Its size is bounded by
    /// [`super::options::SNAPSHOT_CHUNK_BYTES`].
    async fn install_snapshot(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: SnapshotChunk<M>,
        within: Duration,
    ) -> Result<Installed, TransportError>;

    /// Forwards a proposal to the leader and waits until it is applied there.
    async fn forward(
        &self,
        to: ServerId,
        peer: &Peer,
        proposal: Proposal<M>,
        within: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError>;

    /// Requests a read index from the leader, which first confirms its leadership with a quorum.
    /// The index covers everything acknowledged so far.
    async fn read_index(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<u64, ReadError>, TransportError>;

    /// Asks a voter to start an election now.
    async fn campaign(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<(), TransportError>;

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
    Err(TransportError::Unreachable(format!("this server has no connection to server {to} or any other")))
}

#[async_trait::async_trait]
impl<M: Machine> Transport<M> for NoPeers {
    async fn append_entries(&self, to: u64, _: &Peer, _: Append<M>, _: Duration) -> Result<Appended, TransportError> {
        no_connection(to)
    }

    async fn vote(&self, to: u64, _: &Peer, _: Ballot, _: Duration) -> Result<Voted, TransportError> {
        no_connection(to)
    }

    async fn pre_vote(&self, to: u64, _: &Peer, _: Option<LogId>, _: Duration) -> Result<PreVote, TransportError> {
        no_connection(to)
    }

    async fn install_snapshot(
        &self,
        to: u64,
        _: &Peer,
        _: SnapshotChunk<M>,
        _: Duration,
    ) -> Result<Installed, TransportError> {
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

    async fn campaign(&self, to: u64, _: &Peer, _: Duration) -> Result<(), TransportError> {
        no_connection(to)
    }

    async fn read_clock(&self, to: u64, _: &Peer, _: Duration) -> Result<u64, TransportError> {
        no_connection(to)
    }
}
