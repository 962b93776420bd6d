use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::{JobKind, JobState, PermitKind},
    state::Context,
};

/// Force-releases a permit that is held by a permanently unreachable node. Rejected while the
/// holder's agent is connected, or if the holder has changed. Work that is running on the holder's
/// machine is not stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FreePermit {
    /// The cluster.
    pub cluster: ClusterId,
    /// The kind of permit to release.
    pub kind: PermitKind,
    /// The node that the user expects to hold the permit.
    pub holder: NodeId,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl FreePermit {
    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if state.permit(cluster, self.kind).holder.as_ref() != Some(&self.holder) {
            return Err(Refusal::SeenDiffers { what: msg::permit_holder(&self.kind) });
        }
        if self.kind == PermitKind::Init && cluster.initialised {
            let problem = msg::init_already_succeeded();
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        if let Some(node) = state.nodes.get(&self.holder).filter(|node| node.attached.is_some()) {
            let problem = msg::permit_holder_connected(&node.label());
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        Ok(())
    }

    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let record = state.clusters.get_mut(&self.cluster);
        if let Some(permit) = record.and_then(|record| record.permits.get_mut(&self.kind)) {
            permit.holder = None;
            permit.evidence_wanted = false;
        }
        if self.kind == PermitKind::Init {
            withdraw_init(state, &self.holder);
        }
        if let Some(node) = state.nodes.get_mut(&self.holder).filter(|_| self.kind == PermitKind::ControlPlane) {
            let why = msg::job_permit_freed();
            node.withdraw_jobs(|job| job.kind.permit() == Some(self.kind), why, context.now_ms);
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        let text = msg::permit_freed(&self.kind, &self.holder, &reason);
        state.event(true, Reason::PermitFreed, text, Some(self.cluster.clone()), Some(self.holder.clone()));
        state.refresh_node(&self.holder);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Withdraws an init step that has not started. Another node will initialise the cluster, so this
/// one would wait for the permit forever. A running init step ends with its report.
fn withdraw_init(state: &mut State, holder: &NodeId) {
    let Some(node) = state.nodes.get_mut(holder) else { return };
    if node.current_step().is_some_and(|step| step.kind == JobKind::Init && step.state == JobState::Waiting) {
        node.steps.clear();
    }
}
