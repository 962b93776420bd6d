//! Handles requests from other servers, and checks that the sender may make them.

use std::collections::BTreeMap;
use std::sync::Arc;

use muster_state::planted::{Bug, is_planted};
use openraft::ServerState;
use openraft::error::{CheckIsLeaderError, RaftError};
use tokio::sync::{Mutex, mpsc, oneshot};

use super::append_queue::AppendQueue;
use super::clock::keeper::Timekeeper;
use super::election_events::ElectionEvents;
use super::error::{ForwardError, ReadError};
use super::machine::Machine;
use super::pre_vote::{PreVote, PreVoter};
use super::proposal::{Forwarded, Proposal};
use super::proposer::ForwardedProposal;
use super::replication_pace::AwaitedIndices;
use super::snapshot_receiver::SnapshotReceiver;
use super::state_machine::Shared;
use super::status::{self, Member};
use super::transport::{Append, Appended, Ballot, Installed, SnapshotChunk, TransportError, Voted};
use super::types::{LogId, Raft, ServerId, Vote};

/// Serves Raft requests from other servers. Cheap to clone; it does not keep consensus running.
///
/// `from` is the sender as authenticated by the transport. Messages from servers that are not known
/// members are rejected unread. Raft's own messages are accepted only from voters.
pub struct PeerHandle<M: Machine> {
    raft: Raft<M>,
    shared: Arc<Shared<M>>,
    arrived: mpsc::Sender<ForwardedProposal<M>>,
    append_queue: Arc<AppendQueue>,
    snapshot_receiver: Arc<Mutex<SnapshotReceiver>>,
    election_events: ElectionEvents,
    pre_voter: PreVoter,
    time: Arc<Timekeeper<M>>,
    expecting: AwaitedIndices,
}

impl<M: Machine> Clone for PeerHandle<M> {
    fn clone(&self) -> Self {
        Self {
            raft: self.raft.clone(),
            shared: self.shared.clone(),
            arrived: self.arrived.clone(),
            append_queue: self.append_queue.clone(),
            snapshot_receiver: self.snapshot_receiver.clone(),
            election_events: self.election_events.clone(),
            pre_voter: self.pre_voter.clone(),
            time: self.time.clone(),
            expecting: self.expecting.clone(),
        }
    }
}

/// The sender of a Raft message, as identified by its certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sender {
    /// The sender's server id.
    pub id: ServerId,
    /// Whether the sender's certificate is a voter's certificate.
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
    /// The vote in the message is not the sender's.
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
}

impl From<PeerError> for TransportError {
    fn from(refused: PeerError) -> Self {
        Self::Refused(refused.to_string())
    }
}

impl<M: Machine> PeerHandle<M> {
    pub(super) fn new(
        raft: Raft<M>,
        shared: Arc<Shared<M>>,
        arrived: mpsc::Sender<ForwardedProposal<M>>,
        pre_voter: PreVoter,
        time: Arc<Timekeeper<M>>,
        expecting: AwaitedIndices,
    ) -> Self {
        Self {
            raft,
            shared,
            arrived,
            append_queue: Arc::default(),
            snapshot_receiver: Arc::default(),
            election_events: pre_voter.election_events.clone(),
            pre_voter,
            time,
            expecting,
        }
    }

