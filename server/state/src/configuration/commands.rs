//! State machine commands that record the state of kubeadm's ConfigMaps.

use muster_model::{configuration::difference::Difference, facts::LIST_MAX};
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, Reason, Refusal, State, limits,
    maintenance::record::{Publication, Stage},
    message::msg,
    state::Context,
};

/// Records the leader's progress in writing a cluster's new configuration to kubeadm's ConfigMaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordPublication {
    /// The cluster.
    pub cluster: ClusterId,
    /// The ID of the rollout pass ([`run`](crate::maintenance::record::Rollout::run)) that produced
    /// this result. The result is ignored unless that pass is the current one.
    pub run: u64,
    /// Whether the ConfigMap update is still waiting, has succeeded or has failed.
    pub result: Publication,
}

impl RecordPublication {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.cluster_mut(&id)?;
        let is_publishing = cluster.maintenance.stage() == Some(Stage::Publish);
        let rollout = cluster.maintenance.running_mut().filter(|rollout| is_publishing && rollout.run == self.run);
        let Some(rollout) = rollout.filter(|rollout| matches!(rollout.publication, Publication::Waiting(_))) else {
            return Ok(());
        };
        match self.result {
            Publication::Waiting(what) => rollout.publication = Publication::Waiting(limits::clip(&what)),
            Publication::Done => {
                rollout.publication = Publication::Done;
                rollout.generation().into_iter().for_each(|number| cluster.configuration.publish(number));
                cluster.configuration.config_map_drift.clear();
                state.complete_conversion(&id);
            }
            Publication::Failed(why) => {
                rollout.publication = Publication::Failed(limits::clip(&why));
                state.event(true, Reason::MaintenanceFailed, msg::publication_failed(&why), Some(id.clone()), None);
            }
        }
        state.record_maintenance_progress(&id);
        Ok(())
    }
}

/// Records how kubeadm's ConfigMaps differ from the last configuration that was fully rolled out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordConfigMapDrift {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the configuration generation that the ConfigMaps were compared with. The
    /// command is ignored if a newer generation has since been rolled out.
    pub generation: u64,
    /// The differences. Only the first [`LIST_MAX`] are kept.
    pub drift: Vec<Difference>,
}

impl RecordConfigMapDrift {
    pub(crate) fn apply(mut self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.cluster_mut(&id)?;
        if cluster.configuration.published.number == self.generation {
            self.drift.truncate(LIST_MAX);
            cluster.configuration.config_map_drift = self.drift;
            state.changes.push(Change::Cluster(id));
        }
        Ok(())
    }
}
