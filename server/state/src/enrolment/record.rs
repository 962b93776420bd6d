//! Enrolment tokens (Muster's own) and bootstrap tokens (Kubernetes').

pub(crate) mod device_key;
pub mod removed_node;

use serde::{Deserialize, Serialize};

use crate::record::{CsrRecord, Role, SealedSecret};
use crate::{
    ClusterId, Digest, NodeId, NodeName, TokenId,
    facts::Selector,
    message::{Message, msg},
};

/// A token that admits machines, or adds them to the approval queue. Only the hash of its public
/// key is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EnrolmentToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// The cluster that the token enrols machines into.
    pub cluster: ClusterId,
    /// The pool that the token enrols machines into.
    pub pool: String,
    /// The node name that the token is bound to, if any.
    pub node_name: Option<NodeName>,
    /// The selector that a machine must match to use the token.
    pub selector: Selector,
    /// When the token was created, in Unix milliseconds.
    pub created_ms: u64,
    /// When the token expires, in Unix milliseconds.
    pub expires_ms: u64,
    /// The maximum number of uses.
    pub uses: u32,
    /// The nodes that have used the token, in order.
    pub used_by: Vec<NodeId>,
    /// When the token was revoked, in Unix milliseconds.
    pub revoked_ms: Option<u64>,
    /// The number of times that the token was presented after it was spent, expired or revoked.
    pub misuses: u32,
}

/// The status of an enrolment token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenStatus {
    /// The token has uses left and has not expired.
    Live,
    /// The token has no uses left.
    Spent,
    /// The token has expired.
    Expired,
    /// The token was revoked.
    Revoked,
}

impl EnrolmentToken {
    /// Returns the token's status at `now_ms`.
    pub fn approval_status(&self, now_ms: u64) -> TokenStatus {
        if self.revoked_ms.is_some() {
            TokenStatus::Revoked
        } else if self.used_by.len() >= self.uses as usize {
            TokenStatus::Spent
        } else if now_ms >= self.expires_ms {
            TokenStatus::Expired
        } else {
            TokenStatus::Live
        }
    }
}

/// The purpose of a bootstrap token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// The token is for the join of this node, which Muster manages. It has only the authentication
    /// usage.
    Node(NodeId),
    /// A `kubeadm join` command issued to a user. The token has the signing and authentication
    /// usages.
    JoinCommand(Role),
    /// A `kubeadm join` command that is valid only for the given node name.
    NamedJoinCommand(Role, NodeName),
    /// A `kubeadm join` command that uses a downloaded discovery file, optionally bound to a node
    /// name. The token has only the authentication usage.
    FileJoinCommand(Role, Option<NodeName>),
}

impl Purpose {
    /// Returns the managed node that the token was created for, if any.
    #[must_use]
    pub fn node(&self) -> Option<&NodeId> {
        match self {
            Self::Node(node) => Some(node),
            Self::JoinCommand(_) | Self::NamedJoinCommand(..) | Self::FileJoinCommand(..) => None,
        }
    }

    /// Returns the role that a machine joins with, if the token is for a join command.
    #[must_use]
    pub fn join_command_role(&self) -> Option<Role> {
        match self {
            Self::Node(_) => None,
            Self::JoinCommand(role) | Self::NamedJoinCommand(role, _) | Self::FileJoinCommand(role, _) => Some(*role),
        }
    }

    /// Returns the node name that the token's join command is bound to, if any.
    #[must_use]
    pub fn join_command_name(&self) -> Option<&NodeName> {
        match self {
            Self::Node(_) | Self::JoinCommand(_) | Self::FileJoinCommand(_, None) => None,
            Self::NamedJoinCommand(_, name) | Self::FileJoinCommand(_, Some(name)) => Some(name),
        }
    }
}

/// The lifecycle state of a bootstrap token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BootstrapTokenState {
    /// The token was generated, but its Secret has not been created yet.
    Minted,
    /// The token's Secret exists in the cluster.
    Present,
    /// The token is no longer needed, and its Secret must be deleted.
    Ending,
    /// The token's Secret no longer exists.
    Deleted,
}

/// A difference between a bootstrap token's Secret and Muster's record of the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TokenDifference {
    /// The Secret is missing, although the token has neither expired nor been revoked.
    Missing,
    /// A Secret with the token's name exists, but Muster did not create it.
    Foreign,
    /// The Secret exists, but `cluster-info` has no valid signature for the token, so discovery
    /// with it would hang.
    Unsigned,
    /// The Secret exists, but `cluster-info` cannot be read to check the signature.
    Unreadable,
    /// The Secret still existed after the token had expired or been revoked, and has now been
    /// deleted.
    LeftOver,
}

impl TokenDifference {
    /// Returns a human-readable description of the difference.
    #[must_use]
    pub fn description(self) -> Message {
        match self {
            Self::Missing => msg::token_secret_missing(),
            Self::Foreign => msg::token_secret_foreign(),
            Self::Unsigned => msg::token_unsigned(),
            Self::Unreadable => msg::token_signature_unreadable(),
            Self::LeftOver => msg::token_secret_left_over(),
        }
    }
}

/// A Kubernetes bootstrap token that Muster generated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapToken {
    /// The token's public ID (6 characters).
    pub id: TokenId,
    /// The cluster that the token belongs to.
    pub cluster: ClusterId,
    /// The node or join command that the token is for.
    pub purpose: Purpose,
    /// The token's secret, sealed.
    pub secret: SealedSecret,
    /// When the token was generated, in Unix milliseconds.
    pub created_ms: u64,
    /// The token's lifetime in milliseconds, counted from when its Secret is created.
    pub ttl_ms: u64,
    /// When the token expires, in Unix milliseconds.
    pub expires_ms: u64,
    /// The token's lifecycle state.
    pub state: BootstrapTokenState,
    /// The last observed difference between the Secret and this record, if any.
    pub differs: Option<TokenDifference>,
    /// When the Secret was recorded as deleted, in Unix milliseconds. 0 if it was not.
    pub deleted_ms: u64,
    /// The token's new expiry while a renewal is being written to its Secret, in Unix milliseconds,
    /// or 0 if there is no renewal. It becomes `expires_ms` once the write succeeds.
    pub renewal_ms: u64,
    /// The CSRs that were submitted with this token, oldest first. Recorded only if the token
    /// belongs to a join command for a specific node name.
    pub requests: Vec<CsrRecord>,
    /// The number of kubelet client certificates that Muster has issued directly to this token's
    /// node, or `None` if the kubelet uses TLS bootstrapping. If set, every CSR submitted with this
    /// token is denied.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub kubelet_certificates: Option<u32>,
}

impl BootstrapTokenState {
    /// Checks whether the token's Secret should exist in the cluster.
    #[must_use]
    pub fn is_wanted(self) -> bool {
        match self {
            Self::Minted | Self::Present => true,
            Self::Ending | Self::Deleted => false,
        }
    }
}

impl BootstrapToken {
    /// Checks whether the token's Secret exists in the cluster and has not expired.
    pub fn is_live(&self, now_ms: u64) -> bool {
        self.state == BootstrapTokenState::Present && now_ms < self.expires_ms
    }
}
