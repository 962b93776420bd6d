//! What a server asks of this machine, in the agent's own words. Made from the wire in
//! [`crate::wire`] alone.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub use muster_cluster::JobKind;

/// The name of a piece of work, for ever.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    /// Which start of the join.
    pub attempt: u32,
    /// Id of the step in it.
    pub step: String,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.attempt, self.step)
    }
}

/// A payload as it came: only this machine's sealing key opens it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedPayload {
    /// HPKE's encapsulated key.
    pub enc: Vec<u8>,
    /// Ciphertext and tag.
    pub ciphertext: Vec<u8>,
}

/// One job of an instruction: a step of the join, a task or an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// Unique in its attempt.
    pub id: String,
    /// The work of the step.
    pub kind: JobKind,
    /// Not gated.
    pub open: bool,
    /// The server has recorded its success.
    pub done: bool,
    /// What the call needs, sealed.
    pub payload: Option<SealedPayload>,
    /// The call is ended after this; `None`: the default of the kind.
    pub limit: Option<Duration>,
    /// For calls about certificate requests.
    pub requests: RequestsTask,
    /// What the kind needs that is no secret, such as an operator's argument; may be empty.
    pub argument: String,
}

/// What is to be done about certificate requests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequestsTask {
    /// Pending ones that need not be told of again, by uid.
    pub passed_over: BTreeSet<String>,
    /// Nodes of which it is to be told whether they are there and Ready.
    pub node_names: Vec<ObjectName>,
    /// To be said to the cluster.
    pub verdicts: Vec<Verdict>,
}

/// What is to be said of one certificate request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// uid of its object.
    pub uid: String,
    /// Its name.
    pub name: ObjectName,
    /// `metadata.resourceVersion` of what was seen.
    pub version: String,
    /// Approve it; otherwise deny it.
    pub approve: bool,
    /// In a sentence, for people who look at the request.
    pub why: String,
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
    /// The phase in people's words.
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

/// A file to lay down before a call.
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

/// A Kubernetes object to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectName {
    /// As kubectl takes it, e.g. `secret`.
    pub kind: String,
    /// Empty for objects of the cluster.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// What a call needs, in the clear. It is held for the length of the call and never written as
/// such.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Payload {
    /// To lay down.
    pub files: Vec<FileToLay>,
    /// Path of kubeadm's configuration among them.
    pub config_path: Option<String>,
    /// Objects for standard input of kubectl.
    pub manifest: Zeroizing<Vec<u8>>,
    /// Objects to delete.
    pub delete: Vec<ObjectName>,
    /// Values to blank out of all output.
    pub scrub: Vec<Zeroizing<String>>,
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
