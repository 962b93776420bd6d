use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State,
    etcd::check_removal,
    message::{Message, msg},
    record::EtcdRemoval,
    state::Context,
};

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
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if !cluster.keys.contains_key("etcd/ca.key") {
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
pub(super) fn schedule_removal(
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
