//! State machine commands for maintenance.

pub(crate) mod advance_maintenance;
pub(crate) mod check_update;
pub(crate) mod cordons;
pub(crate) mod gates;
pub(crate) mod maintain_nodes;
pub(crate) mod operation;
pub(crate) mod patch;
pub(crate) mod probe;
pub(crate) mod record_automatic_plan;
pub(crate) mod record_key_check;
pub(crate) mod record_objects;
pub(crate) mod reports;
pub(crate) mod start_rollout;
mod timings;
mod trial_start;

use muster_model::{
    claim,
    maintenance::{
        drain::{Drain, Drained},
        upgrade::Inspection,
    },
};
use serde::{Deserialize, Serialize};

use super::policy::TaskNeed;
use crate::{
    ClusterId, NodeId, PauseReason, Reason, Refusal, State,
    conflict::NewWork,
    message::{Message, ToMessage, msg},
    record::{Job, JobInput, JobKind},
    state::Context,
};
use advance_maintenance::require;

/// Pauses or resumes a cluster's maintenance. This does not stop any process on a machine.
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
    /// Pauses maintenance, so that no new work starts. Nodes whose maintenance has already begun
    /// complete it.
    Pause,
    /// Resumes maintenance, whether a user paused it or Muster did so automatically for safety.
    Resume,
}

impl ToMessage for MaintenanceAction {
    fn to_message(&self) -> Message {
        match self {
            Self::Pause => msg::maintenance_pause(),
            Self::Resume => msg::maintenance_resumption(),
        }
    }
}

impl ControlMaintenance {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.cluster(&id)?;
        if self.action == MaintenanceAction::Resume {
            NewWork::Resumption.refusal(cluster, None).map(Refusal::Etcd).map_or(Ok(()), Err)?;
            if cluster.is_paused_for(PauseReason::MayExist) {
                state.check_no_member(cluster)?;
            }
        }
        let Some(cluster) = state.clusters.get_mut(&id) else { return Err(Refusal::not_found("cluster", &id)) };
        let held = cluster.restore.as_mut().filter(|_| self.action == MaintenanceAction::Resume);
        let held_joins = held.is_some_and(|restore| std::mem::take(&mut restore.holds_joins));
        let record = &mut cluster.maintenance;
        let (reason, text) = match self.action {
            MaintenanceAction::Pause if record.paused => return Ok(()),
            MaintenanceAction::Resume if !record.paused && record.safety_pauses.is_empty() && !held_joins => {
                return Ok(());
            }
            MaintenanceAction::Pause => (Reason::MaintenancePaused, msg::maintenance_paused()),
            MaintenanceAction::Resume => {
                record.safety_pauses.retain(|reason| *reason == PauseReason::Restoring);
                (Reason::MaintenanceResumed, msg::maintenance_resumed())
            }
        };
        record.paused = self.action == MaintenanceAction::Pause;
        state.event(self.action != MaintenanceAction::Resume, reason, text, Some(id.clone()), None);
        state.record_maintenance_progress(&id);
        state.touch_cluster(&id);
        Ok(())
    }
}

/// Sets the Kubernetes version in a cluster's spec to the version that its control-plane nodes run.
/// Nodes that failed preflight are evaluated again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordClusterVersion {
    /// The cluster.
    pub cluster: ClusterId,
    /// The spec revision that was read when the command was built.
    pub revision: u64,
    /// The Kubernetes version, such as `v1.36.2`.
    pub version: String,
}

impl RecordClusterVersion {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let Some(cluster) = state.clusters.get_mut(&id) else { return Err(Refusal::not_found("cluster", &id)) };
        if cluster.revision != self.revision {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: "cluster".into(), name, now: cluster.revision });
        }
        let version = claim::word(&self.version);
        let before = std::mem::replace(&mut cluster.spec.kubernetes.version, version.clone());
        cluster.revision += 1;
        cluster.drift.has_followed = true;
        cluster.drift.settings.changed_ms = state.now_ms;
        let text = msg::version_change_detected(&version, &before);
        state.event(false, Reason::VersionChangeDetected, text, Some(id.clone()), None);
        state.reopen_failed_preflights(&id);
        state.touch_cluster(&id);
        Ok(())
    }
}

/// Records the result of a node sync: one pass in which the leader cordons Nodes and evicts their
/// Pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDrain {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes that were to be drained or uncordoned, from [`State::node_sync`].
    pub sync: Drain,
    /// When the leader started this node sync, in Unix milliseconds. Used to discard
    /// outdated results.
    pub started_ms: u64,
    /// The result of the sync, or the error.
    pub result: Result<Drained, String>,
}

impl RecordDrain {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if let Ok(found) = &self.result {
            state.note_sync(&self.cluster, &self.sync, found, self.started_ms);
        }
        state.note_attempt(&self.cluster, self.result.err().map(|why| msg::drain_failed(&why)));
        Ok(())
    }
}

/// Records the result of a server's inspection of a cluster before or during maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordInspection {
    /// The cluster.
    pub cluster: ClusterId,
    /// When the inspection of the cluster started, in Unix milliseconds.
    pub started_ms: u64,
    /// The result of inspecting the cluster, or the error.
    pub result: Result<Inspection, String>,
}

impl RecordInspection {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let noted = self.result.map(|it| state.note_inspection(&self.cluster, self.started_ms.min(context.now_ms), it));
        state.note_attempt(&self.cluster, noted.err().map(|why| msg::inspection_failed(&why)));
        Ok(())
    }
}

impl State {
    /// Gives a node a task that it needs.
    pub(crate) fn start_task(&mut self, id: &NodeId, kind: JobKind, failures: u32) -> Result<(), Refusal> {
        let Some(TaskNeed { argument, overrides, .. }) = self.task_need(self.node(id)?, kind, self.now_ms) else {
            return require(false);
        };
        if kind == JobKind::RenewCertificates {
            return self.start_renewal(id, &[]).map(drop);
        }
        let permit = self.permit(id, kind, &overrides)?;
        self.add_job(permit, |job| Job { input: JobInput::Task(argument), failures, ..job });
        self.refresh_if_exclusive(kind, id);
        Ok(())
    }
}
