//! Decides whether a step of an operation may start, and with which overrides of the disruption policy.

use super::Kind;
use crate::{
    State,
    conflict::NewWork,
    disruption::{Disruption, Override},
    maintenance::record::{Cycle, Purpose, Step},
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{Cluster, JobKind, Node, Operation, OperationStep, StepProgress, Target},
};

/// Returns why a request for an operation of this kind on `node` is refused.
pub(crate) fn why_refused(cluster: &Cluster, node: &Node, kind: Kind) -> Option<Message> {
    let unsupported = kind.steps().iter().map(|step| step.job()).find(|job| !node.job_kinds.contains(*job));
    (kind.steps().iter().find_map(|step| step.work().refusal(cluster, Some(node))))
        .or_else(|| (!node.has_joined()).then(msg::node_not_joined))
        .or_else(|| unsupported.map(|job| msg::agent_lacks_job_kind(&job)))
        .or_else(|| (kind.drains() && node.maintenance.failure.is_some()).then(msg::last_job_failed))
}

/// Checks whether the node's own maintenance must finish before it gets a job of this kind.
fn is_busy(node: &Node, kind: JobKind) -> bool {
    // These steps wait for the kubelet, so its restart must not wait for them.
    let needs_restart = |cycle: &Cycle| {
        let needs_kubelet = matches!(cycle.step, Step::Draining | Step::Returning | Step::Verifying);
        kind == JobKind::RestartKubelet && needs_kubelet && !node.counts_as_ready()
    };
    let is_in_cycle = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.is_active() && !needs_restart(cycle));
    // A disruptive job may be what repairs failed maintenance.
    let may_repair = node.maintenance.failure.is_some() && Disruption::of(kind).is_some();
    (is_in_cycle || node.maintenance_job().is_some()) && !may_repair
}

/// Checks whether `step` repairs a node whose removal has yet to begin. That removal may wait for the drain of
/// another node, which in turn waits for this node's Pods.
fn precedes_removal(node: &Node, step: OperationStep) -> bool {
    let is_queued = node.maintenance.request.as_ref().is_some_and(|request| request.purpose == Purpose::Remove);
    is_queued && step == OperationStep::Job(JobKind::RestartKubelet) && !node.counts_as_ready()
}

impl OperationStep {
    /// Returns the step's row of the conflict table.
    pub const fn work(self) -> NewWork {
        match self {
            Self::Cycle(_) => NewWork::DrainedJob,
            Self::Job(kind) if Disruption::of(kind).is_some() => NewWork::NodeJob,
            Self::Job(_) => NewWork::Download,
        }
    }
}

impl State {
    /// Returns why the current step of `operation` cannot start on `node`, apart from the disruption policy.
    pub fn why_step_waits(&self, cluster: &Cluster, operation: &Operation, node: &Node) -> Option<Message> {
        let step = operation.step_of(&node.id)?;
        let is_occupied = match step {
            // The node's cycle may be waiting for the repair.
            OperationStep::Job(_) if operation.targets.get(&node.id)?.is_repair => false,
            // A copy must not delay the jobs that the node already has.
            OperationStep::Job(kind @ JobKind::RunSnapshotCopy) => {
                is_busy(node, kind) || node.open_jobs().any(|job| job.kind != kind)
            }
            OperationStep::Job(kind) => is_busy(node, kind),
            // A user may be working on a drained machine.
            OperationStep::Cycle(_) => operation.is_automatic && node.maintenance.cycle.is_some(),
        };
        (step.work().why_held(cluster, Some(node).filter(|node| !precedes_removal(node, step))))
            .or_else(|| why_unable(node, step.job()))
            .or_else(|| (!node.has_joined()).then(msg::not_joined_yet))
            .or_else(|| is_occupied.then(msg::target_in_maintenance))
            .or_else(|| self.why_etcd_leader_waits(cluster, operation, node))
    }

    /// Returns the current step of `operation` on `node`, if only the policy and the planner can hold it back.
    pub fn startable_step(&self, cluster: &Cluster, operation: &Operation, node: &Node) -> Option<OperationStep> {
        let step = operation.step_of(&node.id)?;
        let is_needed = match (step, &operation.targets.get(&node.id)?.progress) {
            (OperationStep::Cycle(_), progress) => *progress == StepProgress::Queued,
            // A job that was withdrawn is given again.
            (OperationStep::Job(kind), StepProgress::Queued | StepProgress::Started) => {
                !node.open_jobs().any(|job| job.is_step_job(kind))
            }
            (OperationStep::Job(_), StepProgress::Failed(_) | StepProgress::Done(_)) => false,
        };
        (is_needed && self.why_step_waits(cluster, operation, node).is_none()).then_some(step)
    }
}

impl Operation {
    /// Returns the overrides of the disruption policy for the steps of `target`.
    pub const fn overrides(&self, target: &Target) -> &'static [Override] {
        match (self.is_automatic, target.is_urgent) {
            (true, _) => &[],
            (false, true) if target.is_repair => &[Override::Now, Override::Repair],
            (false, false) if target.is_repair => &[Override::Requested, Override::Repair],
            (false, true) => &[Override::Now],
            (false, false) => &[Override::Requested],
        }
    }
}
