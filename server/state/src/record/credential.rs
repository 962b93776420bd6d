//! Enrolment tokens (Muster's own) and bootstrap tokens (Kubernetes').

use serde::{Deserialize, Serialize};

use super::{JudgedRequest, Role, SealedSecret};
use crate::{ClusterId, Digest, NodeId, NodeName, TokenId, facts::Selector};

/// Admits machines, or gets them into the queue. Only its hash is known here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EnrolmentToken {
    /// Public part.
    pub id: TokenId,
    /// SHA-256 of its public key.
    pub key_sha256: Digest,
    /// The cluster it is for.
    pub cluster: ClusterId,
    /// The pool it is for.
    pub pool: String,
    /// The one node it admits.
    pub node_name: Option<NodeName>,
    /// Machines it is for.
    pub selector: Selector,
    /// When it was made.
    pub created_ms: u64,
    /// When it runs out.
    pub expires_ms: u64,
    /// How often it may be used.
    pub uses: u32,
    /// By whom it was used, in order.
    pub used_by: Vec<NodeId>,
    /// When it was revoked.
    pub revoked_ms: Option<u64>,
    /// How often somebody else came with it after it was used up or ended.
    pub misuses: u32,
}

/// Whether an enrolment token can still be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenStanding {
    /// It lets machines in: uses are left, and its time is not over.
    Live,
    /// All uses are used.
    Spent,
    /// Its time is over.
    Expired,
    /// An operator took it back.
    Revoked,
}

impl EnrolmentToken {
    /// Its standing at a time.
    pub fn standing(&self, now_ms: u64) -> TokenStanding {
        if self.revoked_ms.is_some() {
            TokenStanding::Revoked
        } else if self.used_by.len() >= self.uses as usize {
            TokenStanding::Spent
        } else if now_ms >= self.expires_ms {
            TokenStanding::Expired
        } else {
            TokenStanding::Live
        }
    }
}

/// What a bootstrap token is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// One node's join: usage authentication only.
    Node(NodeId),
    /// A printed `kubeadm join` line: usages signing and authentication.
    JoinCommand(Role),
    /// The same for a machine that joins as this node and no other.
    NamedJoinCommand(Role, NodeName),
    /// A printed line whose machine finds the cluster in a file that it fetches, as this node if
    /// one is named: usage authentication only.
    FileJoinCommand(Role, Option<NodeName>),
}

impl Purpose {
    /// The node it was made for.
    #[must_use]
    pub fn node(&self) -> Option<&NodeId> {
        match self {
            Self::Node(node) => Some(node),
            Self::JoinCommand(_) | Self::NamedJoinCommand(..) | Self::FileJoinCommand(..) => None,
        }
    }

    /// What a machine joins as with a join line of that token.
    #[must_use]
    pub fn line_role(&self) -> Option<Role> {
        match self {
            Self::Node(_) => None,
            Self::JoinCommand(role) | Self::NamedJoinCommand(role, _) | Self::FileJoinCommand(role, _) => Some(*role),
        }
    }

    /// The node that a join line of that token is for.
    #[must_use]
    pub fn line_name(&self) -> Option<&NodeName> {
        match self {
            Self::Node(_) | Self::JoinCommand(_) | Self::FileJoinCommand(_, None) => None,
            Self::NamedJoinCommand(_, name) | Self::FileJoinCommand(_, Some(name)) => Some(name),
        }
    }
}

/// Where a bootstrap token is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BootstrapTokenState {
    /// Made, not yet known to the cluster.
    Minted,
    /// A Secret of the cluster.
    Present,
    /// No longer needed; to be deleted from the cluster.
    Ending,
    /// Gone from the cluster.
    Deleted,
}

/// How a cluster differs from the record of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TokenDifference {
    /// Its Secret is gone, although it has not run out and nobody has ended it here.
    Missing,
    /// A Secret of its name exists, but Muster did not create it.
    Foreign,
    /// Its Secret exists, but `cluster-info` has no valid signature for it, so discovery with it
    /// would hang.
    Unsigned,
    /// Its Secret is there, and `cluster-info` can't be read to see whether it is signed.
    Unreadable,
    /// Its Secret was still there after it had ended, and has been deleted now.
    LeftOver,
}

impl TokenDifference {
    /// In a sentence.
    #[must_use]
    pub fn sentence(self) -> &'static str {
        match self {
            Self::Missing => "it is gone from the cluster",
            Self::Foreign => "a Secret of its name is in the cluster that is none of Muster's",
            Self::Unsigned => "it is not signed in cluster-info: does the controller manager run bootstrapsigner?",
            Self::Unreadable => "it is not known to be signed, because the link can't read cluster-info",
            Self::LeftOver => "it was still in the cluster and has been deleted now",
        }
    }
}

/// A Kubernetes bootstrap token that Muster made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapToken {
    /// Public part (6 characters).
    pub id: TokenId,
    /// The cluster it is for.
    pub cluster: ClusterId,
    /// The node or join command that the token is for.
    pub purpose: Purpose,
    /// The secret part, sealed.
    pub secret: SealedSecret,
    /// When it was made.
    pub created_ms: u64,
    /// Its lifetime from the moment it is applied.
    pub ttl_ms: u64,
    /// When it runs out.
    pub expires_ms: u64,
    /// Where it is in its life.
    pub state: BootstrapTokenState,
    /// How the cluster last differed from this record.
    pub differs: Option<TokenDifference>,
    /// When it was noted as gone from its cluster; 0: it was not.
    pub deleted_ms: u64,
    /// The later expiry that is being written to its Secret. It becomes `expires_ms` once that is
    /// done. 0: none.
    pub renewal_ms: u64,
    /// For a join line with a name: the certificate requests made with it, oldest first.
    pub requests: Vec<JudgedRequest>,
    /// For a node's token: how many kubelet certificates were issued in its attempt. If set, every
    /// CSR made with the token is denied. `None`: the kubelet submits a CSR.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub kubelet_certificates: Option<u32>,
}

impl BootstrapTokenState {
    /// It is a Secret of the cluster, or about to be.
    #[must_use]
    pub fn is_wanted(self) -> bool {
        match self {
            Self::Minted | Self::Present => true,
            Self::Ending | Self::Deleted => false,
        }
    }
}

impl BootstrapToken {
    /// Present in the cluster and not run out.
    pub fn is_live(&self, now_ms: u64) -> bool {
        self.state == BootstrapTokenState::Present && now_ms < self.expires_ms
    }
}
