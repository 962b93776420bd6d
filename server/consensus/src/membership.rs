//! Membership changes: adding, promoting and removing servers, and transferring leadership. Call
//! these on the leader.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::error::{ChangeMembershipError, ClientWriteError, Fatal, RaftError};

use super::error::ReadError;
use super::handle::Consensus;
use super::machine::Machine;
use super::peer::{is_leader, read_index};
use super::transport::with_timeout;
use super::types::{Membership, Peer, ServerId};

/// Timeout for a change to commit. openraft itself would wait forever.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// Timeout for the next leader to win its election.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// The shorter leadership transfer timeout that applies when this server is stopping.
const SHUTDOWN_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// A voter that has not responded for longer than this is not chosen as the next leader.
const TRANSFER_SILENCE_MAX_MS: u64 = 500;

/// Maximum lag, in entries, of a server that takes over leadership. It can catch up in one message.
const TRANSFER_LAG_MAX: u64 = 64;

/// Timeout for the next leader to catch up after this leader has stopped accepting commands.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// An error from a membership change or leadership transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MembershipError {
    /// This server is not the leader; nothing was changed.
    #[error("this server is not the leader{}", leader.map(|id| format!("; the leader is server {id}")).unwrap_or_default())]
    NotLeader {
        /// The current leader, if known.
        leader: Option<ServerId>,
    },
    /// An earlier change is not committed yet; nothing was changed. Try again soon.
    #[error("another membership change is in progress")]
    Busy,
    /// The change would leave the group without voters.
    #[error("the Raft group needs at least one voter")]
    NoVoter,
    /// The server is not a member. It must be added as a learner before it can be promoted.
    #[error("server {0} is not a learner of this group")]
    NotALearner(ServerId),
    /// The target of a leadership transfer is not a voter, or is too far behind.
    #[error("server {0} cannot become leader: it is not an up-to-date voter")]
    CannotLead(ServerId),
    /// The change may or may not have been applied. Check the status, then retry.
    #[error("timed out: the membership change may or may not have been applied")]
    TimedOut,
    /// This server is stopping.
    #[error("this server is stopping")]
    Unavailable,
}

impl<M: Machine> Consensus<M> {
    /// Adds a learner, which receives the log but does not vote. Returns when the change is
    /// committed, without waiting for the server to catch up. Does nothing if it is already a
    /// member.
    ///
    /// # Errors
    /// Returns a [`MembershipError`] if this server is not the leader, another change is in
    /// progress, or the change times out.
    pub async fn add_learner(&self, id: ServerId, peer: Peer) -> Result<(), MembershipError> {
        if is_leader(self.raft()) && self.status().members.contains_key(&id) {
            return self.confirm_membership(move |members| members.get_node(&id).is_some()).await;
        }
        self.change(ChangeMembers::AddNodes([(id, peer)].into())).await
    }

    /// Changes the address of a member.
    ///
    /// # Errors
    /// Returns [`MembershipError::NotALearner`] if the server is not a member.
    pub async fn set_peer(&self, id: ServerId, peer: Peer) -> Result<(), MembershipError> {
        match self.status().members.get(&id) {
            None => Err(MembershipError::NotALearner(id)),
            Some(member) if member.peer == peer && is_leader(self.raft()) => {
                self.confirm_membership(move |members| members.get_node(&id) == Some(&peer)).await
            }
            // openraft warns about `SetNodes`, but it is safe here: the transport verifies the
            // peer's identity on every connection.
            Some(_) => self.change(ChangeMembers::SetNodes([(id, peer)].into())).await,
        }
    }

    /// Replaces the set of voters, using joint consensus. Former voters remain as learners.
    ///
    /// # Errors
    /// Returns a [`MembershipError`] if the change is rejected or times out. After
    /// [`MembershipError::TimedOut`] the group may be left in the joint configuration: see
    /// [`Consensus::finish_joint`].
    pub async fn change_voters(&self, voters: BTreeSet<ServerId>) -> Result<(), MembershipError> {
        self.change(ChangeMembers::ReplaceAllVoters(voters)).await
    }

    /// Completes a change of voters that an earlier leader began. Does nothing if there is none.
    ///
    /// # Errors
    /// Returns a [`MembershipError`] if this server is not the leader, another change is in
    /// progress, or the change times out.
    pub async fn finish_joint(&self) -> Result<(), MembershipError> {
        if !self.status().joint {
            return self.confirm_membership(|members| members.get_joint_config().len() == 1).await;
        }
        // An empty change makes openraft commit the newer configuration as the only one.
        self.change(ChangeMembers::AddVoterIds(BTreeSet::new())).await
    }

