//! State machine commands for drift correction.

use serde::{Deserialize, Serialize};

use super::{MINUTE_MS, lacks_ca};
use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, Refusal, State,
    facts::Preflight,
    message::{Message, msg},
    record::Job,
    state::Context,
};

/// Records that the leader has checked the labels and taints of Nodes for drift.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDriftCheck {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes whose labels and taints were checked.
    pub nodes: Vec<NodeName>,
    /// A description of the drift that was corrected. Empty if there was none.
    pub set_again: String,
}

impl RecordDriftCheck {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let last_ms = state.note_labels_checked(&self.cluster, &self.nodes, context.now_ms);
        if !self.set_again.is_empty() {
            let own = last_ms.map_or_else(msg::drift_corrected, |last_ms| state.drift_corrected_message(last_ms));
            let text = msg::detail(&own, &self.set_again);
            state.event(true, Reason::DriftCorrected, text, Some(self.cluster), None);
        }
        Ok(())
    }
}

/// Records that the leader has reconciled the settings that `kubeadm upgrade` reverts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSettings {
    /// The cluster.
    pub cluster: ClusterId,
    /// When the check started, in Unix milliseconds.
    pub started_ms: u64,
    /// A description of the drift that was corrected. Empty if there was none.
    pub corrected: String,
}

impl RecordSettings {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.cluster_mut(&id)?;
        let checked_ms = &mut cluster.drift.settings.checked_ms;
        let last_ms = std::mem::replace(checked_ms, self.started_ms.min(context.now_ms)).max(cluster.created_ms);
        if !self.corrected.is_empty() {
            let text = msg::detail(&state.drift_corrected_message(last_ms), &self.corrected);
            state.event(true, Reason::DriftCorrected, text, Some(id.clone()), None);
        }
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}

impl State {
    /// Schedules drift checks if a joined node's new preflight report shows a change, such as a new
    /// Kubernetes version.
    pub(crate) fn note_report(&mut self, id: &NodeId, new: &Preflight) {
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get_mut(id) else { return };
        // This includes the last steps of a join, because an agent does not repeat an unchanged report.
        if lacks_ca(new) {
            node.drift.settings.changed_ms = now_ms;
        }
        let Some(old) = node.preflight.as_ref().filter(|_| node.has_joined()) else { return };
        // An API server's version is first reported after the join, which has applied all settings.
        let is_upgraded = old.api_server_version != new.api_server_version && !old.api_server_version.is_empty();
        let has_changed = is_upgraded
            || new.upgraded_ms > old.upgraded_ms
            || old.kubelet_version != new.kubelet_version
            || old.kubeadm_version != new.kubeadm_version;
        if has_changed {
            node.drift.settings.changed_ms = now_ms;
        }
        // A worker's report triggers checks only for that worker.
        let place = node.placement().filter(|_| has_changed && node.is_control_plane());
        if let Some(cluster) = place.and_then(|place| self.clusters.get_mut(&place.cluster)) {
            cluster.drift.settings.changed_ms = now_ms;
            if is_upgraded {
                cluster.drift.upgraded_ms = now_ms;
            }
            self.changes.push(Change::Cluster(cluster.id.clone()));
        }
    }

    /// Records a machine's successful drift check, and emits an event if the check corrected a
    /// setting.
    pub(crate) fn record_machine_check(&mut self, id: &ClusterId, job: &Job, summary: &str) {
        let Some(node) = self.nodes.get_mut(&job.node) else { return };
        let last_ms = std::mem::replace(&mut node.drift.settings.checked_ms, job.created_ms).max(node.created_ms);
        if !summary.is_empty() {
            let text = msg::quote(&self.drift_corrected_message(last_ms), &summary);
            self.event(true, Reason::DriftCorrected, text, Some(id.clone()), Some(job.node.clone()));
        }
    }

    /// Records that the labels and taints of these Nodes were checked for drift at `at_ms`. Returns
    /// the time of the oldest previous check, using the creation time for a node that was never
    /// checked.
    pub(crate) fn note_labels_checked(&mut self, cluster: &ClusterId, names: &[NodeName], at_ms: u64) -> Option<u64> {
        let note = |name: &NodeName| {
            let node = self.nodes.get_mut(self.index.by_name(cluster, name)?)?;
            self.changes.push(Change::Node(node.id.clone()));
            Some(std::mem::replace(&mut node.drift.labels_ms, at_ms).max(node.created_ms))
        };
        names.iter().filter_map(note).min()
    }

    /// Returns the start of the event message for corrected drift, which says how long ago the
    /// setting was last known to be correct (`last_ms`).
    pub(crate) fn drift_corrected_message(&self, last_ms: u64) -> Message {
        let span = match self.now_ms.saturating_sub(last_ms).div_ceil(MINUTE_MS).max(1) {
            minutes @ ..120 => msg::minutes(&minutes),
            minutes => msg::hours(&minutes.div_ceil(60)),
        };
        msg::drift_corrected_after(&span)
    }
}
