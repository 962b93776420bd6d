use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::{JobKind, JobState, LockKind},
    state::Context,
};

/// Force-releases a lock that is held by a permanently unreachable node. Rejected while the
/// holder's agent is connected, or if the holder has changed. Work that is running on the holder's
/// machine is not stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseLock {
    /// The cluster.
    pub cluster: ClusterId,
    /// The kind of lock to release.
    pub kind: LockKind,
    /// The node that the user expects to hold the lock.
    pub holder: NodeId,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl ReleaseLock {
    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if state.lock(cluster, self.kind).holder.as_ref() != Some(&self.holder) {
            return Err(Refusal::FactsChanged { what: msg::lock_holder(&self.kind) });
        }
        if self.kind == LockKind::Init && cluster.initialised {
            let problem = msg::init_already_succeeded();
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        if let Some(node) = state.nodes.get(&self.holder).filter(|node| node.attached.is_some()) {
            let problem = msg::lock_holder_connected(&node.label());
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        Ok(())
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let record = state.clusters.get_mut(&self.cluster);
        if let Some(lock) = record.and_then(|record| record.locks.get_mut(&self.kind)) {
            lock.holder = None;
            lock.etcd_check_requested = false;
        }
        if self.kind == LockKind::Init {
            withdraw_init(state, &self.holder);
        }
        if let Some(node) = state.nodes.get_mut(&self.holder).filter(|_| self.kind == LockKind::ControlPlane) {
            let why = msg::job_lock_force_released();
            node.withdraw_jobs(|job| job.kind.lock() == Some(self.kind), why, context.now_ms);
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        let text = msg::lock_force_released(&self.kind, &self.holder, &reason);
        state.event(true, Reason::LockForceReleased, text, Some(self.cluster.clone()), Some(self.holder.clone()));
        state.refresh_node(&self.holder);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Withdraws an init step that has not started. Another node will initialise the cluster, so this
/// one would wait for the lock forever. A running init step ends with its report.
fn withdraw_init(state: &mut State, holder: &NodeId) {
    let Some(node) = state.nodes.get_mut(holder) else { return };
    if node.current_step().is_some_and(|step| step.kind == JobKind::Init && step.state == JobState::Waiting) {
        node.steps.clear();
    }
}