    /// Handles entries or a heartbeat from a leader. A server with an empty log accepts them from
    /// any server with a voter's certificate: that is how it learns its membership.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter, the vote is not its own, or the
    /// entries have a gap.
    pub async fn append_entries(&self, from: Sender, rpc: Append<M>) -> Result<Appended, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        refuse_gaps(&rpc)?;
        // Record this on arrival, not after processing: a stall of the local disk must not look
        // like a silent leader.
        if rpc.vote >= self.raft.metrics().borrow().vote {
            self.election_events.record_leader_contact();
        }
        Ok(self.append_queue.append(&self.raft, rpc).await)
    }

    /// Records that a connection from server `from` closed, as happens when a process dies. If that
    /// server is the leader and sends nothing more, this server starts an election earlier.
    pub fn disconnected(&self, from: ServerId) {
        if self.raft.metrics().borrow().current_leader == Some(from) {
            self.election_events.leader_disconnected();
        }
    }

    /// Handles a candidate's vote request. A server with an empty log grants no votes.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter, the vote is not its own, or this
    /// server's log is empty.
    pub async fn vote(&self, from: Sender, rpc: Ballot) -> Result<Voted, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        self.admit_candidate(from.id)?;
        Ok(self.raft.vote(rpc).await)
    }

    /// Returns whether this server would vote for a candidate whose log ends with `last`. Changes
    /// nothing. May take a little longer than a lease.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter or this server's log is empty.
    pub async fn pre_vote(&self, from: Sender, last: Option<LogId>) -> Result<PreVote, PeerError> {
        self.admit_sender(from)?;
        self.admit_candidate(from.id)?;
        Ok(self.pre_voter.answer(&self.raft, last).await)
    }

    /// Handles a chunk of a leader's Raft snapshot. Chunks must arrive in order; an unexpected
    /// chunk restarts the transfer.
    ///
    /// # Errors
    /// Returns a [`PeerError`] if the sender is not a voter or the vote is not its own.
    pub async fn install_snapshot(&self, from: Sender, rpc: SnapshotChunk<M>) -> Result<Installed, PeerError> {
        self.admit_voter(from, rpc.vote)?;
        Ok(self.receive(rpc).await)
    }

    async fn receive(&self, chunk: SnapshotChunk<M>) -> Installed {
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(RaftError::Fatal)?;
        if chunk.vote < vote {
            // The sender is no longer the leader. The higher vote in the response makes it step
            // down.
            return Ok(openraft::raft::InstallSnapshotResponse { vote });
        }
        self.election_events.record_leader_contact();
        let (vote, meta) = (chunk.vote, chunk.meta.clone());
        let whole = self.snapshot_receiver.lock().await.add_chunk(chunk).map_err(RaftError::APIError)?;
        if let Some(state) = whole {
            let snapshot = openraft::Snapshot { meta, snapshot: Box::new(std::io::Cursor::new(state)) };
            let installed = self.raft.install_full_snapshot(vote, snapshot).await.map_err(RaftError::Fatal)?;
            return Ok(openraft::raft::InstallSnapshotResponse { vote: installed.vote });
        }
        Ok(openraft::raft::InstallSnapshotResponse { vote })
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

    /// Handles Raft's `ReadIndex`: confirms leadership with a quorum, and returns the index that a
    /// state must reach to contain everything acknowledged so far.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub async fn read_index(&self, from: ServerId) -> Result<Result<u64, ReadError>, PeerError> {
        self.admit_member(from)?;
        Ok(read_index(&self.raft).await.inspect(|index| self.expecting.note(from, *index)))
    }

    /// Starts an election at the leader's request, during a leadership transfer. Has no effect if
    /// this server is not a voter, or if the known leader is not the sender.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub async fn campaign(&self, from: ServerId) -> Result<(), PeerError> {
        self.admit_member(from)?;
        let leader = self.raft.metrics().borrow().current_leader;
        // No leader is known while this server is already a candidate.
        if leader.is_none() || leader == Some(from) {
            // If openraft has stopped, that is reported elsewhere.
            let _ = self.raft.trigger().elect().await;
        }
        Ok(())
    }

    /// Returns this server's uncorrected clock, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Returns [`PeerError::NotAMember`] if the sender is not a member.
    pub fn clock(&self, from: ServerId) -> Result<u64, PeerError> {
        self.admit_member(from)?;
        Ok(self.time.raw_clock_ms())
    }

    /// Returns this server's last log index and vote, which it reports to its peers at startup. At
    /// that time both equal what is on disk.
    ///
    /// # Errors
    /// Returns [`ReadError::Unavailable`] if consensus has stopped.
    pub async fn last_index_and_vote(&self) -> Result<(Option<u64>, Vote), ReadError> {
        // This call returns once the core runs, and the metrics are available from then on.
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|_| ReadError::Unavailable)?;
        Ok((self.raft.metrics().borrow().last_log_index, vote))
    }

    /// Returns the last applied index if `voter` is the only voter. That entry must then have been
    /// on the voter's disk.
    #[must_use]
    pub fn committed_alone_by(&self, voter: ServerId) -> Option<u64> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow();
        let is_alone = now.membership_config.membership().voter_ids().eq([voter]);
        now.last_applied.filter(|_| is_alone).map(|entry| entry.index)
    }

    /// Returns the members according to this server's log, with each one's address and voter
    /// status.
    #[must_use]
    pub fn members(&self) -> BTreeMap<ServerId, Member> {
        status::group(&self.raft.metrics().borrow())
    }

    /// Returns whether any other server is a voter according to this server's log.
    #[must_use]
    pub fn others_vote(&self) -> bool {
        let metrics = self.raft.metrics();
        let group = metrics.borrow();
        group.membership_config.membership().voter_ids().any(|voter| voter != group.id)
    }

    /// Checks that the sender is a voter and that `vote` is its own.
    fn admit_voter(&self, from: Sender, vote: Vote) -> Result<(), PeerError> {
        if vote.leader_id.voted_for != Some(from.id) {
            return Err(PeerError::NotItsOwn { from: from.id });
        }
        self.admit_sender(from)
    }

    /// Rejects every candidate while this server's log is empty.
    fn admit_candidate(&self, from: ServerId) -> Result<(), PeerError> {
        let has_log = self.raft.metrics().borrow().membership_config.nodes().next().is_some();
        if has_log { Ok(()) } else { Err(PeerError::NotAMember { from }) }
    }

    /// Checks that the sender is a voter. The voters are known from this server's log, but that log
    /// may not yet contain the promotion of the current leader. Rejecting that leader would leave
    /// this server behind forever. So a voter's certificate is accepted too, unless its server is
    /// known to have left. Server ids are never reused.
    fn admit_sender(&self, Sender { id, votes }: Sender) -> Result<(), PeerError> {
        let metrics = self.raft.metrics();
        if metrics.borrow().membership_config.membership().voter_ids().any(|voter| voter == id) {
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
        let member = metrics.borrow().membership_config.membership().get_node(&from).is_some();
        if member { Ok(()) } else { Err(PeerError::NotAMember { from }) }
    }
}

