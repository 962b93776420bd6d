use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State,
    message::msg,
    record::{Job, JobKind, JobState, LockKind},
    state::Context,
};

/// Retries a failed node, normally with a new join attempt. If the failed step follows the join or
/// is resumable, only that step runs again. A failed upgrade or reboot job is also simply run
/// again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RetryNode {
    /// The node.
    pub node: NodeId,
    /// Whether this is an automatic retry by the controller, which keeps the failure count. A
    /// user's retry resets the count.
    pub automatic: bool,
}

impl RetryNode {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        if node.maintenance.failure.is_some() && !self.automatic && node.failure.is_none() {
            state.retry_maintenance(&self.node);
            return Ok(());
        }
        let Some(failure) = node.failure.as_ref().filter(|_| node.has_stopped()) else {
            let problem = msg::retry_not_needed(&node.message);
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        };
        if self.automatic && (failure.retry_at_ms == 0 || context.now_ms < failure.retry_at_ms) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::retry_not_due() });
        }
        if let Some(node) = state.nodes.get_mut(&self.node) {
            node.failure = None;
            let failed: Vec<&mut Job> = node.steps.iter_mut().filter(|step| step.state == JobState::Failed).collect();
            // An attempt number and a step ID must identify exactly one run, so repeating a step
            // needs a new attempt.
            node.attempt += u32::from(!failed.is_empty());
            for step in failed {
                *step = Job {
                    after: step.after.take(),
                    failures: step.failures,
                    ..Job::new(step.id.clone(), &self.node, step.kind, context.now_ms)
                };
            }
            node.failures = if self.automatic { node.failures } else { 0 };
        }
        self.carry_init_lock(state);
        let who = if self.automatic { msg::after_backoff() } else { msg::on_user_request() };
        state.node_event(false, Reason::NodeRetried, msg::retry_started(&who), &self.node);
        state.refresh_node(&self.node);
        Ok(())
    }

    /// Extends the init lock to the attempt that resumes `kubeadm init`. If a user has freed the
    /// lock, the node starts over instead, because another node may have initialised the cluster.
    fn carry_init_lock(&self, state: &mut State) {
        let Some(node) = state.nodes.get_mut(&self.node) else { return };
        if node.current_step().is_none_or(|step| step.kind != JobKind::Init) {
            return;
        }
        let cluster = node.placement().and_then(|place| state.clusters.get_mut(&place.cluster));
        match cluster.and_then(|cluster| cluster.locks.get_mut(&LockKind::Init)) {
            Some(lock) if lock.holder.as_ref() == Some(&self.node) => lock.attempt = node.attempt,
            _ => node.steps.clear(),
        }
    }
}