    /// Removes a server from the group; a voter is demoted first. Does nothing if it is not a
    /// member.
    ///
    /// Transfer leadership before removing the leader. Otherwise it steps down when demoted, and
    /// the call must be repeated on the next leader to finish the removal.
    ///
    /// # Errors
    /// Returns a [`MembershipError`] if the change is rejected or times out.
    pub async fn remove(&self, id: ServerId) -> Result<(), MembershipError> {
        let status = self.status();
        let Some(member) = status.members.get(&id) else {
            return self.confirm_membership(move |members| members.get_node(&id).is_none()).await;
        };
        if member.voter {
            let voters: BTreeSet<_> = status.voters().filter(|voter| *voter != id).collect();
            self.change_voters(voters).await?;
        }
        self.change(ChangeMembers::RemoveNodes([id].into())).await
    }

    /// Triggers a Raft snapshot in the background, if there are entries since the last one.
    ///
    /// # Errors
    /// Returns [`MembershipError::Unavailable`] if this server is stopping.
    pub async fn trigger_snapshot(&self) -> Result<(), MembershipError> {
        self.raft().trigger().snapshot().await.map_err(|_| MembershipError::Unavailable)
    }

    /// Transfers leadership to an up-to-date voter, and returns once that voter is the leader.
    ///
    /// openraft has no leadership transfer, so this leader steps down. It stops proposing and
    /// sending heartbeats, waits until the followers' leases have expired and `to` has the whole
    /// log, and then asks `to` to start an election. Commands are delayed meanwhile, not lost. If
    /// `to` does not win, a normal election follows.
    ///
    /// # Errors
    /// - [`MembershipError::CannotLead`] if `to` is not a reachable, up-to-date voter.
    /// - [`MembershipError::TimedOut`] if no other server was elected in time.
    /// - [`MembershipError::NotLeader`] if this server is not the leader, or a third server won.
    pub async fn transfer_leadership(&self, to: ServerId) -> Result<(), MembershipError> {
        let status = self.status();
        if status.leader == Some(to) {
            return Ok(());
        }
        if !is_leader(self.raft()) {
            return Err(MembershipError::NotLeader { leader: status.leader });
        }
        let kept_up = |lag: Option<u64>| lag.is_some_and(|lag| lag <= TRANSFER_LAG_MAX);
        let Some(next) = status.members.get(&to).filter(|member| member.voter && kept_up(member.lag_entries)) else {
            return Err(MembershipError::CannotLead(to));
        };
        let quiet = TransferGuard::keep(self);
        // With at most 3 voters, this server and `to` form a quorum, so other leases do not matter.
        // Otherwise wait for the lease, plus one heartbeat that may be in flight.
        if status.voters().count() > 3 {
            tokio::time::sleep(self.timings().lease + self.timings().heartbeat).await;
        }
        if !self.has_whole_log(to).await {
            return Err(MembershipError::CannotLead(to));
        }
        let outcome = match tokio::time::timeout(TRANSFER_TIMEOUT, self.until_another_leads(to, &next.peer)).await {
            Ok(Ok(leader)) if leader == to => Ok(()),
            Ok(Ok(leader)) => Err(MembershipError::NotLeader { leader: Some(leader) }),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(MembershipError::TimedOut),
        };
        drop(quiet);
        outcome
    }

    /// Repeatedly asks `to` to start an election, until another server is the leader. One request
    /// may not be enough: a newly elected leader has a lease too, and grants no vote until it
    /// expires.
    async fn until_another_leads(&self, to: ServerId, peer: &Peer) -> Result<ServerId, MembershipError> {
        let mut metrics = self.raft().metrics();
        loop {
            let asked = with_timeout(TRANSFER_TIMEOUT, self.transport().campaign(to, peer, TRANSFER_TIMEOUT)).await;
            if let Err(error) = asked {
                tracing::warn!(%error, to, "failed to send the leadership transfer request");
                return Err(MembershipError::CannotLead(to));
            }
            let other =
                metrics.wait_for(|now| now.current_leader.is_some_and(|id| id != now.id) || now.running_state.is_err());
            match tokio::time::timeout(2 * self.timings().heartbeat, other).await {
                Ok(Ok(now)) if now.running_state.is_ok() => {
                    return now.current_leader.ok_or(MembershipError::Unavailable);
                }
                Ok(_) => return Err(MembershipError::Unavailable),
                Err(_) => {}
            }
        }
    }

