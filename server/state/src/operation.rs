//! Operations: the records of long-running work and of its outcome (docs/clusters/operations.md).
//!
//! An operation stores who requested the work, for which nodes, and how it ended. A kind that runs jobs on its nodes
//! declares them in [`Kind::steps`], and needs no other record. A command that starts work calls
//! `State::request_operation`. After each command, `settle` asks the kind's `Work` for the outcomes.

pub mod agent_upgrade;
pub(crate) mod commands;
pub(crate) mod messages;
pub(crate) mod policy;
pub mod record;
pub mod steps;

use serde::{Deserialize, Serialize};
use strum::{Display, VariantArray};

use crate::{
    ClusterId, NodeId, NodeName, Request, State,
    record::{JobKind, Node, Operation, OperationStep, Target},
};

/// The kinds of operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Kind {
    /// A rollout that changes the Kubernetes version.
    Upgrade,
    /// A rollout that changes only the configuration.
    ConfigurationChange,
    /// The cordon or drain of nodes, which then stay cordoned.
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
    /// The compaction of etcd, and the defragmentation of its members.
    Defragmentation,
    /// The start of etcd and an API server on a stored snapshot, and the listing of every resource.
    RestoreDrill,
    /// The start of etcd and an API server on a stored snapshot, which its requester then reads.
    SnapshotOpen,
    /// A rollout that converts an adopted cluster to kubeadm's layout.
    Conversion,
}

impl Kind {
    /// Returns the steps that each target takes. Empty if the feature keeps its own records.
    pub const fn steps(self) -> &'static [OperationStep] {
        use OperationStep::{Cycle, Job};
        /// Does not compile unless the step's job declares how its goal is observed.
        const fn observed(step: OperationStep) -> OperationStep {
            assert!(step.job().effect().is_some(), "the job of a step needs an effect");
            step
        }
        match self {
            Self::KubeletRestart => const { &[observed(Job(JobKind::RestartKubelet))] },
            Self::AgentUpgrade => const { &[observed(Job(JobKind::UpgradeAgent))] },
            Self::Defragmentation => const { &[observed(Job(JobKind::DefragmentEtcd))] },
            Self::RestoreDrill | Self::SnapshotOpen => const { &[observed(Job(JobKind::RunSnapshotCopy))] },
            Self::Patch => const { &[observed(Job(JobKind::PreparePatch)), observed(Cycle(JobKind::Patch))] },
            Self::Upgrade | Self::ConfigurationChange | Self::CaRotation | Self::Conversion => &[],
            Self::Drain | Self::Reboot | Self::Uncordon | Self::Removal | Self::Replacement => &[],
            Self::CertificateRenewal | Self::Restore | Self::Install => &[],
            Self::Power | Self::Fence | Self::Unfence | Self::Provision | Self::Reinstall => &[],
        }
    }

    /// Returns the job that this kind of operation runs on each target, if that is its only step.
    pub fn job(self) -> Option<JobKind> {
        if let [OperationStep::Job(kind)] = self.steps() { Some(*kind) } else { None }
    }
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
            // A diskless machine may return from its reboot with another ID.
            let name = NodeName::parse(&target.name).ok().filter(|_| operation.kind == Kind::Reboot)?;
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
}
