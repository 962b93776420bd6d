//! The record of an operation. Times are in Unix milliseconds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Kind;
use crate::{ClusterId, NodeId, is_default, message::Message};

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
    /// The record of a patch, while it is open.
    #[serde(default, skip_serializing_if = "is_default")]
    pub patch: Option<Box<crate::maintenance::patch::Patch>>,
    /// The record of an upgrade of agents, while it is open.
    #[serde(default, skip_serializing_if = "is_default")]
    pub agent_upgrade: Option<Box<super::agent_upgrade::AgentUpgrade>>,
    /// The unfinished work on machines by node name, for the kinds that use BMCs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub machines: BTreeMap<crate::NodeName, crate::power::record::MachineWork>,
}

/// One node of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// The node's name, which outlasts its record.
    pub name: String,
    /// When the work was requested for this node. Earlier results do not count.
    pub since_ms: u64,
    /// Whether a user has requested the work for this node with `--now`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_urgent: bool,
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

    /// Checks whether `node` is a target that has no outcome yet.
    pub fn is_pending(&self, node: &NodeId) -> bool {
        self.targets.get(node).is_some_and(|target| target.outcome.is_none())
    }
}
