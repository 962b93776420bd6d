//! The progress of a node's removal from its cluster.

use muster_model::maintenance::drain::DrainOptions;
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{NodeId, command::ApproveNode, message::Message};

/// A removal that a user has requested, until the node's record is dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Removal {
    /// The current stage.
    pub stage: RemovalStage,
    /// Whether a user has confirmed that the machine is powered off. It is then neither drained nor
    /// reset.
    pub powered_off: bool,
    /// Whether a step that cannot be undone has begun, so that the removal cannot be cancelled.
    pub is_final: bool,
    /// The reason, which is kept in the record of the removed machine.
    pub reason: Message,
    /// The drain options, which override those of the pool.
    pub drain: DrainOptions,
    /// Whether the drain starts regardless of pauses, other failures and the pool's budget.
    pub now: bool,
    /// When the removal of the node's etcd member was last scheduled, in Unix milliseconds. 0 if it
    /// never was.
    pub member_requested_ms: u64,
    /// Whether the machine is then installed again, so that its name keeps its place in the pool's budget.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_reinstall: bool,
    /// The machine that joins in the node's place, if any.
    pub replacement: Option<Replacement>,
}

/// The stages of a removal, in order. A node skips the stages that do not apply to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum RemovalStage {
    /// The node is waiting for its drain, or is being drained.
    Drain,
    /// The control-plane node hands over etcd's leadership and the virtual IP, and stops its API
    /// server.
    Stop,
    /// The node's etcd member is removed.
    Etcd,
    /// The agent resets the machine.
    Reset,
    /// The leader deletes the Node object.
    Delete,
}

/// The machine that takes the place of a control-plane node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replacement {
    /// The machine.
    pub node: NodeId,
    /// The approval to apply after the removal, if the machine has the old node's name or hardware
    /// identifiers. `None` if the machine is already approved, so that its preflight checks run
    /// before anything is removed.
    pub approval: Option<ApproveNode>,
}
