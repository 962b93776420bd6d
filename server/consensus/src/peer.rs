//! Handles requests from other servers, and checks that the sender may make them.

use std::collections::BTreeMap;
use std::sync::Arc;

use muster_state::planted::{Bug, is_planted};
use muster_storage::process;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::AppendError;
use openraft::{ReadPolicy, ServerState};
use tokio::sync::{Mutex, mpsc, oneshot};

use super::clock::keeper::Timekeeper;
use super::elections::LeaderContact;
use super::error::{ForwardError, ReadError};
use super::machine::ReplicatedState;
use super::proposal::{Forwarded, Proposal};
use super::proposer::ForwardedProposal;
use super::snapshot_receiver::{SnapshotReceiver, UnexpectedChunk};
use super::state_machine::{Shared, restore};
use super::status::{self, Member};
use super::transport::{
    AppendRequest, AppendResponse, SnapshotChunk, TransferLeaderRequest, TransportError, VoteRequest, VoteResponse,
};
use super::types::{Raft, ServerId, Snapshot, Vote};

/// A handle that serves Raft requests from other servers. It is cheap to clone and does not keep
/// Raft running.
///
/// In each method, `from` is the sender as authenticated by the transport. Only voters may send
/// Raft protocol messages, such as `AppendEntries`. Any member may send the other requests.
#[derive(Clone)]
pub struct PeerHandle<M: ReplicatedState> {
    raft: Raft<M>,
    shared: Arc<Shared<M>>,
    arrived: mpsc::Sender<ForwardedProposal<M>>,
    snapshot_receiver: Arc<Mutex<SnapshotReceiver>>,
    leader_contact: LeaderContact,
    time: Arc<Timekeeper<M>>,
}

/// The sender of a Raft message, as identified by its certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sender {
    /// The sender's server id.
    pub id: ServerId,
    /// Whether the sender's TLS certificate identifies it as a Raft voter.
    pub votes: bool,
}

/// The reason why a peer's message was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The sender is not a member of the group according to this server's log.
    #[error("server {from} is not a member of this Raft group")]
    NotAMember {
        /// The sender's server id.
        from: ServerId,
    },
    /// The sender is not a voter, so it cannot be a leader or candidate.
    #[error("server {from} is not a voter in this Raft group")]
    NotAVoter {
        /// The sender's server id.
        from: ServerId,
    },
    /// The message names a server other than its sender as the leader or candidate.
    #[error("server {from} sent a message with another server's vote")]
    NotItsOwn {
        /// The sender's server id.
        from: ServerId,
    },
    /// The entries' indices are not consecutive, or do not continue from `prev_log_id`.
    #[error("the log entries have a gap before index {index}")]
    Gap {
        /// The index of the first entry that is out of sequence.
        index: u64,
    },
    /// This server cannot decode the Raft snapshot that it received.
    #[error("the Raft snapshot cannot be decoded; see the log of the server that received it")]
    MalformedSnapshot,
    /// Raft has stopped on this server.
    #[error("this server is stopping")]
    Stopped,
}

impl From<PeerError> for TransportError {
    fn from(refused: PeerError) -> Self {
        match refused {
            PeerError::Stopped => Self::Unreachable(refused.to_string()),
            _ => Self::Refused(refused.to_string()),
        }
    }
}

impl<M: ReplicatedState> PeerHandle<M> {
    pub(super) fn new(
        raft: Raft<M>,
        shared: Arc<Shared<M>>,
        arrived: mpsc::Sender<ForwardedProposal<M>>,
        leader_contact: LeaderContact,
        time: Arc<Timekeeper<M>>,
    ) -> Self {
        Self { raft, shared, arrived, snapshot_receiver: Arc::default(), leader_contact, time }
    }

