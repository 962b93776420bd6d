use muster_cluster::condition::ConditionStatus;
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Reason, Refusal, State, limits,
    record::{ClusterHealth, Condition},
    state::Context,
};

/// Records the transitions of a cluster's conditions and of its API servers' versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordHealth {
    /// The cluster.
    pub cluster: ClusterId,
    /// The observation. Conditions that it lacks stay as they are, and its times are ignored.
    pub health: ClusterHealth,
}

impl RecordHealth {
    /// Returns whether it holds a transition. Only then is it proposed.
    pub fn is_news(&self, state: &State) -> bool {
        state.clusters.get(&self.cluster).map(|cluster| &cluster.health).is_some_and(|known| {
            let is_known = |(kind, new)| known.conditions.get(kind).is_some_and(|old| old.is_equivalent(new));
            known.api_server_versions != self.health.api_server_versions || !self.health.conditions.iter().all(is_known)
        })
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { cluster: id, health } = self;
        let is_short = |(name, version): (&String, &String)| name.len().max(version.len()) <= limits::CLAIM_MAX;
        let versions = health.api_server_versions;
        if versions.len() > limits::ETCD_MEMBERS_MAX || !versions.iter().all(is_short) {
            return Err(Refusal::full("API servers of one cluster", limits::ETCD_MEMBERS_MAX));
        }
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        cluster.health.api_server_versions = versions;
        let mut events = Vec::new();
        for (kind, new) in health.conditions {
            let mut new = Condition::new(new.status, &new.reason, new.message).on_nodes(new.nodes);
            let old = cluster.health.conditions.get(&kind);
            if old.is_some_and(|old| old.is_equivalent(&new)) {
                continue;
            }
            new.since_ms = old.filter(|old| old.status == new.status).map_or(context.now_ms, |old| old.since_ms);
            // One outage makes most conditions Unknown, so only its cause gets an event.
            let was_false = old.is_some_and(|old| old.status == ConditionStatus::False);
            let is_false = new.status == ConditionStatus::False;
            if if was_false { new.status.is_healthy() } else { is_false } {
                events.push((is_false, format!("{kind} is {}: {}", new.status, new.message)));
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
