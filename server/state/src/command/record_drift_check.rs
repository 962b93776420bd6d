use serde::{Deserialize, Serialize};

use crate::{ClusterId, NodeName, Reason, Refusal, State, message::msg, state::Context};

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
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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