/// Rejects entries with gaps. openraft does not check this, and a gap in the log would end the
/// process. Such entries can come from a former leader whose replication task reads its log while
/// that is being purged.
fn refuse_gaps<M: Machine>(rpc: &Append<M>) -> Result<(), PeerError> {
    let first = rpc.prev_log_id.map_or(0, |previous| previous.index + 1);
    let misplaced = (first..).zip(&rpc.entries).find(|(expected, entry)| entry.log_id.index != *expected);
    misplaced.map_or(Ok(()), |(_, entry)| Err(PeerError::Gap { index: entry.log_id.index }))
}

/// Confirms leadership with a quorum, and returns the index that a linearizable read must wait for.
pub(super) async fn read_index<M: Machine>(raft: &Raft<M>) -> Result<u64, ReadError> {
    let alone =
        raft.metrics().borrow().last_applied.filter(|_| is_planted(Bug::ReadWithoutMajority) && is_leader(raft));
    if let Some(id) = alone {
        return Ok(id.index);
    }
    match raft.get_read_log_id().await {
        Ok((read, _)) => Ok(read.map_or(0, |id| id.index)),
        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(to))) => {
            Err(ReadError::NotLeader { leader: to.leader_id })
        }
        // A single missed heartbeat causes this error.
        Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => Err(ReadError::TimedOut),
        Err(RaftError::Fatal(_)) => Err(ReadError::Unavailable),
    }
}

/// Returns whether this server considers itself the leader.
pub(super) fn is_leader<M: Machine>(raft: &Raft<M>) -> bool {
    raft.metrics().borrow().state == ServerState::Leader
}

#[cfg(test)]
mod tests;
