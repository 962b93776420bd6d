//! The agent's own types for what a server asks of this machine. Only [`crate::wire`] builds them
//! from protobuf messages.

use std::fmt;
use std::time::Duration;

use muster_trust::sealing::SealedToNode;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::preflight::Requirements;

pub use muster_cluster::JobKind;

/// The permanent name of one step of one attempt.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    /// The number of the join attempt.
    pub attempt: u32,
    /// Id of the step in it.
    pub step: String,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.attempt, self.step)
    }
}

/// One job of an instruction: a step of the join, a task or an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// Unique in its attempt.
    pub id: String,
    /// The work of the step.
    pub kind: JobKind,
    /// The step may run now.
    pub open: bool,
    /// The server has recorded its success.
    pub done: bool,
    /// What the call needs, sealed.
    pub payload: Option<SealedToNode>,
    /// The call is ended after this; `None`: the default of the kind.
    pub limit: Option<Duration>,
    /// What the kind needs that is no secret, such as an operator's argument; may be empty.
    pub argument: String,
}

/// What this machine must do now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instruction {
    /// Grows with every change.
    pub revision: u64,
    /// Grows when the join starts anew.
    pub attempt: u32,
    /// Frozen name; empty until admitted.
    pub node_name: String,
    /// Name of the cluster.
    pub cluster: String,
    /// The phase, as it is shown to people.
    pub phase: String,
    /// The fleet counts the join as failed.
    pub has_failed: bool,
    /// What is waited for, for the console.
    pub message: String,
    /// Start nothing new.
    pub hold: bool,
    /// In order.
    pub steps: Vec<Step>,
    /// All is done and recorded.
    pub complete: bool,
    /// Of the cluster, e.g. `v1.36.2`.
    pub kubernetes_version: String,
    /// For the preflight checks. `None` once the join is complete, and from an older server.
    pub requirements: Option<Box<Requirements>>,
}

impl Instruction {
    /// The step with this key, if it is of this attempt.
    pub fn step(&self, key: &Key) -> Option<&Step> {
        self.steps.iter().find(|step| key.attempt == self.attempt && step.id == key.step)
    }

    /// The key of one of its steps.
    pub fn key(&self, step: &Step) -> Key {
        Key { attempt: self.attempt, step: step.id.clone() }
    }
}

/// A file to write before a call.
#[derive(Clone, PartialEq, Eq)]
pub struct FileToLay {
    /// Absolute, without `..`; checked when it is made.
    pub path: String,
    /// Permission bits, at most `0o7777`.
    pub mode: u32,
    /// Whole content; wiped when dropped.
    pub content: Zeroizing<Vec<u8>>,
    /// Holds a credential of this join only.
    pub transient: bool,
}

/// What a call needs, decrypted. It is kept only during the call and never stored as a whole.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Payload {
    /// The files to write.
    pub files: Vec<FileToLay>,
    /// Path of kubeadm's configuration among them.
    pub config_path: Option<String>,
    /// Values to blank out of all output.
    pub scrub: Vec<Zeroizing<String>>,
    /// Whether to request the kubelet's client certificate before kubeadm runs.
    pub needs_kubelet_certificate: bool,
}

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Payload([redacted])")
    }
}

impl Payload {
    /// Paths of the files that hold a credential of this join only.
    pub fn transient_paths(&self) -> Vec<String> {
        self.files.iter().filter(|file| file.transient).map(|file| file.path.clone()).collect()
    }
}
