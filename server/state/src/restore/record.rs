//! The progress of a cluster's restore from an etcd snapshot. Times are in Unix milliseconds.

use std::collections::BTreeSet;

use muster_cluster::restore::RestoreTarget;
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{NodeId, NodeName, message::Message};

/// A cluster's running restore, or else its last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    /// The snapshot, and the identity of the etcd cluster that is created from it.
    pub target: RestoreTarget,
    /// The control-plane node that receives the data.
    pub node: NodeId,
    /// The current stage.
    pub stage: RestoreStage,
    /// When the current stage began.
    pub stage_ms: u64,
    /// The old control-plane nodes that must stop before the restored one starts, and have not yet
    /// reported that they did. Empty until [`RestoreStage::Stop`].
    pub stopping: BTreeSet<NodeId>,
    /// The former IDs of the control-plane nodes that a user has confirmed to be powered off. Their
    /// records are removed when the restore begins.
    pub powered_off: BTreeSet<NodeId>,
    /// The names of all control planes that are confirmed to be powered off, including etcd members
    /// that have no agent. Their Nodes are deleted from the restored cluster.
    pub powered_off_names: BTreeSet<NodeName>,
    /// Why the restore was aborted, or what it left undone. Empty if there is no problem.
    pub problem: Message,
    /// Whether control planes wait with their joins until a user resumes the cluster, because the
    /// restored one has keys or flags that they would not get.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub holds_joins: bool,
}

/// The stages of a restore, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum RestoreStage {
    /// The target verifies and stages the snapshot. Nothing that runs has changed yet.
    Prepare,
    /// The old control planes stop, and move their data aside.
    Stop,
    /// The target starts the control plane on the restored data.
    Start,
    /// The other control planes join, stale Nodes are deleted, and a new snapshot is taken.
    Rejoin,
    /// The restore has succeeded.
    Done,
    /// The restore was refused or cancelled.
    Aborted,
}
