//! State machine commands for drift correction.

use muster_cluster::JobArgument;
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, Refusal, State,
    drift::is_machine_drift_check,
    message::msg,
    record::{Job, JobInput, JobKind, JobState},
    state::Context,
};

/// Creates a job that restores the CAs that kubeadm dropped from a control-plane node's kubeconfigs.
/// Replies with the job number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileMachine {
    /// The node to reconcile.
    pub node: NodeId,
}

impl ReconcileMachine {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        let node = state.node(&self.node)?;
        if !state.is_ca_repair_due(node, context.now_ms) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::no_drift_check_due() });
        }
        let last = node.jobs.iter().rfind(|job| is_machine_drift_check(job));
        let failures = last.filter(|job| job.state == JobState::Failed).map_or(0, |job| job.failures);
        let (kind, input) = (JobKind::ReconcileControlPlane, JobInput::Task(JobArgument::None));
        let number = state.add_job(&self.node, kind, |job| Job { input, failures, ..job });
        state.refresh_if_exclusive(kind, &self.node);
        Ok(number)
    }
}

/// Records that the leader has checked the labels and taints of Nodes for drift.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDriftCheck {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes whose labels and taints were checked.
    pub nodes: Vec<NodeName>,
    /// A description of the drift that was corrected. Empty if there was none.
    pub set_again: String,
}

impl RecordDriftCheck {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let last_ms = state.note_labels_checked(&self.cluster, &self.nodes, context.now_ms);
        if !self.set_again.is_empty() {
            let own = last_ms.map_or_else(msg::drift_corrected, |last_ms| state.drift_corrected_message(last_ms));
            let text = msg::detail(&own, &self.set_again);
            state.event(true, Reason::DriftCorrected, text, Some(self.cluster), None);
        }
        Ok(())
    }
}

/// Records that the leader has reconciled the settings that `kubeadm upgrade` reverts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSettings {
    /// The cluster.
    pub cluster: ClusterId,
    /// When the check started, in Unix milliseconds.
    pub started_ms: u64,
    /// A description of the drift that was corrected. Empty if there was none.
    pub corrected: String,
}

impl RecordSettings {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        let checked_ms = &mut cluster.drift.settings.checked_ms;
        let last_ms = std::mem::replace(checked_ms, self.started_ms.min(context.now_ms)).max(cluster.created_ms);
        if !self.corrected.is_empty() {
            let text = msg::detail(&state.drift_corrected_message(last_ms), &self.corrected);
            state.event(true, Reason::DriftCorrected, text, Some(id.clone()), None);
        }
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}
