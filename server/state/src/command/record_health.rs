use muster_cluster::condition::ConditionStatus;
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Reason, Refusal, State, limits,
    message::msg,
    record::{ClusterHealth, Condition},
    state::Context,
};

/// Records the transitions of a cluster's conditions and of its API servers' versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordHealth {
    /// The cluster.
    pub cluster: ClusterId,
    /// The observed health. Conditions that are absent are left unchanged, and timestamps are
    /// ignored.
    pub health: ClusterHealth,
}

impl RecordHealth {
    /// Checks whether the observation contains a transition. Only then is the command proposed.
    pub fn changes_state(&self, state: &State) -> bool {
        let health = bounded(&self.health);
        state.clusters.get(&self.cluster).map(|cluster| &cluster.health).is_some_and(|known| {
            let is_known = |(kind, new)| known.conditions.get(kind).is_some_and(|old| old.is_equivalent(new));
            known.api_server_versions != health.api_server_versions || !health.conditions.iter().all(is_known)
        })
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, health) = (self.cluster, bounded(&self.health));
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        cluster.health.api_server_versions = health.api_server_versions;
        let mut events = Vec::new();
        for (kind, mut new) in health.conditions {
            let old = cluster.health.conditions.get(&kind);
            if old.is_some_and(|old| old.is_equivalent(&new)) {
                continue;
            }
            new.since_ms = old.filter(|old| old.status == new.status).map_or(context.now_ms, |old| old.since_ms);
            // One outage makes most conditions Unknown, so only its cause gets an event.
            let was_false = old.is_some_and(|old| old.status == ConditionStatus::False);
            let is_false = new.status == ConditionStatus::False;
            if if was_false { new.status.is_healthy() } else { is_false } {
                events.push((is_false, msg::condition_changed(&kind, &new.status, &new.message)));
            }
            cluster.health.conditions.insert(kind, new);
        }
        for (is_warning, text) in events {
            state.event(is_warning, Reason::ConditionChanged, text, Some(id.clone()), None);
        }
        // The conditions of control planes follow from those of their cluster.
        let planes: Vec<_> = state.control_planes(&id).map(|node| Change::Node(node.id.clone())).collect();
        state.changes.extend(planes.into_iter().chain([Change::Cluster(id)]));
        Ok(())
    }
}

/// Truncates an observation to the storage limits. Rejecting it instead would leave stale
/// conditions in place.
fn bounded(health: &ClusterHealth) -> ClusterHealth {
    let clip = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
    let condition = |it: &Condition| Condition::new(it.status, &it.reason, &it.message).on_nodes(&it.nodes);
    let versions = health.api_server_versions.iter().take(limits::ETCD_MEMBERS_MAX);
    ClusterHealth {
        conditions: health.conditions.iter().map(|(kind, it)| (*kind, condition(it))).collect(),
        api_server_versions: versions.map(|(name, version)| (clip(name), clip(version))).collect(),
    }
}
