//! What this machine tells a server about a piece of work.

pub use muster_cluster::claim::clip_to as clip;
use serde::{Deserialize, Serialize};

use crate::instruction::Key;
use crate::kubeadm::Cause;

/// Longest message of a failure, bytes: what a server stores.
pub const MESSAGE_BYTES_MAX: usize = 2048;

/// Why a call failed and how it left the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// From the closed list.
    pub cause: Cause,
    /// The program's last error, scrubbed, at most [`MESSAGE_BYTES_MAX`].
    pub message: String,
    /// Nothing was changed, or a reset followed and worked.
    pub clean: bool,
}

impl Failure {
    /// A failure that changed nothing.
    pub fn untouched(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: clip(&message.into(), MESSAGE_BYTES_MAX), clean: true }
    }

    /// A failure that left something behind.
    pub fn unclean(cause: Cause, message: impl Into<String>) -> Self {
        Self { clean: false, ..Self::untouched(cause, message) }
    }
}

/// A member as etcd lists it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdMember {
    /// Hexadecimal.
    pub id: String,
    /// Empty until it first started.
    pub name: String,
    /// Where its peers reach it.
    pub peer_urls: Vec<String>,
    /// Does not vote yet.
    pub learner: bool,
}

/// What an etcd answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdMembers {
    /// All of them.
    pub members: Vec<EtcdMember>,
    /// The one that answered, hexadecimal.
    pub self_id: String,
}

impl EtcdMembers {
    /// Whether the member that answered votes.
    pub fn self_votes(&self) -> bool {
        self.members.iter().any(|member| member.id == self.self_id && !member.learner)
    }
}

/// What the machine's own kubeconfig shows of its Node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeObservation {
    /// The Node exists.
    pub found: bool,
    /// Its Ready condition is True.
    pub ready: bool,
    /// Reason of that condition.
    pub reason: String,
    /// Message of that condition.
    pub message: String,
    /// What its kubelet says it is.
    pub kubelet_version: String,
    /// Tells a Node from a later one of the same name.
    pub uid: String,
}

/// What a successful call saw.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// For calls about etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Box<EtcdMembers>>,
    /// For `WaitReady`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Box<NodeObservation>>,
    /// What it found or did, in a line for people; operators see it in `muster job list`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
}

/// How a call ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// It did what it should.
    Succeeded(Seen),
    /// The call failed, for this cause.
    Failed(Failure),
    /// The agent is being stopped. Its next run finds out how far the call got.
    Stopped,
}

/// News of a running call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// kubeadm entered a phase.
    Phase(String),
    /// The Node changed.
    Node(NodeObservation),
}

/// What a report says of its call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The call has begun.
    Started,
    /// It came this far.
    Progress(Progress),
    /// The call succeeded, with what it found out.
    Succeeded(Seen),
    /// The call failed, with its cause and whether the machine was left clean.
    Failed(Failure),
}

/// The state of one call, as sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Unique in its stream.
    pub sequence: u64,
    /// Of what.
    pub key: Key,
    /// What became of it.
    pub outcome: Outcome,
    /// Time since the call began.
    pub elapsed_ms: u64,
}
