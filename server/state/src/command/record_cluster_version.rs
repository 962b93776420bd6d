use muster_cluster::claim;
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Reason, Refusal, State, message::msg, state::Context};

/// Sets the Kubernetes version in a cluster's spec to the version that its control planes run.
/// Nodes that failed preflight are evaluated again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordClusterVersion {
    /// The cluster.
    pub cluster: ClusterId,
    /// The spec revision that the proposer read.
    pub revision: u64,
    /// The Kubernetes version, such as `v1.36.2`.
    pub version: String,
}

impl RecordClusterVersion {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let Some(cluster) = state.clusters.get_mut(&id) else { return Err(Refusal::not_found("cluster", &id)) };
        if cluster.revision != self.revision {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: "cluster".into(), name, now: cluster.revision });
        }
        let version = claim::word(&self.version);
        let before = std::mem::replace(&mut cluster.spec.kubernetes.version, version.clone());
        cluster.revision += 1;
        cluster.drift.has_followed = true;
        cluster.drift.settings.changed_ms = state.now_ms;
        let text = msg::version_change_detected(&version, &before);
        state.event(false, Reason::VersionChangeDetected, text, Some(id.clone()), None);
        let held = state.nodes.values_mut().filter(|node| !node.preflight_passed);
        let held = held.filter(|node| node.placement().is_some_and(|place| place.cluster == id));
        held.for_each(|node| node.preflight_judged = 0);
        state.touch_cluster(&id);
        Ok(())
    }
}
