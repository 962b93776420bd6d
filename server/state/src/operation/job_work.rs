//! Operations that run one job on each target, without a drain. The maintenance planner starts the jobs
//! as the disruption policy allows. A failed job stops the operation until a user retries it.

use std::collections::BTreeSet;

use muster_cluster::JobArgument;
use strum::VariantArray as _;

use super::{Kind, Work, nothing_to_retry};
use crate::{
    NodeId, Refusal, State,
    disruption::{Override, control_planes::why_unable},
    maintenance::{
        Task,
        commands::advance_maintenance::require,
        passes::Pass,
        record::{Cycle, Step},
    },
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, JobInput, JobKind, JobState, Node, Operation, Outcome, Target},
    state::Context,
};

/// The work of an operation that consists of this pass.
pub(super) struct JobWork(pub(super) Pass);

impl JobWork {
    fn failed_nodes(&self, state: &State, operation: &Operation) -> Vec<NodeId> {
        let jobs = state.pending_nodes(operation).filter_map(|node| self.job(node, operation.targets.get(&node.id)?));
        jobs.filter(|job| job.state == JobState::Failed).map(|job| job.node.clone()).collect()
    }

    fn job<'a>(&self, node: &'a Node, target: &Target) -> Option<&'a Job> {
        node.jobs.iter().rfind(|job| self.owns(job) && job.created_ms >= target.since_ms)
    }
}

impl Work for JobWork {
    fn pass(&self) -> Option<Pass> {
        Some(self.0)
    }

    fn target_outcome(&self, _: &State, cluster: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        match self.job(node, target).filter(|job| job.state == JobState::Done) {
            Some(job) => Some(Outcome::Succeeded(job.evidence.message.clone())),
            None => (cluster.is_restoring() || node.has_left()).then(|| Outcome::Failed(msg::target_withdrawn())),
        }
    }

    fn owns(&self, job: &Job) -> bool {
        Some(job.kind) == self.0.job && job.task().is_some_and(|it| !matches!(it, JobArgument::Restore(_)))
    }

    fn status(&self, state: &State, operation: &Operation, node: &Node) -> Option<(Message, bool)> {
        let (kind, target) = self.0.job.zip(operation.targets.get(&node.id))?;
        if let Some(wait) = operation.canary_wait(node).or_else(|| state.earlier_canary_wait(operation)) {
            return Some((wait, false));
        }
        let why = match self.job(node, target) {
            Some(job) if job.state == JobState::Failed => {
                return Some((msg::maintenance_job_failed(&kind, &job.evidence.message), true));
            }
            Some(_) => why_unable(node, kind).unwrap_or_else(|| msg::target_job_running(&kind)),
            None => why_not_ready(node, kind)
                .or_else(|| Some(state.job_blocker(node, kind, target.overrides(), state.now_ms)?.to_message()))?,
        };
        Some((why, false))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        // A job of a connected agent may be running, so it keeps its place in the policy until it ends.
        let absent = state.pending_nodes(operation).filter(|node| node.attached.is_none());
        for id in absent.map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            let node = state.nodes.get_mut(&id);
            node.into_iter().for_each(|it| it.withdraw_jobs(|job| self.owns(job), msg::cancelled(), context.now_ms));
            state.refresh_node(&id);
        }
        state.refresh_cluster(&operation.cluster);
        Ok(())
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        let failed = self.failed_nodes(state, operation);
        if failed.is_empty() {
            return Err(nothing_to_retry());
        }
        let own = state.operations.get_mut(&operation.cluster).into_iter().flatten();
        let targets = own.filter(|it| it.number == operation.number).flat_map(|it| &mut it.targets);
        targets.filter(|(id, _)| failed.contains(id)).for_each(|(_, target)| target.since_ms = context.now_ms);
        state.record_maintenance_progress(&operation.cluster);
        Ok(())
    }
}

