//! State machine commands for etcd membership.

mod defragmentation;
pub(crate) mod observe_etcd;

use serde::{Deserialize, Serialize};

use super::{check_removal, left_behind};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    disruption::{Blocker, Disruption, Override, rules},
    message::{Message, ToMessage, msg},
    record::{EtcdRemoval, JobState, LockKind, Node},
    state::Context,
};

/// Schedules the automatic removal of an unstarted etcd learner that a failed join left behind. The
/// learner must have an address of the node that holds the `etcd-join` lock, and that node must
/// have been reset or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DropEtcdLearner {
    /// The cluster.
    pub cluster: ClusterId,
    /// The etcd member ID, in hex.
    pub member: String,
    /// The peer URL with which the member was observed.
    pub peer_url: String,
}

impl DropEtcdLearner {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let view = cluster.etcd.as_ref().filter(|view| view.is_current());
        let left = left_behind(cluster, &cluster.lock(LockKind::EtcdJoin));
        let is_it = |id: &str, urls: &[String]| id == self.member && urls.contains(&self.peer_url);
        let Some(left) = left.filter(|left| view.is_some() && is_it(&left.member.id, &left.member.peer_urls)) else {
            let problem = msg::not_an_abandoned_learner(&self.member);
            return Err(Refusal::Etcd(problem));
        };
        let text = msg::removing_abandoned_learner(&left.describe());
        if schedule_removal(state, &self.cluster, &self.member, false, context) {
            state.event(false, Reason::EtcdLearnerDropped, text, Some(self.cluster.clone()), None);
            state.refresh_cluster(&self.cluster);
        }
        Ok(())
    }
}

/// Records that an etcd member could not be removed, because etcd rejected the request or was
/// unreachable. The removal must then be requested again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndEtcdRemoval {
    /// The cluster.
    pub cluster: ClusterId,
    /// The etcd member ID, in hex.
    pub member: String,
    /// The reason why the member was not removed.
    pub problem: String,
}

impl EndEtcdRemoval {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let view = state.cluster_mut(&self.cluster)?.etcd.as_mut();
        let Some(view) = view.filter(|view| view.removal(&self.member).is_some()) else { return Ok(()) };
        view.removals.retain(|removal| removal.member != self.member);
        let text = msg::etcd_member_not_removed(&self.member, &self.problem);
        state.event(true, Reason::EtcdMemberRemovalAborted, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Schedules the removal of an etcd member, which may be a voter, at a user's request. Rejected if
/// etcd would lose quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveEtcdMember {
    /// The cluster.
    pub cluster: ClusterId,
    /// The etcd member ID, in hex.
    pub member: String,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl RemoveEtcdMember {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if cluster.spec.has_external_etcd() {
            return Err(Refusal::Etcd(msg::member_of_external_etcd()));
        } else if !cluster.keys.contains_key("etcd/ca.key") {
            return Err(Refusal::Etcd(msg::no_etcd_ca_key()));
        }
        let Some(view) = cluster.etcd.as_ref() else {
            return Err(Refusal::Etcd(msg::etcd_not_listed_yet()));
        };
        if let Some(problem) = &view.problem {
            let text = msg::etcd_unreachable(&problem.message);
            return Err(Refusal::Etcd(text));
        }
        let Some(watched) = view.member(&self.member) else {
            return Err(Refusal::not_found(msg::kind_etcd_member(), &self.member));
        };
        check_removal(&view.members, &self.member).map_err(Refusal::Etcd)?;
        // One removal at a time, so that the remaining members are counted after each.
        if let Some(other) = view.removals.iter().find(|removal| removal.member != self.member) {
            return Err(Refusal::Etcd(msg::etcd_removal_in_progress(&other.member)));
        }
        let is_owner = |node: &&Node| state.member_of(node).is_some_and(|own| own.member.id == self.member);
        let owner = state.control_planes(&self.cluster).find(is_owner);
        let mut rules = rules(Disruption::ChangeEtcdMembership, &[Override::Now]).filter(|_| watched.is_voter());
        // A machine that died during its job must not protect its own member.
        let is_own = |blocker: &Blocker| matches!(blocker, Blocker::Down(name, _) if owner.is_some_and(|it| it.label() == *name));
        if let Some(blocker) =
            rules.find_map(|rule| state.violation(rule, cluster, owner, context.now_ms).filter(|it| !is_own(it)))
        {
            return Err(Refusal::Etcd(blocker.to_message()));
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        let text = msg::etcd_removal_requested(&watched.describe(), &reason);
        if schedule_removal(state, &self.cluster, &self.member, true, context) {
            state.event(true, Reason::EtcdMemberRemoval, text, Some(self.cluster.clone()), None);
            state.refresh_cluster(&self.cluster);
        }
        Ok(())
    }
}

/// Schedules the removal of an etcd member. Returns `false` if the removal is already scheduled.
pub(crate) fn schedule_removal(
    state: &mut State,
    id: &ClusterId,
    member: &str,
    by_user: bool,
    context: Context,
) -> bool {
    let view = state.clusters.get_mut(id).and_then(|cluster| cluster.etcd.as_mut());
    let Some(view) = view.filter(|view| view.removal(member).is_none()) else { return false };
    view.removals.push(EtcdRemoval { member: member.to_owned(), by_user, since_ms: context.now_ms });
    true
}

impl State {
    /// Returns the control planes that have begun to join, but cannot be added to etcd because their quota would
    /// be too small. The rollout that raises it would wait for them.
    pub(crate) fn joins_without_space(&self) -> impl Iterator<Item = &Node> {
        let clusters = self.clusters.values().filter(|cluster| cluster.why_learner_lacks_space().is_some());
        clusters.flat_map(move |cluster| {
            let holder = cluster.lock(LockKind::EtcdJoin).holder;
            self.control_planes(&cluster.id).filter(move |node| {
                let step = node.current_step().filter(|step| step.state == JobState::Waiting && step.failures == 0);
                step.is_some_and(|step| step.kind.lock() == Some(LockKind::EtcdJoin))
                    && holder.as_ref() != Some(&node.id)
                    && self.former_member(node).is_none()
            })
        })
    }

    /// Ends the attempts of the [`Self::joins_without_space`]. Their next ones get the new configuration.
    pub(crate) fn withdraw_joins_without_space(&mut self) {
        for id in self.joins_without_space().map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            self.forget_join(&id);
            self.node_event(true, Reason::StepFailed, msg::join_withdrawn_for_space(), &id);
        }
    }

    /// Keeps the `etcd-join` lock held until a new etcd member list shows no learner. Call this if
    /// the join of `holder` ended before its etcd member became a voter. `abandoned` means that
    /// `holder` was reset or removed.
    pub(crate) fn want_etcd_evidence(&mut self, cluster: &ClusterId, holder: &NodeId, abandoned: bool) {
        let last_event = self.last_event;
        let Some(record) = self.clusters.get_mut(cluster) else { return };
        let is_elsewhere = record.spec.has_external_etcd();
        let lock = record.locks.get_mut(&LockKind::EtcdJoin);
        if let Some(lock) = lock.filter(|lock| lock.holder.as_ref() == Some(holder)) {
            if is_elsewhere {
                // With external etcd, the holder cannot have left a member behind.
                lock.holder = None;
                return;
            }
            lock.etcd_check_requested = true;
            lock.evidence_after = last_event;
            lock.abandoned = abandoned;
        }
    }
}
