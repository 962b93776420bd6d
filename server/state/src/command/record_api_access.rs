use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State, limits,
    message::msg,
    record::{LinkCondition, LinkStatus},
    state::{Change, Context},
};

/// Records the condition of the leader's link to a cluster's API. An unchanged condition has no
/// effect, so that a varying error message does not fill the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordApiAccess {
    /// The cluster.
    pub cluster: ClusterId,
    /// The condition of the link.
    pub condition: LinkCondition,
    /// The route of a connected link, or the error.
    pub message: String,
    /// Whether `kube-public/cluster-info` is readable without authentication. `None` if that was
    /// not checked.
    pub cluster_info_public: Option<bool>,
}

impl RecordApiAccess {
    /// Checks whether the command would change the state. Only then is it proposed.
    pub fn changes_state(&self, state: &State) -> bool {
        state.clusters.get(&self.cluster).and_then(|cluster| cluster.link.as_ref()).is_none_or(|link| {
            link.condition != self.condition
                || self.new_route().is_some_and(|route| route != link.message)
                || self.cluster_info_public.is_some_and(|public| link.cluster_info_public != Some(public))
        })
    }

    /// Returns the message of a connected link, which names its route.
    fn new_route(&self) -> Option<String> {
        (self.condition == LinkCondition::Connected && !self.message.is_empty()).then(|| limits::clip(&self.message))
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Some(cluster) = state.clusters.get_mut(&self.cluster) else {
            return Err(Refusal::not_found("cluster", &self.cluster));
        };
        let known = cluster.link.as_ref();
        let public = self.cluster_info_public.or(known.and_then(|link| link.cluster_info_public));
        if let Some(link) = cluster.link.as_mut().filter(|link| link.condition == self.condition) {
            link.cluster_info_public = public;
            self.new_route().into_iter().for_each(|route| link.message = route);
            state.changes.push(Change::Cluster(self.cluster));
            return Ok(());
        }
        let message = limits::clip(&self.message);
        let text = msg::detail(&self.condition, &message);
        let (condition, since_ms) = (self.condition, context.now_ms);
        cluster.link = Some(LinkStatus { condition, message, since_ms, cluster_info_public: public });
        let (warning, reason) = match self.condition {
            LinkCondition::Connected => (false, Reason::ApiAvailable),
            LinkCondition::Unreachable
            | LinkCondition::Untrusted
            | LinkCondition::Unauthorized
            | LinkCondition::Forbidden
            | LinkCondition::Throttled
            | LinkCondition::Failing
            | LinkCondition::NoKey => (true, Reason::ApiUnavailable),
        };
        state.event(warning, reason, text, Some(self.cluster.clone()), None);
        // The messages of waiting nodes and the conditions of joined ones depend on the link.
        state.refresh_cluster(&self.cluster);
        let nodes: Vec<_> = state.nodes_of(&self.cluster).map(|node| Change::Node(node.id.clone())).collect();
        state.changes.extend(nodes);
        Ok(())
    }
}
