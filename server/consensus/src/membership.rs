//! Membership changes: adding, promoting and removing servers, and transferring leadership. Call
//! these on the leader.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError};
use openraft::metrics::WaitError;
use openraft::{ChangeMembers, Instant as _};
use openraft_rt_tokio::TokioInstant;

use super::error::ReadError;
use super::handle::Consensus;
use super::machine::ReplicatedState;
use super::peer::{is_leader, read_index};
use super::types::{Membership, Peer, ServerId, TypeConfig};

/// Timeout for a membership change to commit. openraft itself would wait forever.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// Delay before retrying a membership change when the leader is temporarily unable to accept it.
const CHANGE_RETRY_DELAY: Duration = Duration::from_millis(20);

/// Timeout for the target of a leadership transfer to win its election.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// The shorter leadership transfer timeout that applies when this server is stopping.
const SHUTDOWN_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// A voter that has not responded for longer than this is not chosen as the next leader.
const TRANSFER_SILENCE_MAX_MS: u64 = 500;

/// Maximum number of log entries by which the target of a leadership transfer may lag behind the
/// leader.
const TRANSFER_LAG_MAX: u64 = 64;

/// Timeout for the target of a leadership transfer to respond and catch up with the log.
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
    /// An earlier membership change is not committed yet; nothing was changed. Try again soon.
    #[error("another membership change is in progress")]
    Busy,
    /// The change would leave the group without voters.
    #[error("the Raft group needs at least one voter")]
    NoVoter,
    /// The server is not a member. It must be added as a learner before it can be promoted.
    #[error("server {0} is not a learner in this Raft group")]
    NotALearner(ServerId),
    /// The target of a leadership transfer is not a voter, or is too far behind.
    #[error("server {0} cannot become leader: it is not an up-to-date voter")]
    CannotLead(ServerId),
    /// The membership change or leadership transfer timed out, and may or may not have taken
    /// effect. Check the Raft status before retrying.
    #[error("timed out: the membership change may or may not have been applied")]
    TimedOut,
    /// This server is stopping.
    #[error("this server is stopping")]
    Unavailable,
}

impl<M: ReplicatedState> Consensus<M> {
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

    /// Replaces the set of voters, using joint consensus if the old and new quorums may be
    /// disjoint. Former voters remain as learners.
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
    /// Transfer leadership before removing the leader. Otherwise the group has no leader until the
    /// next election.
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
    /// Commands are delayed meanwhile, not lost. If `to` does not win, a normal election follows.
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
        let is_eligible = status.members.get(&to).is_some_and(|member| member.voter && kept_up(member.lag_entries));
        if !is_eligible || !self.wait_until_caught_up(to, status.last_log_index).await {
            return Err(MembershipError::CannotLead(to));
        }
        self.raft().trigger().transfer_leader(to).await.map_err(|_| MembershipError::Unavailable)?;
        let wait = self.raft().wait(Some(TRANSFER_TIMEOUT));
        let elected =
            wait.metrics(|now| now.current_term > status.term && now.current_leader.is_some(), "a new leader");
        match elected.await.map(|now| now.current_leader) {
            Ok(Some(leader)) if leader == to => Ok(()),
            Ok(Some(leader)) if leader == status.id => Err(MembershipError::CannotLead(to)),
            Ok(leader) => Err(MembershipError::NotLeader { leader }),
            Err(WaitError::Timeout(..)) => Err(MembershipError::TimedOut),
            Err(WaitError::ShuttingDown) => Err(MembershipError::Unavailable),
        }
    }

    /// Waits until server `id` has the log up to `index` and has acknowledged a new message. Call
    /// this before transferring leadership: a transfer cannot be cancelled, so an unreachable
    /// target would force an election.
    async fn wait_until_caught_up(&self, id: ServerId, index: Option<u64>) -> bool {
        let started = TokioInstant::now();
        let wait = self.raft().wait(Some(CATCH_UP_TIMEOUT));
        let caught_up = wait.metrics(
            |now| {
                let matched = now.replication.as_ref().and_then(|all| *all.get(&id)?);
                let acked = now.heartbeat.as_ref().and_then(|all| *all.get(&id)?);
                matched.map(|entry| entry.index) >= index && acked.is_some_and(|sent_at| *sent_at >= started)
            },
            "the next leader to catch up",
        );
        self.raft().trigger().heartbeat().await.is_ok() && caught_up.await.is_ok()
    }

    /// If this server is the leader, transfers leadership to the responsive voter with the least
    /// lag, so that a restart does not cost an election timeout. Tries once, with a short timeout.
    pub(super) async fn transfer_leadership_to_any(&self) {
        let status = self.status();
        let others = status.members.iter().filter(|(id, member)| **id != status.id && member.voter);
        let answers = others
            .filter(|(_, member)| member.last_contact_age_ms.is_some_and(|silence| silence < TRANSFER_SILENCE_MAX_MS));
        let best = answers.min_by_key(|(id, member)| (member.lag_entries.unwrap_or(u64::MAX), **id));
        if let Some((to, _)) = best.filter(|_| is_leader(self.raft())) {
            let handed_over = tokio::time::timeout(SHUTDOWN_TRANSFER_TIMEOUT, self.transfer_leadership(*to)).await;
            if !matches!(handed_over, Ok(Ok(()))) {
                tracing::info!(to, "leadership transfer failed; the other voters will hold an election");
            }
        }
    }

    /// Checks that the current membership is committed and satisfies the predicate `is_so`. Also
    /// confirms with a quorum that this server is still the leader, because a newer leader may have
    /// changed the membership again.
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
        let changed = async {
            loop {
                match self.raft().change_membership(change.clone(), true).await {
                    Ok(_) => return Ok(()),
                    Err(RaftError::APIError(error)) if is_transient(&error) => {
                        tokio::time::sleep(CHANGE_RETRY_DELAY).await;
                    }
                    Err(RaftError::APIError(error)) => return Err(membership_error(error)),
                    Err(RaftError::Fatal(_)) => return Err(MembershipError::Unavailable),
                }
            }
        };
        tokio::time::timeout(CHANGE_TIMEOUT, changed).await.unwrap_or(Err(MembershipError::TimedOut))
    }
}

/// Returns whether `error` is temporary: the leader has yet to renew its lease or to commit the
/// first entry of its term.
fn is_transient<M: ReplicatedState>(error: &ClientWriteError<TypeConfig<M>>) -> bool {
    match error {
        ClientWriteError::ForwardToLeader(to) => to.reason == ForwardReason::LeaseExpired,
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_)) => true,
        _ => false,
    }
}

fn membership_error<M: ReplicatedState>(error: ClientWriteError<TypeConfig<M>>) -> MembershipError {
    match error {
        ClientWriteError::ForwardToLeader(to) => MembershipError::NotLeader { leader: to.leader_id },
        // The entry may still commit under another leader.
        ClientWriteError::LogEntryDiscarded(_) => MembershipError::TimedOut,
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::EmptyMembership(_)) => MembershipError::NoVoter,
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::LearnerNotFound(learner)) => {
            MembershipError::NotALearner(learner.node_id)
        }
        // With majority quorums, the remaining errors all mean that another change interfered.
        ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_) => MembershipError::Busy,
    }
}

#[cfg(test)]
mod tests;