    /// Handles a leader's `AppendEntries` request, which carries log entries or is a heartbeat.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter, the request names another server as
    /// leader, or the entry indices have a gap.
    pub async fn append_entries(&self, from: Sender, rpc: AppendRequest<M>) -> Result<AppendResponse, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        refuse_gaps(&rpc)?;
        // Record this on arrival, not after processing: a stall of the local disk must not look
        // like a silent leader.
        if rpc.vote >= self.raft.metrics().borrow_watched().vote {
            self.leader_contact.record_message();
        }
        Ok(match self.raft.append_entries(rpc).await.map_err(|_| PeerError::Stopped)? {
            Ok(_) => AppendResponse::Success,
            Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
        })
    }

    /// Records that a connection from server `from` closed. If `from` is the leader, it may have
    /// crashed, so this server shortens its election timeout.
    pub fn disconnected(&self, from: ServerId) {
        if self.raft.metrics().borrow_watched().current_leader == Some(from) {
            self.leader_contact.record_disconnect();
        }
    }

    /// Handles a candidate's vote request.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter, the request names another server as
    /// candidate, or this server's log is empty.
    pub async fn vote(&self, from: Sender, rpc: VoteRequest) -> Result<VoteResponse, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        self.admit_candidate(from.id)?;
        self.raft.vote(rpc.into()).await.map(Into::into).map_err(|_| PeerError::Stopped)
    }

    /// Handles a pre-vote request: reports whether this server would vote for the candidate. This
    /// server's term and vote do not change.
    ///
    /// # Errors
    /// Returns the same errors as [`PeerHandle::vote`].
    pub async fn pre_vote(&self, from: Sender, rpc: VoteRequest) -> Result<VoteResponse, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        self.admit_candidate(from.id)?;
        let response = self.raft.pre_vote(rpc.into()).await.map_err(|_| PeerError::Stopped)?;
        if response.vote_granted && is_leader(&self.raft) {
            // This leader's lease has expired. If it has really lost its quorum and not only
            // stalled, the candidate may need the followers whose leases it keeps renewing.
            let raft = self.raft.clone();
            process::spawn(async move {
                if read_index(&raft).await == Err(ReadError::TimedOut) {
                    // The supervisor reports a stopped openraft.
                    let _ = raft.trigger().transfer_leader(from.id).await;
                }
            });
        }
        Ok(response.into())
    }

    /// Handles a chunk of a leader's Raft snapshot. Chunks must arrive in order; an unexpected
    /// chunk restarts the transfer.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter, the chunk names another server as
    /// leader, or the complete snapshot cannot be decoded.
    pub async fn install_snapshot(&self, from: Sender, chunk: SnapshotChunk) -> Result<AppendResponse, PeerError> {
        self.admit_voter(from, chunk.vote)?;
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|_| PeerError::Stopped)?;
        if chunk.vote < own {
            return Ok(AppendResponse::HigherVote(own));
        }
        self.leader_contact.record_message();
        let (vote, meta) = (chunk.vote, chunk.meta.clone());
        let snapshot = match self.snapshot_receiver.lock().await.add_chunk(chunk) {
            Ok(Some(snapshot)) => Snapshot { meta, snapshot },
            Ok(None) => return Ok(AppendResponse::Success),
            Err(UnexpectedChunk) => return Ok(AppendResponse::Conflict),
        };
        // openraft treats an error during the installation as fatal.
        let decode = move || restore::<M>(&snapshot.meta, &snapshot.snapshot).map(drop).map(|()| snapshot);
        let snapshot = process::blocking(decode).await.map_err(|error| {
            tracing::error!(from = from.id, err = %error, "refused a Raft snapshot that cannot be decoded");
            PeerError::MalformedSnapshot
        })?;
        let own = self.raft.install_full_snapshot(vote, snapshot).await.map_err(|_| PeerError::Stopped)?.vote;
        Ok(if own == vote { AppendResponse::Success } else { AppendResponse::HigherVote(own) })
    }

    /// Handles a proposal forwarded by another server, and returns once it is applied. Only the
    /// leader accepts it; it is never forwarded again.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub async fn forward(
        &self,
        from: ServerId,
        proposal: Proposal<M>,
    ) -> Result<Result<Forwarded, ForwardError>, PeerError> {
        self.admit_member(from)?;
        if proposal.id.server != from || !proposal.is_bounded() {
            return Ok(Err(ForwardError::Malformed));
        }
        let (done, answer) = oneshot::channel();
        Ok(match self.arrived.try_send(ForwardedProposal { proposal, done }) {
            // If the proposer task is gone, the outcome is unknown.
            Ok(()) => answer.await.unwrap_or(Err(ForwardError::Unknown)),
            Err(mpsc::error::TrySendError::Full(_)) => Err(ForwardError::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(ForwardError::Unavailable),
        })
    }

    /// Handles a `ReadIndex` request: confirms leadership with a quorum, and returns the log index
    /// that a linearizable read must wait for.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub async fn read_index(&self, from: ServerId) -> Result<Result<u64, ReadError>, PeerError> {
        self.admit_member(from)?;
        Ok(read_index(&self.raft).await)
    }

    /// Handles a leadership transfer request from the current leader. This server stops honoring
    /// the leader's lease, and starts an election if it is the chosen successor.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter or the request names another server as
    /// the current leader.
    pub async fn transfer_leader(&self, from: Sender, rpc: TransferLeaderRequest) -> Result<(), PeerError> {
        self.admit_voter(from, rpc.vote)?;
        let rpc = openraft::raft::TransferLeaderRequest::new(rpc.vote, rpc.to, rpc.last_log_id);
        // The sender needs no reason for a rejection: it only waits for the next term.
        self.raft.handle_transfer_leader(rpc).await.map(drop).map_err(|_| PeerError::Stopped)
    }

    /// Returns this server's local wall-clock time, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub fn clock(&self, from: ServerId) -> Result<u64, PeerError> {
        self.admit_member(from)?;
        Ok(self.time.raw_clock_ms())
    }

    /// Returns this server's last log index and current Raft vote. A starting server reports them
    /// to its peers, which check whether it has lost data.
    ///
    /// # Errors
    /// Returns [`ReadError::Unavailable`] if Raft has stopped.
    pub async fn last_index_and_vote(&self) -> Result<(Option<u64>, Vote), ReadError> {
        // This call returns once the core runs, and the metrics are available from then on.
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|_| ReadError::Unavailable)?;
        Ok((self.raft.metrics().borrow_watched().last_log_index, vote))
    }

    /// Returns this server's last applied index if `voter` is the only voter in the Raft group, and
    /// `None` otherwise.
    #[must_use]
    pub fn committed_alone_by(&self, voter: ServerId) -> Option<u64> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let is_alone = now.membership_config.membership().voter_ids().eq([voter]);
        now.last_applied.filter(|_| is_alone).map(|entry| entry.index)
    }

    /// Returns the members according to this server's log, with each one's address and voter
    /// status.
    #[must_use]
    pub fn members(&self) -> BTreeMap<ServerId, Member> {
        status::group(&self.raft.metrics().borrow_watched())
    }

    /// Returns whether any other server is a voter according to this server's log.
    #[must_use]
    pub fn others_vote(&self) -> bool {
        let metrics = self.raft.metrics();
        let group = metrics.borrow_watched();
        group.membership_config.membership().voter_ids().any(|voter| voter != group.id)
    }

    /// Checks that the sender is a voter and that `vote` names the sender as leader or candidate.
    fn admit_voter(&self, from: Sender, vote: Vote) -> Result<(), PeerError> {
        if vote.leader_id.voted_for != from.id {
            return Err(PeerError::NotItsOwn { from: from.id });
        }
        self.admit_sender(from)
    }

    /// Rejects every candidate while this server's log is empty.
    fn admit_candidate(&self, from: ServerId) -> Result<(), PeerError> {
        let has_log = self.raft.metrics().borrow_watched().membership_config.nodes().next().is_some();
        if has_log { Ok(()) } else { Err(PeerError::NotAMember { from }) }
    }

    /// Checks that the sender is a voter, according to either this server's log or the sender's
    /// certificate.
    ///
    /// The certificate is needed because a lagging log may not yet contain the promotion of the
    /// current leader; rejecting that leader would leave this server behind forever. The
    /// certificate of a server that is known to have left the group is not accepted.
    fn admit_sender(&self, Sender { id, votes }: Sender) -> Result<(), PeerError> {
        let metrics = self.raft.metrics();
        if metrics.borrow_watched().membership_config.membership().voter_ids().any(|voter| voter == id) {
            return Ok(());
        }
        let is_member = self.admit_member(id);
        if votes && (is_member.is_ok() || !self.shared.read().is_or_was_member(id)) {
            return Ok(());
        }
        is_member.and(Err(PeerError::NotAVoter { from: id }))
    }

    fn admit_member(&self, from: ServerId) -> Result<(), PeerError> {
        let metrics = self.raft.metrics();
        let member = metrics.borrow_watched().membership_config.membership().get_node(&from).is_some();
        if member { Ok(()) } else { Err(PeerError::NotAMember { from }) }
    }
}

