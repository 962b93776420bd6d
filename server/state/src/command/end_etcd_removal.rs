use serde::{Deserialize, Serialize};

use crate::{ClusterId, Reason, Refusal, State, message::msg, state::Context};

/// Records that an etcd member could not be removed, because etcd rejected the request or was
/// unreachable. The removal must then be requested again. A successful removal needs no command,
/// because the next member list shows it.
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
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let view = state.clusters.get_mut(&self.cluster).and_then(|cluster| cluster.etcd.as_mut());
        let Some(view) = view.filter(|view| view.removal(&self.member).is_some()) else { return Ok(()) };
        view.removals.retain(|removal| removal.member != self.member);
        let text = msg::etcd_member_not_removed(&self.member, &self.problem);
        state.event(true, Reason::EtcdMemberRemovalAborted, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}
