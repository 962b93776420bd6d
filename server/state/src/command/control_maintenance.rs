use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, PauseReason, Reason, Refusal, State,
    message::{Message, ToMessage, msg},
    state::Context,
};

/// Pauses or resumes a cluster's maintenance, or cancels its upgrade. This does not stop any
/// process on a machine, and does not roll anything back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlMaintenance {
    /// The cluster.
    pub cluster: ClusterId,
    /// The requested action.
    pub action: MaintenanceAction,
}

/// An action that a user can take on a cluster's maintenance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MaintenanceAction {
    /// Starts no new work. Nodes whose maintenance has begun complete it.
    Pause,
    /// Ends a user's pause and all safety pauses.
    Resume,
    /// Stops the upgrade in its current state.
    CancelUpgrade,
}

impl ToMessage for MaintenanceAction {
    fn to_message(&self) -> Message {
        match self {
            Self::Pause => msg::maintenance_pause(),
            Self::Resume => msg::maintenance_resumption(),
            Self::CancelUpgrade => msg::upgrade_cancellation(),
        }
    }
}

impl ControlMaintenance {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.cluster(&id)?;
        if self.action == MaintenanceAction::Resume && cluster.is_paused_for(PauseReason::MayExist) {
            state.check_no_member(cluster)?;
        }
        let Some(cluster) = state.clusters.get_mut(&id) else { return Err(Refusal::not_found("cluster", &id)) };
        let record = &mut cluster.maintenance;
        let (reason, text) = match self.action {
            MaintenanceAction::Pause if record.paused => return Ok(()),
            MaintenanceAction::Resume if !record.paused && record.safety_pauses.is_empty() => return Ok(()),
            MaintenanceAction::Pause => (Reason::MaintenancePaused, msg::maintenance_paused()),
            MaintenanceAction::Resume => {
                record.safety_pauses.clear();
                (Reason::MaintenanceResumed, msg::maintenance_resumed())
            }
            MaintenanceAction::CancelUpgrade => {
                let Some(upgrade) = record.running_mut() else {
                    return Err(Refusal::invalid("cluster", msg::no_upgrade_to_cancel()));
                };
                (upgrade.ended_ms, upgrade.cancelled) = (context.now_ms, true);
                let text = msg::upgrade_cancelled(&upgrade.to());
                (Reason::ClusterUpgradeEnded, text)
            }
        };
        if self.action == MaintenanceAction::CancelUpgrade {
            for node in state.nodes_of(&id).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
                state
                    .nodes
                    .get_mut(&node)
                    .into_iter()
                    .for_each(|it| it.leave_upgrade(msg::cancelled(), context.now_ms));
            }
        } else {
            record.paused = self.action == MaintenanceAction::Pause;
        }
        state.event(self.action != MaintenanceAction::Resume, reason, text, Some(id.clone()), None);
        state.record_maintenance_progress(&id);
        state.touch_cluster(&id);
        Ok(())
    }
}
