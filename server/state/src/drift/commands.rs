//! State machine commands for drift correction.

use serde::{Deserialize, Serialize};

use crate::{Change, ClusterId, NodeName, Reason, Refusal, State, message::msg, state::Context};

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
