//! The record of an operation. Times are in Unix milliseconds.

use std::collections::BTreeMap;

use muster_model::{
    maintenance::{drain::DrainOptions, upgrade},
    snapshot_copy::CopyJob,
};
use serde::{Deserialize, Serialize};

use super::Kind;
use crate::{ClusterId, NodeId, NodeName, is_default, message::Message, power::record::MachineWork, record::JobKind};

/// Long-running work on a cluster or on some of its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// The number, which is never reused in the fleet.
    pub number: u64,
    /// The kind of work.
    pub kind: Kind,
    /// The cluster.
    pub cluster: ClusterId,
    /// The name of the user who started the operation, or `None` if Muster did.
    pub requester: Option<String>,
    /// The nodes. Empty if the operation acts on the whole cluster.
    pub targets: BTreeMap<NodeId, Target>,
    /// When the operation started.
    pub created_ms: u64,
    /// When the operation ended, or 0.
    pub ended_ms: u64,
    /// The outcome, or `None` while the operation is open. It never changes once it is set.
    pub outcome: Option<Outcome>,
    /// The groups of the targets that have steps, while the operation is open.
    #[serde(default, skip_serializing_if = "is_default")]
    pub groups: Vec<Group>,
    /// The options of the drains of its steps, which override those of the pools.
    #[serde(default, skip_serializing_if = "is_default")]
    pub drain: DrainOptions,
    /// Whether its steps keep to the maintenance windows, and leave drained nodes alone, because no user has asked for them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_automatic: bool,
}

/// Targets whose jobs have the same input, so that one of them can be the canary of the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    /// The input. Empty if the jobs take none.
    pub input: upgrade::Target,
    /// The node whose job has completed the input for the others, as by resolving package versions.
    pub resolved_by: Option<NodeId>,
    /// The index of the group that takes the targets for which that input is incomplete.
    #[serde(default, skip_serializing_if = "is_default")]
    pub successor: Option<usize>,
    /// The argument of a job that runs a copy of an etcd snapshot, in the place of `input`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub copy: Option<Box<CopyJob>>,
}

/// One step of an operation on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OperationStep {
    /// A job on a node that keeps its Pods.
    Job(JobKind),
    /// A maintenance cycle that drains the node for this job. No other step can follow it.
    Cycle(JobKind),
}

impl OperationStep {
    /// Returns the kind of job that the step runs.
    pub const fn job(self) -> JobKind {
        let (Self::Job(kind) | Self::Cycle(kind)) = self;
        kind
    }
}

/// How far a target's current step is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepProgress {
    /// The step has not begun.
    #[default]
    Queued,
    /// The node has been given the job, or its cycle has begun.
    Started,
    /// The job has failed with this error, and runs again when a user retries it.
    Failed(Message),
    /// The last step's job has succeeded with this summary.
    Done(Message),
}

/// One node of an operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// The node's name, which outlasts its record.
    pub name: String,
    /// When the work was requested for this node. Earlier results do not count.
    pub since_ms: u64,
    /// Whether a user has requested the work for this node with `--now`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_urgent: bool,
    /// Whether the work may bring back control planes that are down, so that it must not wait for them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_repair: bool,
    /// The node's index in [`Operation::groups`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub group: usize,
    /// The steps that are left, starting with the current one. The last one stays until the operation ends.
    #[serde(default, skip_serializing_if = "is_default")]
    pub steps: Vec<OperationStep>,
    /// How far the current step is.
    #[serde(default, skip_serializing_if = "is_default")]
    pub progress: StepProgress,
    /// The unfinished steps of a machine that is addressed by its name, because it may have no node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub machine: Option<(NodeName, MachineWork)>,
    /// The outcome for this node, or `None` while it is pending.
    #[serde(default, skip_serializing_if = "is_default")]
    pub outcome: Option<Outcome>,
}

/// How an operation, or its work on one node, has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The work is complete.
    Succeeded(Message),
    /// The work ended without completing.
    Failed(Message),
    /// A user cancelled the operation.
    Cancelled(Message),
    /// Muster's own data was restored or rolled back, so the result is unknown.
    Aborted(Message),
}

impl Target {
    /// Returns the current step, if the operation has steps.
    pub fn step(&self) -> Option<OperationStep> {
        self.steps.first().copied()
    }
}

impl Outcome {
    /// Returns the description of the outcome.
    pub fn message(&self) -> &Message {
        let (Self::Succeeded(text) | Self::Failed(text) | Self::Cancelled(text) | Self::Aborted(text)) = self;
        text
    }
}

impl Operation {
    /// Returns the ID that users see, such as `op-17`.
    pub fn id(&self) -> String {
        format!("op-{}", self.number)
    }

    /// Checks whether the operation has not ended.
    pub fn is_open(&self) -> bool {
        self.outcome.is_none()
    }

    /// Returns the machines that have unfinished steps, in the order of their names.
    pub fn machines(&self) -> impl Iterator<Item = (&NodeName, &MachineWork)> {
        self.targets.values().filter_map(|target| target.machine.as_ref()).map(|(name, work)| (name, work))
    }

    /// Checks whether `node` is a target that has no outcome yet.
    pub fn is_pending(&self, node: &NodeId) -> bool {
        self.targets.get(node).is_some_and(|target| target.outcome.is_none())
    }
}
