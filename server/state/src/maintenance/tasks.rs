//! The jobs that Muster schedules by itself on joined nodes. The planner decides when they start.

use muster_model::JobArgument;

use super::commands::advance_maintenance::require;
use crate::{
    NodeId, Refusal, State,
    disruption::{Override, control_planes::why_unable},
    record::{Job, JobInput, JobKind, Node},
};

/// A job that a node needs, and that is safe as far as its feature is concerned.
#[derive(Clone, Debug, Default)]
pub struct TaskNeed<'a> {
    /// The job's argument.
    pub argument: JobArgument,
    /// Its overrides of the disruption policy.
    pub overrides: Vec<Override>,
    /// The last attempt, if the need has outlasted it.
    pub previous: Option<&'a Job>,
}

impl State {
    /// Returns the node's need for a task of this kind, unless it has none or already has that job.
    pub fn task_need<'a>(&self, node: &'a Node, kind: JobKind, now_ms: u64) -> Option<TaskNeed<'a>> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        #[expect(clippy::wildcard_enum_match_arm, reason = "no other kind is a task")]
        let need = match kind {
            JobKind::RenewCertificates => self.renewal_need(node, now_ms),
            JobKind::UpdateControlPlanePki | JobKind::UpdateKubeletPki => self.missed_keys_need(cluster, node, kind),
            JobKind::ReissueKubeletCertificate => self.kubelet_repair_need(cluster, node),
            JobKind::ReconcileControlPlane => Self::ca_repair_need(cluster, node),
            JobKind::ImportImages => self.import_need(cluster, node),
            _ => None,
        };
        need.filter(|_| why_unable(node, kind).is_none() && node.open_jobs().all(|job| job.kind != kind))
    }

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
