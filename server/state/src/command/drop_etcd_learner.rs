use serde::{Deserialize, Serialize};

use super::remove_etcd_member::schedule_removal;
use crate::{ClusterId, Reason, Refusal, State, etcd::left_behind, message::msg, record::LockKind, state::Context};

/// Schedules the automatic removal of an etcd learner that a failed join left behind. The learner
/// must never have started and must have the address of the lock holder, whose machine was reset
/// or whose node was removed. Only a user can remove any other member.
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
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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
