//! Domain types for instructions: the messages in which a server tells the agent which jobs to run.
//! Only `wire` builds them from protobuf messages.

use std::fmt;
use std::time::Duration;

use muster_model::JobArgument;
use muster_trust::sealing::SealedToNode;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::preflight::Requirements;

pub use muster_model::JobKind;

/// The mode in which a job is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Run the job from the start.
    Fresh,
    /// Run only the remaining part of an interrupted job.
    Remainder,
    /// Abandon an interrupted job: reset the machine if that is safe, and report a failure.
    GiveUp,
}

/// The unique identifier of a job on this machine. It combines a step ID with a counter of the
/// machine's attempts to join the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    /// The number of the machine's attempt to join the cluster. It increases each time the join
    /// restarts.
    pub attempt: u32,
    /// The step's ID, unique within one attempt to join the cluster.
    pub step: String,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.attempt, self.step)
    }
}

/// One job that the server assigns to this machine: a step of the cluster join, or a later job such
/// as an upgrade or an etcd snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssignedJob {
    /// The step's ID, unique within one attempt to join the cluster.
    pub id: String,
    /// The kind of job.
    pub kind: JobKind,
    /// Whether the server allows the step to run now.
    pub open: bool,
    /// Whether the server has recorded the step's success.
    pub done: bool,
    /// The step's files and secrets, encrypted so that only this node can read them.
    pub payload: Option<SealedToNode>,
    /// The job's timeout, or `None` for the default of its kind.
    pub limit: Option<Duration>,
    /// The job's non-secret input, or the reason why it cannot be read. The job then fails.
    pub argument: Result<JobArgument, String>,
}

/// The work that the server currently assigns to this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instruction {
    /// A number that increases whenever the server changes the work assigned to this machine.
    pub revision: u64,
    /// The number of the current attempt to join the cluster. It increases each time the join
    /// restarts.
    pub attempt: u32,
    /// The node's name, which is fixed once assigned. Empty until the machine is admitted.
    pub node_name: String,
    /// The cluster's name.
    pub cluster: String,
    /// The node's lifecycle phase, for display.
    pub phase: String,
    /// Whether the server considers the join failed.
    pub has_failed: bool,
    /// A status message for the console that explains what the node is waiting for.
    pub message: String,
    /// Whether the server has paused this machine's jobs. If so, the agent must not start new ones.
    pub hold: bool,
    /// The steps, in execution order.
    pub steps: Vec<AssignedJob>,
    /// Whether the server has recorded all steps as done.
    pub complete: bool,
    /// The cluster's Kubernetes version, such as `v1.36.2`.
    pub kubernetes_version: String,
    /// The cluster-specific requirements that the preflight checks test this machine against.
    /// `None` after the machine has joined, or if the server is too old to send them.
    pub requirements: Option<Box<Requirements>>,
}

impl Instruction {
    /// Returns the step identified by `key`, or `None` if this instruction does not contain it.
    pub fn step(&self, key: &Key) -> Option<&AssignedJob> {
        self.steps.iter().find(|step| key.attempt == self.attempt && step.id == key.step)
    }

    /// Returns the unique identifier of `step`.
    pub fn key(&self, step: &AssignedJob) -> Key {
        Key { attempt: self.attempt, step: step.id.clone() }
    }
}

/// A file to write before a job runs.
#[derive(Clone, PartialEq, Eq)]
pub struct PayloadFile {
    /// The absolute path, validated during decoding to contain no `..`.
    pub path: String,
    /// The permission bits, at most `0o777`.
    pub mode: u32,
    /// The file content, zeroed on drop.
    pub content: Zeroizing<Vec<u8>>,
    /// Whether the file contains temporary credentials and must be deleted after the join.
    pub transient: bool,
}

/// The decrypted files and secrets of a job. The payload is kept in memory only while the job runs,
/// and is never stored as a whole.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Payload {
    /// The files to write.
    pub files: Vec<PayloadFile>,
    /// The path of the kubeadm configuration, if it is one of `files`.
    pub config_path: Option<String>,
    /// The secrets to redact from all output.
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
    /// Returns the paths of the files that contain temporary credentials.
    pub fn transient_paths(&self) -> Vec<String> {
        self.files.iter().filter(|file| file.transient).map(|file| file.path.clone()).collect()
    }
}
