//! Computes the leader's next steps from the desired and the actual membership, without side
//! effects. A plan holds at most one membership change; after applying it, the caller plans again.

use std::collections::BTreeSet;

use muster_state::{
    State, limits,
    record::{ServerRecord, ServerStatus},
};

use crate::{
    servers::{remove::VOTER_UNREACHABLE_AFTER_MS, transfer_leader},
    store::{Member, Role, Status},
};

/// One reconciliation step for the Raft membership or the data keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipStep {
    /// Complete a change of voters that an earlier leader began.
    FinishJoint,
    /// Transfer leadership to another voter, because this server is being removed.
    TransferLeadership {
        /// The id of the voter that is to become the leader.
        to: u64,
    },
    /// Add a server to the group as a learner.
    AddLearner {
        /// The server's id.
        server: u64,
        /// The `host:port` of the server's peer listener.
        address: String,
    },
    /// Update a member's address.
    SetAddress {
        /// The server's id.
        server: u64,
        /// The `host:port` of the server's peer listener.
        address: String,
    },
    /// Replace the set of voters with these servers.
    ChangeVoters(BTreeSet<u64>),
    /// Remove a learner from the group.
    RemoveMember(u64),
    /// Give a server all versions of the data key.
    DistributeDataKeys(u64),
    /// Create a new version of the data key, which removed servers do not have.
    StartEpoch,
    /// Re-encrypt with the current data key all secrets that still use an older version.
    ResealSecrets,
    /// Delete an old data key that no secret is sealed with any more.
    EndEpoch(u32),
}

/// The inputs of the membership planner.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The replicated state, which holds the desired membership.
    pub state: &'a State,
    /// This server's Raft status, which holds the actual membership.
    pub status: &'a Status,
    /// Learners that have been up to date long enough to be promoted.
    pub caught_up: &'a BTreeSet<u64>,
    /// The servers that are known to present a TLS certificate with the voter role. A learner needs
    /// such a certificate before it can be promoted.
    pub certified: &'a BTreeSet<u64>,
    /// Whether this server has the data keys.
    pub has_keys: bool,
}

/// Returns the steps to perform now, in order. Returns no steps if this server is not the leader.
pub fn plan(view: View<'_>) -> Vec<MembershipStep> {
    if view.status.role != Role::Leader {
        return Vec::new();
    }
    let keys = view.data_keys().map(MembershipStep::DistributeDataKeys);
    let epoch = view.is_epoch_next().then_some(MembershipStep::StartEpoch);
    keys.into_iter().chain(view.change()).chain(epoch.or_else(|| view.rotation())).collect()
}

/// Returns the ids and addresses of the learners that are ready for promotion, except that they
/// have yet to present a TLS certificate with the voter role.
#[must_use]
pub fn uncertified_learners(view: View<'_>) -> Vec<(u64, String)> {
    let address = |id: &u64| view.status.members.get(id).map(|member| member.peer.address.clone());
    let uncertified = view.trusted().filter(|id| view.status.role == Role::Leader && !view.certified.contains(id));
    uncertified.filter_map(|id| Some((id, address(&id)?))).collect()
}

