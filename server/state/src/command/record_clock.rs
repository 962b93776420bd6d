use serde::{Deserialize, Serialize};

use crate::{
    CLOCK_TOLERANCE_MS, PauseReason, Refusal, State,
    state::{Change, Context},
};

/// The precision of the recorded clock lead, in milliseconds. A lead shrinks by this much in 2
/// minutes, and each update is a log entry.
const PRECISION_MS: u64 = 60_000;

/// Records how far the state's time is ahead of the servers' clock. A growing lead means that the
/// clock went backwards, and pauses all clusters until the lead is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordClock {
    /// The state's time minus the clock, in milliseconds; 0 if they agree.
    pub lead_ms: u64,
}

impl RecordClock {
    /// Returns the command if the recorded lead is out of date. `now_ms` is the state's time and
    /// `clock_ms` the servers' clock, both in Unix milliseconds.
    pub fn due(state: &State, now_ms: u64, clock_ms: u64) -> Option<Self> {
        let lead_ms = Some(now_ms.saturating_sub(clock_ms)).filter(|lead| *lead >= PRECISION_MS).unwrap_or(0);
        (lead_ms.abs_diff(state.clock_lead_ms) >= PRECISION_MS).then_some(Self { lead_ms })
    }

    #[expect(clippy::unnecessary_wraps, reason = "all commands share one signature")]
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let before_ms = std::mem::replace(&mut state.clock_lead_ms, self.lead_ms);
        for id in state.clusters.keys().cloned().collect::<Vec<_>>() {
            if self.lead_ms.saturating_sub(before_ms) > CLOCK_TOLERANCE_MS {
                state.pause(&id, PauseReason::ClockMovedBackwards);
            } else if self.lead_ms <= CLOCK_TOLERANCE_MS {
                state.end_pause(&id, PauseReason::ClockMovedBackwards);
            }
        }
        state.changes.push(Change::Other);
        Ok(())
    }
}
