//! Operations that run one job on each target, without a drain. The maintenance planner starts the jobs
//! as the disruption policy allows. A failed job stops the operation until a user retries it.

use std::collections::BTreeSet;

use muster_cluster::JobArgument;

use super::{Kind, Work, nothing_to_retry};
use crate::{
    NodeId, Refusal, State,
    disruption::{Override, control_planes::why_unable},
    maintenance::{Task, TaskState, commands::advance_maintenance::require, passes::Pass, record::Cycle},
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, JobInput, JobKind, JobState, Node, Operation, Outcome, Target},
    state::Context,
};

/// The work of an operation that consists of this pass.
pub(super) struct JobWork(pub(super) Pass);

impl JobWork {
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
        Some(job.kind) == self.0.job && job.task() == Some(&JobArgument::None)
    }

    fn status(&self, state: &State, operation: &Operation, node: &Node) -> Option<(Message, bool)> {
        let (kind, target) = self.0.job.zip(operation.targets.get(&node.id))?;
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
        let has_failed = |node: &&Node| self.status(state, operation, node).is_some_and(|(_, has_failed)| has_failed);
        let failed: Vec<NodeId> = state.pending_nodes(operation).filter(has_failed).map(|it| it.id.clone()).collect();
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

/// Returns why the node cannot run a job of this kind now, apart from the disruption policy.
fn why_not_ready(node: &Node, kind: JobKind) -> Option<Message> {
    let cycle = node.maintenance.cycle.as_ref().filter(|cycle| Cycle::is_active(cycle));
    let is_busy = node.maintenance.failure.is_none() && (cycle.is_some() || node.maintenance_job().is_some());
    why_unable(node, kind).or_else(|| is_busy.then(msg::target_in_maintenance))
}

impl Kind {
    /// Returns the job that this kind of operation runs on each target, if it consists of one job.
    pub fn job(self) -> Option<JobKind> {
        self.work().pass()?.job
    }
}

impl Target {
    fn overrides(&self) -> &'static [Override] {
        if self.is_urgent { &[Override::Now] } else { &[Override::Requested] }
    }
}

impl State {
    /// Returns the job that an open operation needs on `node`, if it could start or has failed.
    pub(crate) fn operation_task(&self, node: &Node) -> Option<Task> {
        self.pending_operations(node).find_map(|operation| {
            let (pass, target) = operation.kind.work().pass().zip(operation.targets.get(&node.id))?;
            let state = match JobWork(pass).job(node, target) {
                Some(job) => (job.state == JobState::Failed).then_some(TaskState::Failed)?,
                None => why_not_ready(node, pass.job?).is_none().then_some(TaskState::Due)?,
            };
            Some(Task {
                pass,
                operation: Some(operation.number),
                state,
                overrides: target.overrides().to_vec(),
                deadline_ms: u64::MAX,
            })
        })
    }

    /// Gives a node the job of this kind that one of its operations needs.
    pub(crate) fn start_operation_job(&mut self, id: &NodeId, kind: JobKind) -> Result<(), Refusal> {
        let is_due = |task: &Task| task.pass.job == Some(kind) && task.state == TaskState::Due;
        let Some(task) = self.operation_task(self.node(id)?).filter(is_due) else { return require(false) };
        let permit = self.permit(id, kind, &task.overrides)?;
        self.add_job(permit, |job| Job { input: JobInput::Task(JobArgument::None), ..job });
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
