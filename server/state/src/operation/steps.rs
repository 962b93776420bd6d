//! Operations that take each target through a list of steps. The planner decides when a step starts, and which
//! failures the operation tolerates. This module checks that a step may start, and records its result.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    JobArgument,
    maintenance::{drain::DrainOptions, upgrade},
};
use serde::{Deserialize, Serialize};
use strum::VariantArray as _;

use super::{Kind, Work, nothing_to_retry};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    disruption::{Disruption, Override, control_planes::why_unable},
    maintenance::{
        self,
        commands::advance_maintenance::require,
        patch,
        record::{Cycle, Purpose, Step},
    },
    message::{Message, msg},
    record::{
        Cluster, Group, Job, JobInput, JobKind, JobState, Node, Operation, OperationStep, Outcome, StepProgress, Target,
    },
    state::Context,
};

/// The part of a maintenance cycle's record that belongs to an operation's step. The cycle needs nothing else, so it
/// can finish after the operation was cancelled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CycleWork {
    /// The number of the operation.
    pub operation: u64,
    /// The job that follows the drain.
    pub job: JobKind,
    /// Its argument.
    pub argument: JobArgument,
    /// Its summary. `None` until it has succeeded.
    pub summary: Option<Message>,
    /// Set while the node must still reboot: the kernel that it must run then, or empty for any.
    pub reboot_to: Option<String>,
}

/// The work of this kind of operation, which consists of these steps.
pub(super) struct Steps(pub(super) Kind, pub(super) &'static [OperationStep]);

impl Work for Steps {
    fn steps(&self) -> &'static [OperationStep] {
        self.1
    }

    fn target_outcome(&self, state: &State, cluster: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        match (&target.progress, target.step()?) {
            (StepProgress::Done(summary), _) => Some(Outcome::Succeeded(summary.clone())),
            (StepProgress::Started, OperationStep::Cycle(_)) => {
                outcome_of_cycle(node, state.pending_operations(node).find(|it| it.kind == self.0)?)
            }
            _ => (cluster.is_restoring() || node.has_left()).then(|| Outcome::Failed(msg::target_withdrawn())),
        }
    }

    fn owns(&self, job: &Job) -> bool {
        self.1.iter().any(|step| match *step {
            OperationStep::Job(kind) => job.is_step_job(kind),
            OperationStep::Cycle(_) => job.is_maintenance(),
        })
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        for id in state.pending_nodes(operation).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            let Some(node) = state.nodes.get_mut(&id) else { continue };
            // A disruptive job of a connected agent may be running, so it keeps its place in the policy until it ends.
            let is_absent = node.attached.is_none();
            let ends = |job: &Job| {
                !job.is_maintenance() && self.owns(job) && (is_absent || Disruption::of(job.kind).is_none())
            };
            node.withdraw_jobs(ends, msg::cancelled(), context.now_ms);
        }
        maintenance::operation::cancel(Purpose::Operation(self.0), state, operation, context)
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        if self.0.drains() && state.pending_nodes(operation).any(|node| node.maintenance.failure.is_some()) {
            return maintenance::operation::retry_failed(state, operation, context);
        }
        let own = state.operation_mut(&operation.cluster, operation.number).ok_or_else(nothing_to_retry)?;
        let failed: Vec<&mut Target> = own.targets.values_mut().filter(|target| target.has_failed_job()).collect();
        if failed.is_empty() {
            return Err(nothing_to_retry());
        }
        for target in failed {
            // The node stays the canary, if it was that.
            target.progress = StepProgress::Started;
        }
        state.record_maintenance_progress(&operation.cluster);
        Ok(())
    }
}