/// Rejects an `AppendEntries` request whose entry indices are not consecutive. openraft does not
/// check this, and a gap in the log would terminate the process.
fn refuse_gaps<M: ReplicatedState>(rpc: &AppendRequest<M>) -> Result<(), PeerError> {
    let first = rpc.prev_log_id.map_or(0, |previous| previous.index + 1);
    let misplaced = (first..).zip(&rpc.entries).find(|(expected, entry)| entry.log_id.index != *expected);
    misplaced.map_or(Ok(()), |(_, entry)| Err(PeerError::Gap { index: entry.log_id.index }))
}

/// Confirms leadership with a quorum, and returns the index that a linearizable read must wait for.
pub(super) async fn read_index<M: ReplicatedState>(raft: &Raft<M>) -> Result<u64, ReadError> {
    let alone =
        raft.metrics().borrow_watched().last_applied.filter(|_| is_planted(Bug::ReadWithoutQuorum) && is_leader(raft));
    if let Some(id) = alone {
        return Ok(id.index);
    }
    match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
        Ok(linearizer) => Ok(linearizer.read_log_id().log_id().index),
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to))) => {
            Err(ReadError::NotLeader { leader: to.leader_id })
        }
        Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => Err(ReadError::TimedOut),
        Err(RaftError::Fatal(_)) => Err(ReadError::Unavailable),
    }
}

/// Returns whether this server considers itself the leader.
pub(super) fn is_leader<M: ReplicatedState>(raft: &Raft<M>) -> bool {
    raft.metrics().borrow_watched().state == ServerState::Leader
}

#[cfg(test)]
mod tests;
