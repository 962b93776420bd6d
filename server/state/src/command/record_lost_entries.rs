use serde::{Deserialize, Serialize};

use crate::{NodeId, Refusal, State, state::Context};

/// Records a rollback of the servers' data: a machine has presented a log position that this fleet
/// issued but that is not in its log. The proposer has verified the position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordLostEntries {
    /// The node that presented the position.
    pub node: NodeId,
    /// The state's time when the position was issued, in Unix milliseconds.
    pub issued_ms: u64,
}

impl RecordLostEntries {
    /// Checks whether this proves a rollback that is not recorded yet. An older position, whether
    /// delayed or replayed, must not pause clusters that a user has resumed.
    pub fn is_new(&self, state: &State) -> bool {
        state.rollback.as_ref().is_none_or(|rollback| self.issued_ms > rollback.proved_ms)
    }

    #[expect(clippy::unnecessary_wraps, reason = "all commands share one signature")]
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if self.is_new(state) {
            state.begin_rollback();
        }
        Ok(())
    }
}
