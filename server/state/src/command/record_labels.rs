use serde::{Deserialize, Serialize};

use crate::{ClusterId, Refusal, State, record::Relabel, state::Context};

/// Records that the leader has changed the labels and taints of Nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordLabels {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes that were changed, with their labels and taints before and after.
    pub relabel: Relabel,
}

impl RecordLabels {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.record_relabelled(&self.cluster, &self.relabel);
        Ok(())
    }
}