/// Returns the outcome for a node whose cycle for `operation` has begun, or `None` while it continues.
fn outcome_of_cycle(node: &Node, operation: &Operation) -> Option<Outcome> {
    let own = &node.maintenance;
    let is_own = |cycle: &&Cycle| cycle.work.as_ref().is_some_and(|work| work.operation == operation.number);
    if own.cycle.as_ref().filter(is_own).is_some_and(|cycle| cycle.purpose == Purpose::Operation(operation.kind)) {
        return None;
    }
    let summary = own.cycle.iter().chain(&own.last).find(is_own).and_then(|cycle| {
        let work = cycle.work.as_ref().filter(|work| work.reboot_to.is_none())?;
        let summary = work.summary.as_ref()?;
        Some(match work.job == JobKind::Patch {
            true => msg::target_patched(&cycle.boot_id.as_ref().map(|_| msg::and_rebooted()), &summary.quoted_text()),
            false => summary.clone(),
        })
    });
    Some(summary.map_or_else(|| Outcome::Failed(msg::target_withdrawn()), Outcome::Succeeded))
}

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

impl Kind {
    /// Checks whether one of its steps drains the node.
    pub fn drains(self) -> bool {
        self.steps().iter().any(|step| matches!(step, OperationStep::Cycle(_)))
    }
}

impl OperationStep {
    /// Returns the step's row of the conflict table.
    const fn work(self) -> NewWork {
        match self {
            Self::Cycle(_) => NewWork::DrainedJob,
            Self::Job(kind) if Disruption::of(kind).is_some() => NewWork::NodeJob,
            Self::Job(_) => NewWork::Download,
        }
    }
}

impl Job {
    /// Checks whether this is the job of a step [`OperationStep::Job`] with `kind`.
    pub fn is_step_job(&self, kind: JobKind) -> bool {
        self.kind == kind && self.task().is_some_and(|argument| !matches!(argument, JobArgument::Restore(_)))
    }

    /// Checks whether this job is all that an operation does on its node.
    pub(crate) fn is_whole_operation(&self) -> bool {
        Kind::VARIANTS.iter().filter_map(|kind| kind.job()).any(|kind| self.is_step_job(kind))
    }
}

impl Target {
    /// Checks whether the job of the current step has failed, and the target waits for a retry.
    pub const fn has_failed_job(&self) -> bool {
        self.outcome.is_none() && matches!(self.progress, StepProgress::Failed(_))
    }

    /// Ends the current step, whose job has succeeded.
    pub(crate) fn complete_step(&mut self, summary: &Message) {
        if self.steps.len() > 1 {
            self.steps.remove(0);
            self.progress = StepProgress::Queued;
        } else {
            self.progress = StepProgress::Done(summary.clone());
        }
    }
}

impl Operation {
    /// Returns the overrides of the disruption policy for the steps of `target`.
    pub const fn overrides(&self, target: &Target) -> &'static [Override] {
        match (self.is_automatic, target.is_urgent) {
            (true, _) => &[],
            (false, true) => &[Override::Now],
            (false, false) => &[Override::Requested],
        }
    }

    /// Returns the current step of the node, unless the operation has ended for it.
    pub fn step_of(&self, node: &NodeId) -> Option<OperationStep> {
        self.targets.get(node).filter(|target| target.outcome.is_none())?.step()
    }

    /// Returns the group of a target.
    pub fn group_of(&self, node: &NodeId) -> Option<&Group> {
        self.groups.get(self.targets.get(node)?.group)
    }

    fn argument(&self, node: &NodeId, job: JobKind) -> JobArgument {
        match self.group_of(node) {
            Some(group) if group.input.patch.is_some() => patch::stored_argument(self.number, group, job),
            Some(group) if group.input != upgrade::Target::default() => {
                JobArgument::Update(Box::new(group.input.clone()))
            }
            Some(_) | None => JobArgument::None,
        }
    }
}

impl State {
    pub(crate) fn operation_mut(&mut self, cluster: &ClusterId, number: u64) -> Option<&mut Operation> {
        self.operations.get_mut(cluster)?.iter_mut().find(|operation| operation.number == number)
    }

    /// Returns the oldest open operation for whose node `id` the current step is `step`.
    pub(crate) fn operation_at_step(&mut self, id: &NodeId, step: OperationStep) -> Option<&mut Operation> {
        let all = self.operations.get_mut(&self.nodes.get(id)?.placement()?.cluster)?;
        all.iter_mut().find(|operation| operation.step_of(id) == Some(step))
    }

