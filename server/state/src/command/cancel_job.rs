use serde::{Deserialize, Serialize};

use super::submit_job::check_role;
use crate::{JobId, Reason, Refusal, State, message::msg, record::JobState, state::Context};

/// Cancels a user-requested job and the jobs that depend on it. This never stops a process on a
/// machine: a running job can be cancelled only while its agent is disconnected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelJob {
    /// The job to cancel.
    pub job: JobId,
    /// Whether the user has the role `admin`.
    pub by_administrator: bool,
}

impl CancelJob {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let job = state.job(&self.job).ok_or_else(|| Refusal::not_found("job", &self.job))?;
        if !job.is_order() {
            return Err(Refusal::invalid("job", msg::job_not_cancellable()));
        }
        let node = state.node(&job.node)?;
        check_role(node, job.kind, self.by_administrator)?;
        match job.state {
            JobState::Cancelled => return Ok(()),
            JobState::Done | JobState::Failed => return Err(Refusal::invalid("job", msg::job_already_ended())),
            JobState::Running if node.attached.is_some() => {
                let minutes = job.kind.limit_ms() / 60_000;
                let problem = msg::job_running(&job.id, &minutes);
                return Err(Refusal::WrongPhase { phase: node.phase, problem });
            }
            JobState::Waiting | JobState::Running => {}
        }
        let (id, text) = (node.id.clone(), msg::job_cancelled(&job.id, &job.kind));
        if let Some(node) = state.nodes.get_mut(&id) {
            node.withdraw_jobs(|job| job.id == self.job, msg::cancelled_by_user(), context.now_ms);
        }
        state.node_event(false, Reason::JobCancelled, text, &id);
        state.refresh_node(&id);
        Ok(())
    }
}