    /// Waits until server `id` has all entries of this leader, which has stopped appending. Voters
    /// reject a candidate whose log is shorter than theirs.
    async fn has_whole_log(&self, id: ServerId) -> bool {
        let mut metrics = self.raft().metrics();
        let has_all = metrics.wait_for(|now| {
            let matched = now.replication.as_ref().and_then(|all| all.get(&id).copied().flatten());
            matched.map(|entry| entry.index) >= now.last_log_index || now.running_state.is_err()
        });
        tokio::time::timeout(CATCH_UP_TIMEOUT, has_all).await.is_ok_and(|now| now.is_ok())
    }

    /// If this server is the leader, transfers leadership to the responsive voter with the least
    /// lag, so that a restart does not cost an election timeout. Tries once, with a short timeout.
    pub(super) async fn transfer_leadership_to_any(&self) {
        let status = self.status();
        let others = status.members.iter().filter(|(id, member)| **id != status.id && member.voter);
        let answers =
            others.filter(|(_, member)| member.silence_ms.is_some_and(|silence| silence < TRANSFER_SILENCE_MAX_MS));
        let best = answers.min_by_key(|(id, member)| (member.lag_entries.unwrap_or(u64::MAX), **id));
        if let Some((to, _)) = best.filter(|_| is_leader(self.raft())) {
            let handed_over = tokio::time::timeout(SHUTDOWN_TRANSFER_TIMEOUT, self.transfer_leadership(*to)).await;
            if !matches!(handed_over, Ok(Ok(()))) {
                tracing::info!(to, "leadership transfer failed; the other voters will hold an election");
            }
        }
    }

    /// Confirms that the membership satisfies `is_so` and is committed. Also confirms with a quorum
    /// that this server is still the leader: a newer leader may have changed the membership again.
    async fn confirm_membership(
        &self,
        is_so: impl FnOnce(&Membership) -> bool + Send + 'static,
    ) -> Result<(), MembershipError> {
        let term = self.status().term;
        let looked = self.raft().with_raft_state(|state| {
            let members = &state.membership_state;
            members.effective().log_id() == members.committed().log_id() && is_so(members.effective().membership())
        });
        if !looked.await.map_err(|_| MembershipError::Unavailable)? {
            return Err(MembershipError::Busy);
        }
        read_index(self.raft()).await.map_err(|error| match error {
            ReadError::NotLeader { leader } => MembershipError::NotLeader { leader },
            ReadError::TimedOut => MembershipError::TimedOut,
            ReadError::Unavailable => MembershipError::Unavailable,
        })?;
        // Another server may have been the leader between the check and the quorum's confirmation.
        if self.status().term == term { Ok(()) } else { Err(MembershipError::Busy) }
    }

    async fn change(&self, change: ChangeMembers<ServerId, Peer>) -> Result<(), MembershipError> {
        if !is_leader(self.raft()) {
            return Err(MembershipError::NotLeader { leader: self.status().leader });
        }
        let changed = self.raft().change_membership(change, true);
        match tokio::time::timeout(CHANGE_TIMEOUT, changed).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(membership_error(error)),
            Err(_) => Err(MembershipError::TimedOut),
        }
    }
}

/// While this guard lives, the leader proposes nothing and sends no heartbeats. Either would renew
/// the followers' leases.
struct TransferGuard<'a, M: Machine>(&'a Consensus<M>);

impl<'a, M: Machine> TransferGuard<'a, M> {
    fn keep(consensus: &'a Consensus<M>) -> Self {
        consensus.handing_over().send_replace(true);
        consensus.raft().runtime_config().heartbeat(false);
        Self(consensus)
    }
}

impl<M: Machine> Drop for TransferGuard<'_, M> {
    fn drop(&mut self) {
        self.0.raft().runtime_config().heartbeat(true);
        self.0.handing_over().send_replace(false);
    }
}

fn membership_error(error: RaftError<ServerId, ClientWriteError<ServerId, Peer>>) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
            MembershipError::NotLeader { leader: to.leader_id }
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => match error {
            ChangeMembershipError::InProgress(_) => MembershipError::Busy,
            ChangeMembershipError::EmptyMembership(_) => MembershipError::NoVoter,
            ChangeMembershipError::LearnerNotFound(learner) => MembershipError::NotALearner(learner.node_id),
        },
        RaftError::Fatal(Fatal::Stopped | Fatal::Panicked | Fatal::StorageError(_)) => MembershipError::Unavailable,
    }
}

#[cfg(test)]
mod tests;
