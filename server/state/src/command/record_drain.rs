use muster_cluster::drain::{Drain, Drained};
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Refusal, State, state::Context};

/// Records one round of cordons and evictions that the leader has made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDrain {
    /// The cluster.
    pub cluster: ClusterId,
    /// The round, from [`State::drain_round`].
    pub round: Drain,
    /// When it started, in milliseconds since 1970. It is no evidence for steps that began later.
    pub started_ms: u64,
    /// Its result, or why it failed.
    pub result: Result<Drained, String>,
}

impl RecordDrain {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if let Ok(found) = &self.result {
            state.note_round(&self.cluster, &self.round, found, self.started_ms);
        }
        state.note_attempt(&self.cluster, self.result.err().map(|why| format!("draining failed: {why}")));
        Ok(())
    }
}
