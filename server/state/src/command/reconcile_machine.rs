use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Refusal, State,
    drift::is_machine_drift_check,
    message::msg,
    record::{Job, JobInput, JobState, Task},
    state::Context,
};

/// Creates a task that restores the settings that an upgrade or a certificate renewal reverted on a
/// machine. Replies with the job number. Unlike other tasks, this one cannot be reassigned to
/// another machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileMachine {
    /// The node to reconcile.
    pub node: NodeId,
}

impl ReconcileMachine {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        let node = state.node(&self.node)?;
        let Some(settings) = state.machine_due(node, context.now_ms) else {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::no_drift_check_due() });
        };
        let last = node.jobs.iter().rfind(|job| is_machine_drift_check(job));
        let failures = last.filter(|job| job.state == JobState::Failed).map_or(0, |job| job.failures);
        let (kind, input) = (settings.kind(), JobInput::Task(Box::new(Task::ReconcileMachine(settings))));
        let number = state.add_job(&self.node, kind, |job| Job { input, failures, ..job });
        state.refresh_if_exclusive(kind, &self.node);
        Ok(number)
    }
}
