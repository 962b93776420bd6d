//! Operations: the records of long-running work and of its outcome (docs/clusters/operations.md).
//!
//! An operation stores who requested the work, for which nodes, and how it ended. A kind that runs jobs on its nodes
//! declares them in [`Kind::steps`], and needs no other record. A command that starts work calls
//! `State::request_operation`. After each command, `settle` asks the kind's `Work` for the outcomes.

pub mod agent_upgrade;
pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;
mod settle;
pub mod steps;

use serde::{Deserialize, Serialize};
use strum::{Display, VariantArray};

use crate::{
    ClusterId, NodeId, NodeName, Refusal, Request, State, certificate_renewal, install, maintenance,
    message::{Message, msg},
    record::{Cluster, Job, JobKind, JobState, Node, Operation, OperationStep, Outcome, Target},
    removal, restore,
    state::Context,
};
use steps::Steps;

/// The kinds of operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Kind {
    /// A rollout that changes the Kubernetes version.
    Upgrade,
    /// A rollout that changes only the configuration.
    ConfigurationChange,
    /// The drain of nodes that then stay cordoned.
    Drain,
    /// The drain and reboot of nodes.
    Reboot,
    /// The removal of Muster's cordon from nodes.
    Uncordon,
    /// The removal of nodes from their cluster.
    Removal,
    /// The join of a machine in the place of a control plane that is being removed.
    Replacement,
    /// The renewal of control planes' certificates.
    CertificateRenewal,
    /// The restore of a cluster from an etcd snapshot.
    Restore,
    /// The installation of an operating system or of the node software.
    Install,
    /// The restart of kubelets, without a drain.
    KubeletRestart,
    /// The installation of OS updates, or of a replaced bundle's runtime.
    Patch,
    /// The switching of machines' power through their BMCs.
    Power,
    /// The power-off of nodes, and the release of their Pods.
    Fence,
    /// The return of fenced nodes.
    Unfence,
    /// The network boot, approval and join of machines that are off.
    Provision,
    /// The removal of nodes, and the provisioning of their machines.
    Reinstall,
    /// The rotation of the cluster's CAs, from its first pass to its last.
    CaRotation,
    /// The replacement of agents with a signed release.
    AgentUpgrade,
}

impl Kind {
    /// Returns the steps that each target takes. Empty if the feature keeps its own records.
    pub fn steps(self) -> &'static [OperationStep] {
        self.work().steps()
    }

    /// Returns the job that this kind of operation runs on each target, if that is its only step.
    pub fn job(self) -> Option<JobKind> {
        if let [OperationStep::Job(kind)] = self.steps() { Some(*kind) } else { None }
    }

    fn work(self) -> &'static dyn Work {
        match self {
            Self::Upgrade | Self::ConfigurationChange => &maintenance::operation::Rollout,
            Self::CaRotation => &maintenance::operation::Rotation,
            Self::Drain => &maintenance::operation::Drain,
            Self::Reboot => &maintenance::operation::Reboot,
            Self::Uncordon => &maintenance::operation::Uncordon,
            Self::Removal => &removal::operation::Removal,
            Self::Replacement => &removal::operation::Replacement,
            Self::CertificateRenewal => &certificate_renewal::operation::Renewal,
            Self::Restore => &restore::operation::Restore,
            Self::Install => &install::operation::Install,
            Self::KubeletRestart => &Steps(Self::KubeletRestart, &[OperationStep::Job(JobKind::RestartKubelet)]),
            Self::AgentUpgrade => &Steps(Self::AgentUpgrade, &[OperationStep::Job(JobKind::UpgradeAgent)]),
            Self::Patch => {
                &Steps(Self::Patch, &[OperationStep::Job(JobKind::PreparePatch), OperationStep::Cycle(JobKind::Patch)])
            }
            Self::Power | Self::Fence | Self::Unfence | Self::Provision | Self::Reinstall => {
                &crate::power::operation::MachineSteps
            }
        }
    }
}

/// A feature's part in one kind of operation. Work on a whole cluster implements `outcome`, and work
/// on nodes implements `target_outcome`.
pub(crate) trait Work {
    /// Returns the steps that each target takes.
    fn steps(&self) -> &'static [OperationStep] {
        &[]
    }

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

    /// Checks whether a new node with the name of a target continues that target's work.
    fn follows_name(&self) -> bool {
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
        maintenance::operation::retry_failed(state, operation, context)
    }
}

pub(crate) fn nothing_to_retry() -> Refusal {
    Refusal::invalid("operation", msg::operation_has_no_failure())
}

impl State {
    /// Returns the operation with this number, unless it is no longer retained.
    pub fn operation(&self, number: u64) -> Option<&Operation> {
        self.operations.values().find_map(|all| all.get(all.binary_search_by_key(&number, |it| it.number).ok()?))
    }

    /// Returns the operations that a request has started or continued, for as long as its reply is stored.
    pub fn requested_operations(&self, request: &Request) -> impl Iterator<Item = &Operation> {
        let numbers = self.replies.get(&request.key()).into_iter().flat_map(|stored| &stored.operations);
        numbers.filter_map(|number| self.operation(*number))
    }

    /// Returns the cluster's operations that have not ended, oldest first.
    pub fn open_operations(&self, cluster: &ClusterId) -> impl Iterator<Item = &Operation> {
        self.operations.get(cluster).into_iter().flatten().filter(|operation| operation.is_open())
    }

    /// Returns the open operations that are pending for `node`, oldest first. There is at most one of each kind.
    pub fn pending_operations<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Operation> {
        let open = node.placement().into_iter().flat_map(|place| self.open_operations(&place.cluster));
        open.filter(|operation| operation.is_pending(&node.id))
    }

    /// Returns the nodes for which `operation` is pending.
    pub fn pending_nodes<'a>(&'a self, operation: &'a Operation) -> impl Iterator<Item = &'a Node> {
        let pending = operation.targets.iter().filter(|(_, target)| target.outcome.is_none());
        pending.filter_map(|(id, target)| self.target_node(operation, id, target))
    }

    fn target_node(&self, operation: &Operation, id: &NodeId, target: &Target) -> Option<&Node> {
        self.nodes.get(id).or_else(|| {
            let name = NodeName::parse(&target.name).ok().filter(|_| operation.kind.work().follows_name())?;
            self.node_named(&operation.cluster, &name)
        })
    }

    /// Returns the pending nodes of `operation`, or all nodes of its cluster if it has no targets.
    pub(crate) fn affected_nodes<'a>(&'a self, operation: &'a Operation) -> Vec<&'a Node> {
        match operation.targets.is_empty() {
            true => self.nodes_of(&operation.cluster).collect(),
            false => self.pending_nodes(operation).collect(),
        }
    }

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
