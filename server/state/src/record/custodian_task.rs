//! What a custodian does for a detached cluster, through its API.

use serde::{Deserialize, Serialize};

use super::Verdict;
use crate::{ClusterId, NodeId, NodeName, TokenId, limits};

/// What is to be done. Each is safe when done twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum TaskKind {
    /// Make these bootstrap tokens Secrets of the cluster.
    ApplyTokens(Vec<TokenId>),
    /// Delete these bootstrap tokens' Secrets.
    DeleteTokens(Vec<TokenId>),
    /// Upload `kubeadm-certs` under the stored certificate key.
    UploadCertificates,
    /// List etcd's members: evidence on what became of this node's join.
    ListEtcdMembers(NodeId),
    /// List pending certificate requests.
    ObserveRequests {
        /// Seen before, and left to others: by uid.
        passed_over: Vec<String>,
        /// Nodes of which it must be known whether they are there and Ready.
        nodes: Vec<NodeName>,
    },
    /// Approve and deny certificate requests, each at the version that was seen.
    ConcludeRequests(Vec<Verdict>),
    /// Look whether the cluster itself names this `HOST:PORT` as its endpoint. Fails if it names
    /// another.
    ConfirmEndpoint(String),
    /// Give the cluster back the binding by which it approves the renewals of its kubelets itself.
    RestoreRenewals,
}

/// How far a task has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskState {
    /// To be done.
    Open,
    /// Done, reported, committed.
    Done,
    /// Reported as failed; planned anew under another number after a pause.
    Failed,
}

/// A piece of work for a custodian.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CustodianTask {
    /// Unique for ever in this fleet; `task-<n>` is its step id.
    pub number: u64,
    /// The cluster whose API is needed.
    pub cluster: ClusterId,
    /// The work to be done.
    pub kind: TaskKind,
    /// The control plane whose agent does it.
    pub custodian: NodeId,
    /// How far it has got.
    pub state: TaskState,
    /// When it was made.
    pub created_ms: u64,
    /// Failures in a row of tasks of this kind, this one included.
    pub failures: u32,
    /// Why it failed, as its custodian said; empty: it has not.
    pub problem: String,
    /// When one of the same kind may be opened after this one failed; 0: it has not failed.
    pub retry_at_ms: u64,
    /// Key fingerprint to which its payload was released.
    pub released_to: Option<crate::Digest>,
}

impl CustodianTask {
    /// Its id as a step of an instruction.
    pub fn step_id(&self) -> String {
        format!("task-{}", self.number)
    }

    /// The number in a step id.
    pub fn number_of(step: &str) -> Option<u64> {
        step.strip_prefix("task-")?.parse().ok()
    }
}

impl TaskKind {
    /// Two tasks touch the same things: a deletion must not overtake an application of the same
    /// token.
    pub fn overlaps(&self, other: &Self) -> bool {
        self == other
            || (self.is_of_requests() && other.is_of_requests())
            || self.tokens().iter().any(|token| other.tokens().contains(token))
    }

    /// The bootstrap tokens it touches.
    pub fn tokens(&self) -> &[TokenId] {
        match self {
            Self::ApplyTokens(tokens) | Self::DeleteTokens(tokens) => tokens,
            Self::UploadCertificates
            | Self::ListEtcdMembers(_)
            | Self::ObserveRequests { .. }
            | Self::ConcludeRequests(_)
            | Self::RestoreRenewals
            | Self::ConfirmEndpoint(_) => &[],
        }
    }

    /// It is about certificate requests: looking and answering go one after the other.
    #[must_use]
    pub fn is_of_requests(&self) -> bool {
        matches!(self, Self::ObserveRequests { .. } | Self::ConcludeRequests(_))
    }

    /// A custodian that has left it alone for this long, milliseconds, may be off: another takes
    /// over. A kubelet waits five minutes for its certificate.
    #[must_use]
    pub fn patience_ms(&self) -> u64 {
        if self.is_of_requests() { limits::REQUESTS_PATIENCE_MS } else { limits::TASK_PATIENCE_MS }
    }
}
