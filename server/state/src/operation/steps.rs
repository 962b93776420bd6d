//! Operations that take each target through a list of steps. The planner decides when a step starts, and which
//! failures the operation tolerates. This module checks that a step may start, and records its result.

use muster_model::{JobArgument, maintenance::upgrade};
use serde::{Deserialize, Serialize};
use strum::VariantArray as _;

use super::Kind;
use crate::{
    NodeId,
    maintenance::{
        patch,
        record::{Cycle, Purpose},
    },
    message::Message,
    record::{Group, Job, JobKind, Node, Operation, OperationStep, StepProgress, Target},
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

impl Kind {
    /// Checks whether one of its steps drains the node.
    pub fn drains(self) -> bool {
        self.steps().iter().any(|step| matches!(step, OperationStep::Cycle(_)))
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
}

impl Operation {
    /// Returns the current step of the node, unless the operation has ended for it.
    pub fn step_of(&self, node: &NodeId) -> Option<OperationStep> {
        self.targets.get(node).filter(|target| target.outcome.is_none())?.step()
    }

    /// Returns the group of a target.
    pub fn group_of(&self, node: &NodeId) -> Option<&Group> {
        self.groups.get(self.targets.get(node)?.group)
    }

    pub(crate) fn argument(&self, node: &NodeId, job: JobKind) -> JobArgument {
        match self.group_of(node) {
            Some(Group { copy: Some(copy), .. }) => JobArgument::SnapshotCopy(copy.clone()),
            Some(group) if group.input.patch.is_some() => patch::stored_argument(self.number, group, job),
            Some(group) if group.input != upgrade::Target::default() => {
                JobArgument::Update(Box::new(group.input.clone()))
            }
            Some(_) | None => JobArgument::None,
        }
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
