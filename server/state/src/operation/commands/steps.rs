//! Starts the steps of operations, and records their results.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::maintenance::{drain::DrainOptions, upgrade};

use super::work::{Work, nothing_to_retry};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::OpenWork,
    disruption::Disruption,
    maintenance::{
        self,
        commands::advance_maintenance::require,
        record::{Cycle, Purpose},
    },
    message::{Message, msg},
    operation::{Kind, steps::CycleWork},
    record::{
        Cluster, Group, Job, JobInput, JobKind, JobState, Node, Operation, OperationStep, Outcome, StepProgress, Target,
    },
    state::Context,
};

/// The work of a kind of operation that consists of [`Kind::steps`].
pub(crate) struct Steps(pub(super) Kind);

impl Work for Steps {
    fn target_outcome(&self, state: &State, cluster: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        match (&target.progress, target.step()?) {
            (StepProgress::Done(summary), _) => Some(Outcome::Succeeded(summary.clone())),
            (StepProgress::Started, OperationStep::Cycle(_)) => {
                outcome_of_cycle(node, state.pending_operations(node).find(|it| it.kind == self.0)?)
            }
            (_, step) => {
                let is_withdrawn = step.work().is_held_by(OpenWork::Restore, cluster) || node.has_left();
                is_withdrawn.then(|| Outcome::Failed(msg::target_withdrawn()))
            }
        }
    }

    fn owns(&self, job: &Job) -> bool {
        self.0.steps().iter().any(|step| match *step {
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
        maintenance::commands::operation::cancel(Purpose::Operation(self.0), state, operation, context)
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        if self.0.drains() && state.pending_nodes(operation).any(|node| node.maintenance.failure.is_some()) {
            return maintenance::commands::operation::retry_failed(state, operation, context);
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

impl Target {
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
                    operation.groups.push(Group { input, ..Group::default() });
                    operation.groups.len() - 1
                });
            }
            operation.drain = drain.clone();
            if let Some(stored) = self.operation_mut(&operation.cluster, number) {
                *stored = operation;
            }
        }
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