/// Returns why a request for a job of this kind on `node` is refused.
pub(crate) fn why_refused(cluster: &Cluster, node: &Node, kind: JobKind) -> Option<Message> {
    let refusals = [
        (cluster.is_restoring(), msg::cluster_is_restored()),
        (node.maintenance.removal.is_some(), msg::removal_excludes_action()),
        (!node.has_joined(), msg::node_not_joined()),
        (!node.job_kinds.contains(kind), msg::agent_lacks_job_kind(&kind)),
    ];
    refusals.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

/// Returns why the node cannot run a job of this kind now, apart from the disruption policy.
pub(super) fn why_not_ready(node: &Node, kind: JobKind) -> Option<Message> {
    // These steps wait for the kubelet, so its restart must not wait for them.
    let needs_restart = |cycle: &Cycle| {
        let needs_kubelet = matches!(cycle.step, Step::Draining | Step::Returning | Step::Verifying);
        kind == JobKind::RestartKubelet && needs_kubelet && !node.counts_as_ready()
    };
    let cycle = node.maintenance.cycle.as_ref().filter(|cycle| cycle.is_active() && !needs_restart(cycle));
    let has_work = cycle.is_some() || node.maintenance_job().is_some() || node.maintenance.removal.is_some();
    why_unable(node, kind).or_else(|| (has_work && node.maintenance.failure.is_none()).then(msg::target_in_maintenance))
}

impl Kind {
    /// Returns the job that this kind of operation runs on each target, if it consists of one job.
    pub fn job(self) -> Option<JobKind> {
        self.work().pass()?.job
    }
}

impl Job {
    /// Checks whether this job is all that an operation does on its node.
    pub(crate) fn is_whole_operation(&self) -> bool {
        Kind::VARIANTS.iter().any(|kind| kind.job().is_some() && kind.work().owns(self))
    }
}

impl Target {
    const fn overrides(&self) -> &'static [Override] {
        if self.is_urgent { &[Override::Now] } else { &[Override::Requested] }
    }
}

impl Operation {
    /// Returns the job that this operation needs on `node`, if it could start.
    pub(crate) fn task(&self, node: &Node) -> Option<Task> {
        let (pass, target) = self.kind.work().pass().zip(self.targets.get(&node.id))?;
        let is_due = target.outcome.is_none()
            && JobWork(pass).job(node, target).is_none()
            && self.canary_wait(node).is_none()
            && why_not_ready(node, pass.job?).is_none();
        is_due.then(|| Task { pass, overrides: target.overrides().to_vec(), deadline_ms: u64::MAX })
    }
}

impl State {
    /// Checks whether `operation` runs one job on each target, no failure has stopped it, and it waits
    /// for no earlier operation.
    pub(crate) fn starts_jobs(&self, operation: &Operation) -> bool {
        operation.kind.work().pass().is_some_and(|pass| JobWork(pass).failed_nodes(self, operation).is_empty())
            && self.earlier_canary_wait(operation).is_none()
    }

    /// Gives a node the job of this kind that one of its operations needs.
    pub(crate) fn start_operation_job(&mut self, id: &NodeId, kind: JobKind) -> Result<(), Refusal> {
        let node = self.node(id)?;
        let operation = self.pending_operations(node).find(|it| it.kind.job() == Some(kind) && self.starts_jobs(it));
        let Some(task) = operation.and_then(|it| it.task(node)) else { return require(false) };
        let permit = self.permit(id, kind, &task.overrides)?;
        let argument = self.agent_upgrade_argument(self.node(id)?).filter(|_| kind == JobKind::UpgradeAgent);
        self.add_job(permit, |job| Job { input: JobInput::Task(argument.unwrap_or_default()), ..job });
        self.refresh_if_exclusive(kind, id);
        Ok(())
    }

    /// Makes the work that the current command has requested for `nodes` start regardless of pauses and budgets.
    pub(crate) fn expedite_requested_operations(&mut self, nodes: &BTreeSet<NodeId>) {
        let requested = self.operations.values_mut().flatten().filter(|it| self.requested.contains(&it.number));
        let targets = requested.flat_map(|operation| &mut operation.targets).filter(|(id, _)| nodes.contains(*id));
        targets.for_each(|(_, target)| target.is_urgent = true);
    }
}