    /// Records that the current command requests an operation with steps on `nodes`. `describe` returns a node's
    /// input, and what else it must share with the other nodes of its group.
    pub(crate) fn request_steps<K: Ord>(
        &mut self,
        kind: Kind,
        nodes: &BTreeSet<NodeId>,
        drain: &DrainOptions,
        describe: impl Fn(&Self, &Cluster, &Node) -> (K, upgrade::Target),
    ) {
        let last = self.last_operation;
        self.request_node_operations(kind, nodes);
        for number in last + 1..=self.last_operation {
            let Some(mut operation) = self.operation(number).cloned() else { continue };
            let Some(cluster) = self.clusters.get(&operation.cluster) else { continue };
            let mut indexes = BTreeMap::new();
            for (id, target) in &mut operation.targets {
                let Some(node) = self.nodes.get(id) else { continue };
                let (key, input) = describe(self, cluster, node);
                target.group = *indexes.entry(key).or_insert_with(|| {
                    operation.groups.push(Group { input, resolved_by: None });
                    operation.groups.len() - 1
                });
            }
            operation.drain = drain.clone();
            if let Some(stored) = self.operation_mut(&operation.cluster, number) {
                *stored = operation;
            }
        }
    }

    /// Returns why the current step of `operation` cannot start on `node`, apart from the disruption policy.
    pub fn why_step_waits(&self, cluster: &Cluster, operation: &Operation, node: &Node) -> Option<Message> {
        let step = operation.step_of(&node.id)?;
        let is_occupied = match step {
            OperationStep::Job(kind) => is_busy(node, kind),
            // A user may be working on a drained machine.
            OperationStep::Cycle(_) => operation.is_automatic && node.maintenance.cycle.is_some(),
        };
        (step.work().holder(cluster, Some(node)).map(|open| open.describe(cluster)))
            .or_else(|| why_unable(node, step.job()))
            .or_else(|| (!node.has_joined()).then(msg::not_joined_yet))
            .or_else(|| is_occupied.then(msg::target_in_maintenance))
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

    /// Gives a node the job of this kind that is the current step of one of its operations.
    pub(crate) fn start_step_job(&mut self, cluster: &ClusterId, id: &NodeId, kind: JobKind) -> Result<(), Refusal> {
        let (cluster, node, step) = (self.cluster(cluster)?, self.node(id)?, OperationStep::Job(kind));
        let operation = self.pending_operations(node).find(|it| self.startable_step(cluster, it, node) == Some(step));
        let Some((operation, target)) = operation.and_then(|it| Some((it, it.targets.get(id)?))) else {
            return require(false);
        };
        let permit = self.permit(id, kind, operation.overrides(target))?;
        let input = JobInput::Task(operation.argument(id, kind));
        if let Some(target) = self.operation_at_step(id, step).and_then(|it| it.targets.get_mut(id)) {
            target.progress = StepProgress::Started;
        }
        self.add_job(permit, |job| Job { input, ..job });
        self.refresh_if_exclusive(kind, id);
        Ok(())
    }

    /// Completes the record of the cycle that has just begun on node `id` for an operation of this kind.
    pub(crate) fn begin_step_cycle(&mut self, id: &NodeId, kind: Kind) -> Option<()> {
        let step = *kind.steps().last()?;
        let operation = self.operation_at_step(id, step)?;
        let target = operation.targets.get_mut(id)?;
        target.progress = StepProgress::Started;
        let (group, is_urgent) = (target.group, target.is_urgent);
        let is_proven = operation.targets.values().any(|other| {
            other.group == group
                && other.progress == StepProgress::Started
                && matches!(other.outcome, Some(Outcome::Succeeded(_)))
        });
        let work = CycleWork {
            operation: operation.number,
            job: step.job(),
            argument: operation.argument(id, step.job()),
            summary: None,
            reboot_to: None,
        };
        let drain = operation.drain.clone();
        let cycle = self.nodes.get_mut(id)?.maintenance.cycle.as_mut()?;
        cycle.drain = drain;
        cycle.now = is_urgent;
        cycle.work = Some(Box::new(work));
        if !is_proven {
            self.begin_probe(id);
        }
        Some(())
    }

    /// Records the end of a job, if it was the current step of an operation. The failure of a job that disrupts
    /// nothing ends only its target.
    pub(crate) fn record_step_job(&mut self, job: &Job) -> Option<()> {
        let operation = self.operation_at_step(&job.node, OperationStep::Job(job.kind))?;
        // The job may be that of an operation which was cancelled.
        let target = operation.targets.get_mut(&job.node).filter(|target| target.progress == StepProgress::Started)?;
        let failure = || msg::maintenance_job_failed(&job.kind, &job.evidence.message);
        if job.state == JobState::Done {
            target.complete_step(&job.evidence.message);
        } else if Disruption::of(job.kind).is_some() {
            target.progress = StepProgress::Failed(failure());
        } else {
            target.outcome = Some(Outcome::Failed(failure()));
            let cluster = operation.cluster.clone();
            self.record_maintenance_progress(&cluster);
        }
        Some(())
    }

    /// Ends the work of an operation on a node whose step has failed or has not begun.
    pub(crate) fn leave_out(
        &mut self,
        cluster: &ClusterId,
        number: u64,
        id: &NodeId,
        why: Message,
    ) -> Result<(), Refusal> {
        let operation = self.operation(number).filter(|it| it.cluster == *cluster && it.step_of(id).is_some());
        let Some(target) = operation.and_then(|operation| operation.targets.get(id)) else { return require(false) };
        let node = self.node(id)?;
        let has_failed_cycle = node.failure_in_cycle_of(number).is_some();
        let is_idle = match target.step() {
            Some(OperationStep::Job(kind)) => Disruption::of(kind).is_none() || target.progress == StepProgress::Queued,
            Some(OperationStep::Cycle(_)) | None => target.progress == StepProgress::Queued,
        };
        let has_failed = has_failed_cycle || target.has_failed_job();
        require(is_idle || (has_failed && !node.is_control_plane()))?;
        if let Some(target) = self.operation_mut(cluster, number).and_then(|it| it.targets.get_mut(id)) {
            target.outcome = Some(Outcome::Failed(why.clone()));
            target.progress = if has_failed { StepProgress::Failed(why) } else { StepProgress::Queued };
        }
        if let Some(node) = self.nodes.get_mut(id).filter(|_| has_failed_cycle) {
            // A node that may be partly changed stays cordoned.
            match node.maintenance.cycle.as_ref().is_some_and(Cycle::is_at_work) {
                true => node.hold(msg::skipped(), self.now_ms),
                false => node.stop_cycle(msg::skipped(), self.now_ms),
            }
        }
        if has_failed {
            self.node_event(true, Reason::MaintenanceEnded, msg::node_left_behind(), id);
        }
        self.refresh_node(id);
        self.record_maintenance_progress(cluster);
        Ok(())
    }

    /// Makes the work that the current command has requested for `nodes` start regardless of pauses and budgets.
    pub(crate) fn expedite_requested_operations(&mut self, nodes: &BTreeSet<NodeId>) {
        let requested = self.operations.values_mut().flatten().filter(|it| self.requested.contains(&it.number));
        let targets = requested.flat_map(|operation| &mut operation.targets).filter(|(id, _)| nodes.contains(*id));
        targets.for_each(|(_, target)| target.is_urgent = true);
    }
}

impl Node {
    /// Returns the failure of the node's maintenance cycle, if that cycle is a step of operation `number`.
    pub fn failure_in_cycle_of(&self, number: u64) -> Option<&Message> {
        let cycle = self.maintenance.cycle.as_ref().filter(|cycle| matches!(cycle.purpose, Purpose::Operation(_)))?;
        cycle.work.as_ref().filter(|work| work.operation == number).and(self.maintenance.failure.as_ref())
    }
}

impl Cycle {
    /// Returns the job that the cycle of an operation's step needs next.
    pub(crate) fn step_job(&self) -> Option<JobKind> {
        self.work.as_ref().map(|work| if work.reboot_to.is_some() { JobKind::Reboot } else { work.job })
    }
}
