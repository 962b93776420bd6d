use muster_cluster::drain::{Drain, Drained};
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Refusal, State, message::msg, state::Context};

/// Records the result of a drain round, in which the leader cordons Nodes and evicts their Pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDrain {
    /// The cluster.
    pub cluster: ClusterId,
    /// The round, from [`State::drain_round`].
    pub round: Drain,
    /// When the round started, in Unix milliseconds. The result does not apply to steps that began
    /// later.
    pub started_ms: u64,
    /// The result of the round, or the error.
    pub result: Result<Drained, String>,
}

impl RecordDrain {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if let Ok(found) = &self.result {
            state.note_round(&self.cluster, &self.round, found, self.started_ms);
        }
        state.note_attempt(&self.cluster, self.result.err().map(|why| msg::drain_failed(&why)));
        Ok(())
    }
}
