//! What consensus asks of a wire between servers: typed messages, a deadline each, and one closed
//! list of failures.
//!
//! The wire authenticates both ends and carries bytes; what arrives is handed to a
//! [`super::PeerHandle`], which knows who belongs to the group. Nothing in here knows how the bytes
//! travel.

use std::time::Duration;

use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};

use super::error::{ForwardError, ReadError};
use super::machine::Machine;
use super::proposal::{Forwarded, Proposal};
use super::types::{Peer, ServerId, TypeConfig, Vote};

/// A message from a leader with entries of its log, or none as a heartbeat.
pub type Append<M> = AppendEntriesRequest<TypeConfig<M>>;
/// What became of an [`Append`].
pub type Appended = Result<AppendEntriesResponse<ServerId>, RaftError<ServerId>>;
/// A candidate's request for a vote.
pub type Ballot = VoteRequest<ServerId>;
/// What became of a [`Ballot`].
pub type Voted = Result<VoteResponse<ServerId>, RaftError<ServerId>>;
/// One chunk of a leader's snapshot.
pub type SnapshotChunk<M> = InstallSnapshotRequest<TypeConfig<M>>;
/// What became of a [`SnapshotChunk`].
pub type Installed = Result<InstallSnapshotResponse<ServerId>, RaftError<ServerId, InstallSnapshotError>>;

/// Why a message got no answer from the server it was for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no connection, or it broke. The message may have arrived all the same.
    #[error("it cannot be reached: {0}")]
    Unreachable(String),
    /// There was no answer within the time given. The message may have arrived.
    #[error("it did not answer in time")]
    TimedOut,
    /// The message is larger than the wire carries; it was not sent.
    #[error("the message is too large for the wire")]
    TooLarge {
        /// Entries that would probably fit, at least one.
        entries_hint: u64,
    },
    /// The other end did not take the message: it does not know the sender, or is not who was
    /// meant. A sentence.
    #[error("it refused: {0}")]
    Refused(String),
}

/// Takes the answer to entries, unless it names a higher vote and comes from a server that was not
/// certified as a voter. Such a vote makes a leader step down. Whoever knows of one without having
/// a vote heard it from a voter, and so will the leader.
///
/// # Errors
/// [`TransportError::Refused`] instead of such an answer.
pub fn believe_appended(answer: Appended, is_voter: impl FnOnce() -> bool) -> Result<Appended, TransportError> {
    let is_higher = matches!(answer, Ok(AppendEntriesResponse::HigherVote(_)));
    if is_higher && !is_voter() { Err(unbelieved()) } else { Ok(answer) }
}

/// The same for the answer to a chunk that was sent under the vote `sent`.
///
/// # Errors
/// [`TransportError::Refused`].
pub fn believe_installed(
    answer: Installed,
    sent: Vote,
    is_voter: impl FnOnce() -> bool,
) -> Result<Installed, TransportError> {
    let is_higher = answer.as_ref().is_ok_and(|installed| installed.vote > sent);
    if is_higher && !is_voter() { Err(unbelieved()) } else { Ok(answer) }
}

fn unbelieved() -> TransportError {
    TransportError::Refused("it does not vote, and says that it knows of a later leader".to_owned())
}

/// A way to all peers. Each call stands for itself and may run beside others to the same peer.
///
/// Each method sends one message to server `to`, reached at `peer`, and waits for its answer at
/// most for `within`. The outer result is the wire's, the inner one is the answer. Dropping a
/// future gives the message up.
///
/// An implementation must make sure, on each connection, that the server at the other end is `to`,
/// and pass answers through [`believe_appended`] and [`believe_installed`].
#[async_trait::async_trait]
pub trait Transport<M: Machine>: Send + Sync + 'static {
    /// Waits until messages can leave this server. Until then it does not stand for election.
    async fn until_open(&self) {}

    /// Replicates entries, or says "I lead".
    async fn append_entries(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: Append<M>,
        within: Duration,
    ) -> Result<Appended, TransportError>;

    /// Asks for a vote.
    async fn vote(&self, to: ServerId, peer: &Peer, rpc: Ballot, within: Duration) -> Result<Voted, TransportError>;

    /// Sends one chunk of a snapshot. Its size is bounded by
    /// [`super::options::SNAPSHOT_CHUNK_BYTES`].
    async fn install_snapshot(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: SnapshotChunk<M>,
        within: Duration,
    ) -> Result<Installed, TransportError>;

    /// Hands commands to the leader and waits until they are applied there.
    async fn forward(
        &self,
        to: ServerId,
        peer: &Peer,
        proposal: Proposal<M>,
        within: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError>;

    /// Asks the leader for an index that holds everything acknowledged so far; the leader confirms
    /// with a quorum.
    async fn read_index(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<u64, ReadError>, TransportError>;

    /// Tells a voter to stand for election now.
    async fn campaign(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<(), TransportError>;

    /// Asks what that server's clock shows, milliseconds since 1970.
    async fn read_clock(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<u64, TransportError>;
}

/// The answer, or [`TransportError::TimedOut`] when there is none in time: what waits here must go
/// on whatever the wire does.
pub(super) async fn in_time<T>(
    within: Duration,
    answer: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    tokio::time::timeout(within, answer).await.unwrap_or(Err(TransportError::TimedOut))
}

/// A wire that reaches nobody, for a group of one.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPeers;

fn nobody<T>(to: ServerId) -> Result<T, TransportError> {
    Err(TransportError::Unreachable(format!("this server has no connection to server {to} or any other")))
}

#[async_trait::async_trait]
impl<M: Machine> Transport<M> for NoPeers {
    async fn append_entries(&self, to: u64, _: &Peer, _: Append<M>, _: Duration) -> Result<Appended, TransportError> {
        nobody(to)
    }

    async fn vote(&self, to: u64, _: &Peer, _: Ballot, _: Duration) -> Result<Voted, TransportError> {
        nobody(to)
    }

    async fn install_snapshot(
        &self,
        to: u64,
        _: &Peer,
        _: SnapshotChunk<M>,
        _: Duration,
    ) -> Result<Installed, TransportError> {
        nobody(to)
    }

    async fn forward(
        &self,
        to: u64,
        _: &Peer,
        _: Proposal<M>,
        _: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError> {
        nobody(to)
    }

    async fn read_index(&self, to: u64, _: &Peer, _: Duration) -> Result<Result<u64, ReadError>, TransportError> {
        nobody(to)
    }

    async fn campaign(&self, to: u64, _: &Peer, _: Duration) -> Result<(), TransportError> {
        nobody(to)
    }

    async fn read_clock(&self, to: u64, _: &Peer, _: Duration) -> Result<u64, TransportError> {
        nobody(to)
    }
}
