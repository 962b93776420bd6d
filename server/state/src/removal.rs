//! Removes nodes from their clusters, and replaces control-plane nodes. See
//! docs/clusters/remove-node.md.
//!
//! A removal is a maintenance operation, so the maintenance planner decides when the node is
//! drained and when its control plane stops. This module decides the stages that follow. Each stage
//! ends only when the cluster shows its result, so a removal continues after any interruption.

mod checks;
pub(crate) mod commands;
pub(crate) mod messages;
mod policy;
pub mod record;

use muster_model::job::{JobArgument, RemovalMode};
use serde::{Deserialize, Serialize};

use crate::{
    State,
    record::{Cluster, JobKind, Node, RemovalStage},
};

/// A step of a node's removal that needs no job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovalStep {
    /// The removal starts again, because a machine that was confirmed to be off has reconnected.
    Restart,
    /// The etcd member with this ID is scheduled for removal.
    RemoveMember(String),
    /// The Node object is queued for deletion.
    DeleteNode,
    /// The node's record is dropped.
    Finish,
}

/// What a machine's removal allows now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// The machine may be drained, and then be given the first job of its removal.
    Allowed,
    /// The removal cannot continue now.
    Waiting,
    /// The control plane has lost its etcd member, or the reset has failed before, so the reset is due.
    ResetDue,
    /// This step is due. No budget or health gate applies to it, because the machine is already down.
    Due(RemovalStep),
}

impl Node {
    /// Checks whether the node is being removed and no longer serves its cluster: its API server
    /// has stopped, its reset has begun, or its machine is powered off.
    pub fn has_left(&self) -> bool {
        self.maintenance.removal.as_ref().is_some_and(|removal| removal.stage > RemovalStage::Stop)
    }
}

impl State {
    /// Returns the control plane that is being removed, and whose replacement is `node`.
    pub fn replaced_by<'a>(&'a self, node: &'a Node) -> Option<&'a Node> {
        self.control_planes(&node.placement()?.cluster).find(|old| {
            let replacement = old.maintenance.removal.as_ref().and_then(|removal| removal.replacement.as_ref());
            replacement.is_some_and(|replacement| replacement.node == node.id)
        })
    }
}

impl Cluster {
    /// Returns the input of the job `LeaveControlPlane` or `Decommission`.
    pub fn removal_argument(&self, kind: JobKind) -> JobArgument {
        if self.spec.has_external_etcd() {
            JobArgument::Removal(RemovalMode::ExternalEtcd)
        } else if kind == JobKind::LeaveControlPlane && !checks::has_etcd_key(self) {
            // Only the agent can remove the member if Muster cannot issue itself an etcd certificate.
            JobArgument::Removal(RemovalMode::RemoveMember)
        } else {
            JobArgument::None
        }
    }
}
