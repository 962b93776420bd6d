use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    etcd::{check_removal, record::EtcdDatabases},
    limits,
    message::{Message, msg},
    record::{EtcdMember, EtcdProblem, EtcdRemoval, EtcdView, LockKind, WatchedMember},
    state::Context,
};

/// Records the leader's observation of a cluster's etcd. An unchanged observation has no effect, so
/// that a stable etcd does not fill the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserveEtcd {
    /// The cluster.
    pub cluster: ClusterId,
    /// The sequence number of Muster's latest event when etcd was queried. It serves as a logical
    /// timestamp for detecting an outdated member list.
    pub after: u64,
    /// The result of the query.
    pub seen: EtcdObserved,
}

/// The result of querying etcd for its members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EtcdObserved {
    /// All members, as listed by a quorum of etcd.
    Members(Vec<WatchedMember>),
    /// The query failed, with this error message.
    Nothing(String),
    /// The leader and the fragmented databases among the members that were last listed.
    Databases(EtcdDatabases),
}

impl ObserveEtcd {
    /// Checks whether the command would change the state. If not, it need not be written to the
    /// Raft log.
    pub fn changes_state(&self, state: &State) -> bool {
        let Some(cluster) = state.clusters.get(&self.cluster) else { return false };
        let view = cluster.etcd.as_ref();
        match &self.seen {
            EtcdObserved::Databases(seen) => view.is_some_and(|it| it.databases != seen.clone().among(&it.members)),
            EtcdObserved::Nothing(_) => view.is_none_or(|view| view.problem.is_none()),
            EtcdObserved::Members(members) => {
                let is_same =
                    view.is_some_and(|view| view.problem.is_none() && view.members == bounded(members.clone()));
                !is_same
                    || (holder_awaiting_evidence(state, &self.cluster, self.after).is_some()
                        && !members.iter().any(is_learner))
            }
        }
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if !self.changes_state(state) {
            return Ok(());
        }
        let members = match self.seen {
            EtcdObserved::Nothing(message) => return record_query_failure(state, &self.cluster, &message, context),
            EtcdObserved::Databases(databases) => return state.record_etcd_databases(&self.cluster, databases),
            EtcdObserved::Members(members) => checked(members)?,
        };
        let about = holder_awaiting_evidence(state, &self.cluster, self.after);
        record_members(state, &self.cluster, &members, context);
        if let Some(about) = about {
            let members: Vec<EtcdMember> = members.into_iter().map(|watched| watched.member).collect();
            release_lock_if_safe(state, &self.cluster, &about, &members);
        }
        state.forget_former_members(&self.cluster);
        state.refresh_installs();
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

fn is_learner(watched: &WatchedMember) -> bool {
    watched.member.learner
}

/// Returns the holder of the `etcd-join` lock, if the lock is waiting for a check of etcd's
/// members. Returns `None` if the member list is too old for that check. `after` is the sequence
/// number of the latest event when the list was fetched.
fn holder_awaiting_evidence(state: &State, cluster: &ClusterId, after: u64) -> Option<NodeId> {
    let lock = state.clusters.get(cluster)?.locks.get(&LockKind::EtcdJoin)?;
    lock.holder.clone().filter(|_| lock.etcd_check_requested && after >= lock.evidence_after)
}

fn record_query_failure(state: &mut State, id: &ClusterId, message: &str, context: Context) -> Result<(), Refusal> {
    let message = limits::clip(message);
    let text = msg::etcd_list_failed(&message);
    let view = state.cluster_mut(id)?.etcd.get_or_insert_default();
    view.problem = Some(EtcdProblem { message, since_ms: context.now_ms });
    state.event(!state.is_outage_planned(id, &[]), Reason::EtcdUnreachable, text, Some(id.clone()), None);
    state.refresh_installs();
    state.refresh_cluster(id);
    Ok(())
}

fn checked(members: Vec<WatchedMember>) -> Result<Vec<WatchedMember>, Refusal> {
    if members.is_empty() {
        return Err(Refusal::invalid("members", msg::must_not_be_empty()));
    }
    if members.len() > limits::ETCD_MEMBERS_MAX {
        return Err(Refusal::full(msg::members_per_etcd(), limits::ETCD_MEMBERS_MAX));
    }
    Ok(bounded(members))
}

/// Normalises the members for storage: sorts them by ID and truncates all text.
fn bounded(mut members: Vec<WatchedMember>) -> Vec<WatchedMember> {
    for watched in &mut members {
        watched.member.bound();
        watched.version = limits::clip_to(&watched.version, limits::CLAIM_MAX);
    }
    members.sort_by(|a, b| a.member.id.cmp(&b.member.id));
    members
}

/// Stores the observed members, and ends pending removals of members that are gone or have changed.
fn record_members(state: &mut State, id: &ClusterId, members: &[WatchedMember], context: Context) {
    let Some(cluster) = state.clusters.get_mut(id) else { return };
    let view = cluster.etcd.get_or_insert_default();
    if view.members != members {
        (view.members, view.since_ms) = (members.to_vec(), context.now_ms);
    }
    let returned = view.problem.take().is_some();
    let removals = std::mem::take(&mut view.removals);
    let (kept, ended): (Vec<_>, Vec<_>) =
        removals.into_iter().partition(|removal| removal_outcome(view, removal).is_none());
    let ended: Vec<_> = ended.into_iter().filter_map(|removal| removal_outcome(view, &removal)).collect();
    view.removals = kept;
    if returned {
        state.event(false, Reason::EtcdObserved, msg::etcd_list_recovered(), Some(id.clone()), None);
    }
    for (warning, reason, text) in ended {
        state.event(warning, reason, text, Some(id.clone()), None);
    }
}

/// Returns the event to emit if a scheduled etcd member removal has completed or is no longer
/// allowed. Returns `None` if it is still pending.
fn removal_outcome(view: &EtcdView, removal: &EtcdRemoval) -> Option<(bool, Reason, Message)> {
    let id = &removal.member;
    let Some(watched) = view.member(id) else {
        return Some((false, Reason::EtcdMemberRemoved, msg::etcd_member_removed(&id)));
    };
    let problem = match check_removal(&view.members, id) {
        _ if !removal.by_user && !watched.is_unstarted_learner() => msg::etcd_member_changed(&watched.describe()),
        Err(problem) => problem,
        Ok(()) => return None,
    };
    Some((true, Reason::EtcdMemberRemovalAborted, msg::etcd_member_not_removed(&id, &problem)))
}

/// Releases the `etcd-join` lock if etcd has no learner left. The next node may then join, whether
/// or not the holder's join succeeded.
fn release_lock_if_safe(state: &mut State, cluster: &ClusterId, about: &NodeId, members: &[EtcdMember]) {
    let learners: Vec<&EtcdMember> = members.iter().filter(|member| member.learner).collect();
    let is_awaited = |record| matches!(&learners[..], [only] if state.is_reusable_learner(record, only));
    let is_awaited = state.clusters.get(cluster).is_some_and(is_awaited);
    let Some(record) = state.clusters.get_mut(cluster) else { return };
    let name = record.spec.name.clone();
    let can_remove = record.keys.contains_key("etcd/ca.key");
    let Some(lock) = record.locks.get_mut(&LockKind::EtcdJoin) else { return };
    let (reason, text) = if learners.is_empty() || is_awaited {
        lock.holder = None;
        lock.etcd_check_requested = false;
        // A holder whose failed step is kept for a retry must no longer run it.
        state.refresh_node(about);
        (Reason::LockReleased, if is_awaited { msg::etcd_learner_reused() } else { msg::etcd_has_no_learner() })
    } else {
        let ids = Message::list(learners.iter().map(|learner| &learner.id));
        let remedy = if can_remove { msg::remove_with_muster(&name) } else { msg::remove_with_etcdctl() };
        let text = msg::etcd_lock_kept(&ids, &remedy);
        (Reason::EtcdCheckFailed, text)
    };
    // Do not repeat the event: etcd is checked every 10 seconds, possibly for days.
    let is_told = state
        .events
        .iter()
        .rev()
        .find(|event| event.node.as_ref() == Some(about))
        .is_some_and(|last| last.message == text);
    if !is_told {
        state.event(reason == Reason::EtcdCheckFailed, reason, text, Some(cluster.clone()), Some(about.clone()));
    }
}
