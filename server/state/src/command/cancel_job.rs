use serde::{Deserialize, Serialize};

use super::order_job::check_role;
use crate::{JobId, Reason, Refusal, State, record::JobState, state::Context};

/// An operator takes an order back, and with it those that come after it. No program on a machine
/// is stopped by this: a job that runs is cancelled only while its agent is away.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelJob {
    /// The job.
    pub job: JobId,
    /// The operator has the role `administer`.
    pub by_administrator: bool,
}

impl CancelJob {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let job = state.job(&self.job).ok_or_else(|| Refusal::not_found("job", &self.job))?;
        if !job.is_order() {
            return Err(Refusal::invalid("job", "was not ordered by an operator: Muster needs it"));
        }
        let node = state.node(&job.node)?;
        check_role(node, job.kind, self.by_administrator)?;
        match job.state {
            JobState::Cancelled => return Ok(()),
            JobState::Done | JobState::Failed => return Err(Refusal::invalid("job", "has ended already")),
            JobState::Running if node.attached.is_some() => {
                let minutes = job.kind.limit_ms() / 60_000;
                let problem = format!("{} runs, and is not stopped half-way; its limit is {minutes} min", job.id);
                return Err(Refusal::WrongPhase { phase: node.phase, problem });
            }
            JobState::Waiting | JobState::Running => {}
        }
        let (id, text) = (node.id.clone(), format!("{} ({}) was cancelled", job.id, job.kind));
        if let Some(node) = state.nodes.get_mut(&id) {
            node.withdraw_jobs(|job| job.id == self.job, "cancelled by an operator", context.now_ms);
        }
        state.node_event(false, Reason::JobCancelled, text, &id);
        state.touch(&id);
        Ok(())
    }
}
