use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State, limits,
    message::msg,
    record::{Comparison, ServerStatus},
    state::{Change, Context},
};

/// Records a voter's hash of its state changes in one window of the log. Once a quorum has reported
/// the same hash, any server with a different hash has diverged and stops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CompareState {
    /// The ID of the reporting voter.
    pub server: u64,
    /// The index of the last log entry in the window.
    pub index: u64,
    /// The hash of the state's changes in the window.
    pub seen: Digest,
}

impl CompareState {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if state.server(self.server)?.approval_status != ServerStatus::Voter {
            let problem = msg::only_voters_report_hashes();
            return Err(Refusal::ServerStatus { server: self.server, problem });
        }
        let oldest = state.comparisons.keys().next().copied();
        let is_full = state.comparisons.len() >= limits::COMPARISONS_KEPT;
        if is_full && oldest.is_some_and(|oldest| self.index < oldest) {
            // This voter is several windows behind. Once it has caught up, it compares itself with
            // the retained windows.
            return Ok(());
        }
        let voters: BTreeSet<u64> =
            state.servers_with_approval_status(ServerStatus::Voter).map(|server| server.id).collect();
        let comparison = state.comparisons.entry(self.index).or_default();
        let before = comparison.clone();
        comparison.seen.insert(self.server, self.seen);
        comparison.decide(&voters);
        let (after, index) = (comparison.clone(), self.index);
        while state.comparisons.len() > limits::COMPARISONS_KEPT {
            state.comparisons.pop_first();
        }
        emit_divergence_events(state, index, &before, &after);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}

/// Emits an event, once, when a server diverges from the quorum or when no hash has a quorum.
fn emit_divergence_events(state: &mut State, index: u64, before: &Comparison, after: &Comparison) {
    if after.disputed && !before.disputed {
        let text = msg::states_disputed(&index);
        state.event(true, Reason::StateDiverged, text, None, None);
    }
    let wrong = |comparison: &Comparison, server: &u64| {
        comparison.seen.get(server).is_some_and(|seen| comparison.contradicts(seen))
    };
    for server in after.seen.keys().filter(|server| wrong(after, server) && !wrong(before, server)) {
        let text = msg::server_diverged(&server, &index);
        state.server_event(true, Reason::StateDiverged, text, *server);
    }
}
