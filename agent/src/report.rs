//! Domain types for the job reports that the agent sends to a server.

use muster_model::Cause;
use muster_model::job::Effect;
use muster_model::maintenance::patch::PatchResult;
use serde::{Deserialize, Serialize};

use crate::instruction::Key;

pub use muster_model::claim::clip_to as clip;

/// The maximum length of a failure message in bytes, which matches the server's limit.
pub const MESSAGE_BYTES_MAX: usize = 2048;

/// The result of a check that may be inconclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Tristate {
    /// The condition is true.
    Yes,
    /// The condition is false.
    No,
    /// The condition could not be checked.
    #[default]
    Unknown,
}

/// This machine's etcd membership status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Membership {
    /// The machine is a voting member, and its etcd has a quorum.
    Voter,
    /// The machine is a learner that has not been promoted yet.
    Learner,
    /// The machine is not an etcd member: it has no local etcd, or it is missing from the cluster's
    /// member list.
    Absent,
    /// The local etcd does not respond, and the machine may be a voter.
    #[default]
    Unknown,
}

/// The observed state of the machine after an interrupted job.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// Whether `/etc/kubernetes/admin.conf` exists.
    pub admin_conf: bool,
    /// Whether `/etc/kubernetes/kubelet.conf` exists and the kubelet's certificate is intact.
    pub kubelet_conf: bool,
    /// Whether `/etc/kubernetes/bootstrap-kubelet.conf` exists. On a worker, kubeadm deletes it as
    /// its last action.
    pub bootstrap_conf: bool,
    /// Whether the API server's static Pod manifest exists.
    pub manifests: bool,
    /// Whether any file created by kubeadm or the kubelet exists, including the files that the
    /// other fields describe.
    pub traces: bool,
    /// Whether the API server is ready, checked with `admin.conf`.
    pub api_ready: Tristate,
    /// Whether a worker's Node object exists, checked with `kubelet.conf`.
    pub node: Tristate,
    /// The machine's etcd membership status.
    pub membership: Membership,
    /// The member list from the local etcd.
    pub members: Option<EtcdMembers>,
}

/// The cause of a job's failure and the state in which it left the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The machine-readable cause.
    pub cause: Cause,
    /// The last error message, with secrets redacted and truncated to [`MESSAGE_BYTES_MAX`].
    pub message: String,
    /// Whether the machine is unchanged or was reset successfully.
    pub clean: bool,
}

impl Failure {
    /// Creates a failure that left the machine unchanged.
    pub fn untouched(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: clip(&message.into(), MESSAGE_BYTES_MAX), clean: true }
    }

    /// Creates a failure that left the machine partially modified.
    pub fn unclean(cause: Cause, message: impl Into<String>) -> Self {
        Self { clean: false, ..Self::untouched(cause, message) }
    }
}

/// An entry of etcd's member list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdMember {
    /// The member ID in hexadecimal.
    pub id: String,
    /// The member's name. Empty until the member first starts.
    pub name: String,
    /// The member's peer URLs.
    pub peer_urls: Vec<String>,
    /// Whether the member is a non-voting learner.
    pub learner: bool,
}

/// A member list returned by etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdMembers {
    /// All members of the etcd cluster.
    pub members: Vec<EtcdMember>,
    /// The hexadecimal ID of the member that returned the list.
    pub self_id: String,
}

impl EtcdMembers {
    /// Checks whether the member that returned the list is a voter.
    pub fn self_is_voter(&self) -> bool {
        self.members.iter().any(|member| member.id == self.self_id && !member.learner)
    }
}

/// The status of this machine's Node, read with the machine's own kubeconfig.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeObservation {
    /// Whether the Node exists.
    pub found: bool,
    /// Whether the Node's Ready condition is `True`.
    pub ready: bool,
    /// The reason of the Ready condition.
    pub reason: String,
    /// The message of the Ready condition.
    pub message: String,
    /// The version that the kubelet reports.
    pub kubelet_version: String,
    /// The Node's UID, which distinguishes it from a later Node of the same name.
    pub uid: String,
}

/// The data that a successful job reports to the server, such as etcd's member list or the Node's
/// status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observations {
    /// The etcd member list, for jobs that involve etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Box<EtcdMembers>>,
    /// The Node's status, for `WaitReady` jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Box<NodeObservation>>,
    /// A one-line, human-readable summary, shown by `muster get jobs`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// The result of `prepare-patch` or `patch`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patch: Option<Box<PatchResult>>,
    /// Whether a job that restarts a control plane's kubelet ran without an interruption, and left the process of
    /// every static Pod running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept_static_pods: bool,
    /// The effect that the running system has shown. It is checked when the job ends, and is not reported.
    #[serde(skip)]
    pub effect: Option<Effect>,
}

/// The result of a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobResult {
    /// The job succeeded.
    Succeeded(Observations),
    /// The job failed.
    Failed(Failure),
    /// The job was interrupted because the agent is stopping. After a restart, the agent determines
    /// how far the job got.
    Stopped,
}

impl JobResult {
    /// Returns the result of a job whose steps end early with theirs.
    pub(crate) fn of(outcome: Result<Observations, Self>) -> Self {
        outcome.map_or_else(|early| early, Self::Succeeded)
    }
}

/// A progress update from a running job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// kubeadm entered the phase with this name.
    Phase(String),
    /// The Node's status changed.
    Node(NodeObservation),
}

/// The job status in a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The job has started.
    Started,
    /// The job has made progress.
    Progress(Progress),
    /// The job succeeded, with these observations.
    Succeeded(Observations),
    /// The job failed, with its cause and whether the machine was left clean.
    Failed(Failure),
}

/// A status report for one job, sent to the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The report's sequence number, unique within one gRPC stream to a server.
    pub sequence: u64,
    /// The job that the report is about.
    pub key: Key,
    /// The job's status.
    pub outcome: Outcome,
    /// The time since the job started, in milliseconds.
    pub elapsed_ms: u64,
}