impl View<'_> {
    /// Returns the next membership change. Removals come before additions, so that a removed server
    /// stops receiving the log as early as possible.
    fn change(self) -> Option<MembershipStep> {
        if self.status.joint {
            return Some(MembershipStep::FinishJoint);
        }
        self.removal().or_else(|| self.address_change()).or_else(|| self.addition()).or_else(|| self.promotion())
    }

    fn removal(self) -> Option<MembershipStep> {
        let leaving: Vec<u64> = self.status.members.keys().copied().filter(|id| self.is_leaving(*id)).collect();
        if leaving.contains(&self.status.id) {
            // A leader cannot remove itself, so it transfers leadership and the next leader removes
            // it.
            return self.successor().map(|to| MembershipStep::TransferLeadership { to });
        }
        leaving.into_iter().find_map(|id| self.removal_of(id))
    }

    fn removal_of(self, id: u64) -> Option<MembershipStep> {
        if !self.votes(id) {
            return Some(MembershipStep::RemoveMember(id));
        }
        let remaining: BTreeSet<u64> = self.status.voters().filter(|voter| *voter != id).collect();
        let may_go = self.is_forced(id) || self.status.margin(&remaining, VOTER_UNREACHABLE_AFTER_MS).is_enough();
        (may_go && !remaining.is_empty()).then_some(MembershipStep::ChangeVoters(remaining))
    }

    fn successor(self) -> Option<u64> {
        transfer_leader::best(self.status, |id| !self.is_leaving(id))
    }

    /// Plans an address update for a member that registered a new address at startup.
    fn address_change(self) -> Option<MembershipStep> {
        self.members().find_map(|(record, member)| {
            let member = member.filter(|member| member.peer.address != record.address)?;
            (!member.peer.address.is_empty() && !record.address.is_empty())
                .then(|| MembershipStep::SetAddress { server: record.id, address: record.address.clone() })
        })
    }

    fn addition(self) -> Option<MembershipStep> {
        let mut missing = self.members().filter(|(_, member)| member.is_none());
        missing
            .next()
            .map(|(record, _)| MembershipStep::AddLearner { server: record.id, address: record.address.clone() })
    }

    /// Plans the promotion of all learners that are ready to become voters. A ready learner is up
    /// to date, has the data keys, and presents a voter certificate. Promoting them together lets a
    /// group grow from one voter directly to three.
    fn promotion(self) -> Option<MembershipStep> {
        let ready: Vec<u64> = self.trusted().filter(|id| self.certified.contains(id)).collect();
        let voters: BTreeSet<u64> = self.status.voters().chain(ready.iter().copied()).collect();
        let may_vote = !ready.is_empty() && self.status.margin(&voters, VOTER_UNREACHABLE_AFTER_MS).is_enough();
        may_vote.then_some(MembershipStep::ChangeVoters(voters))
    }

    /// Returns a server that should be a voter and is up to date, but lacks a data key.
    fn data_keys(self) -> Option<u64> {
        let wanted = self.members().filter(|(record, _)| record.approval_status == ServerStatus::Voter);
        let trusted = |id: u64| self.caught_up.contains(&id) || self.votes(id);
        let mut missing = wanted
            .filter(|(_, member)| member.is_some())
            .map(|(record, _)| record.id)
            .filter(|id| trusted(*id) && !self.state.holds_data_keys(*id));
        if self.has_keys { missing.next() } else { None }
    }

    /// Returns whether to rotate the data key now. Rotation waits until all removed servers have
    /// left the Raft group, so that they never receive the new key.
    fn is_epoch_next(self) -> bool {
        let is_full = self.state.fleet.as_ref().is_none_or(|fleet| fleet.epochs.len() >= limits::EPOCHS_MAX);
        let have_left = !self.status.members.keys().any(|id| self.is_leaving(*id));
        self.has_keys && have_left && !is_full && self.state.is_epoch_due() && !self.state.epoch_holders().is_empty()
    }

    /// Returns the next step in retiring the oldest data key: first re-encrypt the secrets that use
    /// an old key, then delete the key.
    fn rotation(self) -> Option<MembershipStep> {
        let fleet = self.state.fleet.as_ref().filter(|_| self.has_keys)?;
        let oldest = fleet.epochs.keys().next().copied().filter(|oldest| *oldest < fleet.epoch)?;
        let is_old = |epoch: u32| epoch < fleet.epoch;
        if self.state.secrets().any(|(_, secret)| is_old(secret.sealed.epoch)) {
            return Some(MembershipStep::ResealSecrets);
        }
        Some(MembershipStep::EndEpoch(oldest))
    }

    /// Returns each server that should be in the Raft group, ordered by id. Each is paired with its
    /// Raft member entry, or `None` if it has not been added yet.
    fn members(&self) -> impl Iterator<Item = (&ServerRecord, Option<&Member>)> {
        let records = self.state.servers.values().filter(|record| record.approval_status.is_member());
        records.map(|record| (record, self.status.members.get(&record.id)))
    }

    /// Returns the learners that should become voters.
    fn candidates(&self) -> impl Iterator<Item = u64> {
        let wanted = self.members().filter(|(record, _)| record.approval_status == ServerStatus::Voter);
        wanted.filter(|(_, member)| member.is_some_and(|member| !member.voter)).map(|(record, _)| record.id)
    }

    /// Returns the promotion candidates that are up to date and hold the data keys.
    fn trusted(&self) -> impl Iterator<Item = u64> {
        self.candidates().filter(|id| self.caught_up.contains(id) && self.state.holds_data_keys(*id))
    }

    fn votes(self, id: u64) -> bool {
        self.status.members.get(&id).is_some_and(|member| member.voter)
    }

    /// Returns whether the server was removed from the fleet. A server without a record counts as
    /// removed if its id was assigned earlier and it holds no data key.
    fn is_leaving(self, id: u64) -> bool {
        match self.state.servers.get(&id) {
            Some(record) => record.approval_status.is_removed(),
            None => id <= self.state.last_server && !self.state.holds_any_data_key(id),
        }
    }

    fn is_forced(self, id: u64) -> bool {
        let approval_status = self.state.servers.get(&id).map(|record| record.approval_status);
        approval_status == Some(ServerStatus::Removed { forced: true })
    }
}

#[cfg(test)]
mod tests;
