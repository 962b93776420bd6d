//! Connects each kind of operation with the feature that finds its outcome, cancels it and retries it.

use super::steps::Steps;
use crate::{
    Refusal, State, certificate_renewal, install, maintenance,
    message::{Message, msg},
    operation::Kind,
    power,
    record::{Cluster, Job, JobKind, JobState, Node, Operation, Outcome, Target},
    removal, restore,
    snapshot_copy::commands::CopyWork,
    state::Context,
};

impl Kind {
    #[expect(clippy::wildcard_enum_match_arm, reason = "a kind with steps needs no code of its own")]
    pub(crate) fn work(self) -> Box<dyn Work> {
        match self {
            Self::Upgrade | Self::ConfigurationChange | Self::Conversion => {
                Box::new(maintenance::commands::operation::Rollout)
            }
            Self::CaRotation => Box::new(maintenance::commands::operation::Rotation),
            Self::Drain => Box::new(maintenance::commands::operation::Drain),
            Self::Reboot => Box::new(maintenance::commands::operation::Reboot),
            Self::Uncordon => Box::new(maintenance::commands::operation::Uncordon),
            Self::Removal => Box::new(removal::commands::operation::Removal),
            Self::Replacement => Box::new(removal::commands::operation::Replacement),
            Self::CertificateRenewal => Box::new(certificate_renewal::commands::operation::Renewal),
            Self::Restore => Box::new(restore::commands::operation::Restore),
            Self::Install => Box::new(install::commands::operation::Install),
            Self::Power | Self::Fence | Self::Unfence | Self::Provision | Self::Reinstall => {
                Box::new(power::commands::operation::MachineSteps)
            }
            _ if self.job() == Some(JobKind::RunSnapshotCopy) => Box::new(CopyWork(self, Steps(self))),
            _ => Box::new(Steps(self)),
        }
    }
}

/// A feature's part in one kind of operation. Work on a whole cluster implements `outcome`, and work
/// on nodes implements `target_outcome`.
pub(crate) trait Work {
    /// Returns the outcome of an operation without targets, or `None` while it continues.
    fn outcome(&self, _: &State, _: &Cluster) -> Option<Outcome> {
        None
    }

    /// Returns the outcome for one node, or `None` while it is pending. A node that no longer exists fails.
    fn target_outcome(&self, _: &State, _: &Cluster, _: &Node, _: &Target) -> Option<Outcome> {
        None
    }

    /// Checks whether the work has started on the node, if Muster can start it without a request.
    fn has_started(&self, _: &State, _: &Node) -> bool {
        false
    }

    /// Checks whether further nodes are added to the open operation, instead of getting a new one.
    fn is_shared(&self) -> bool {
        false
    }

    /// Checks whether the targets are node names, which need no node. The feature then records their outcomes.
    fn targets_names(&self) -> bool {
        false
    }

    /// Checks whether a failure of this job counts as a retry.
    fn owns(&self, job: &Job) -> bool {
        job.is_maintenance()
    }

    /// Returns what a pending node is doing, and whether that is a failure.
    fn status(&self, _: &State, _: &Operation, _: &Node) -> Option<(Message, bool)> {
        None
    }

    /// Cancels the work that is not done yet.
    fn cancel(&self, _: &mut State, _: &Operation, _: Context) -> Result<(), Refusal> {
        Err(Refusal::invalid("operation", msg::operation_not_cancellable()))
    }

    /// Repeats the failed steps. By default, these are the failed jobs and drains of the nodes' maintenance.
    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        maintenance::commands::operation::retry_failed(state, operation, context)
    }
}

pub(crate) fn nothing_to_retry() -> Refusal {
    Refusal::invalid("operation", msg::operation_has_no_failure())
}

impl State {
    /// Returns what a pending node of `operation` is doing, and whether that is a failure. The planner knows more
    /// about operations with steps.
    pub fn target_status(&self, operation: &Operation, node: &Node) -> Option<(Message, bool)> {
        operation.kind.work().status(self, operation, node)
    }

    /// Counts the failed attempts of an open operation's jobs on the nodes that it still acts on.
    pub fn operation_retries(&self, operation: &Operation) -> u32 {
        let is_own = |job: &&Job| job.created_ms >= operation.created_ms && operation.kind.work().owns(job);
        // A repeated job either follows the record of the failed one, or replaces it and inherits its count.
        let count = |count: u32, job: &Job| (count + u32::from(job.state == JobState::Failed)).max(job.failures);
        self.affected_nodes(operation).iter().map(|node| node.jobs.iter().filter(is_own).fold(0, count)).sum()
    }
}
