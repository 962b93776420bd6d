//! The status of the leader's connection to a cluster's API, and the decisions on the cluster's
//! CSRs.

use serde::{Deserialize, Serialize};

use crate::{Digest, TokenId};

/// The condition of the leader's connection to a cluster's Kubernetes API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LinkCondition {
    /// The API server responds and authorises the leader's requests.
    Connected,
    /// None of the API server addresses responds in time.
    Unreachable,
    /// The API server's certificate was not issued by the cluster's CA.
    Untrusted,
    /// The API server rejects the leader's credentials (401).
    Unauthorized,
    /// The API server forbids one of the leader's requests (403).
    Forbidden,
    /// The API server is rate-limiting the leader (429).
    Throttled,
    /// The API server returns server errors or unreadable responses.
    Failing,
    /// Muster has neither the cluster's CA key nor a kubeconfig.
    NoKey,
}

/// The last known status of the leader's connection to a cluster's Kubernetes API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkStatus {
    /// The condition of the connection to the cluster's API.
    pub condition: LinkCondition,
    /// How the leader reaches the cluster's API if it is connected, or else the connection error.
    pub message: String,
    /// When the connection entered its current condition, in Unix milliseconds.
    pub since_ms: u64,
    /// Whether `kube-public/cluster-info` is readable without authentication. `None` while that is
    /// unknown.
    pub cluster_info_public: Option<bool>,
}

/// The recorded decision on a CSR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CsrRecord {
    /// The UID of the CSR object.
    pub uid: String,
    /// The name of the CSR object.
    pub name: String,
    /// The SHA-256 of the PKCS#10 request.
    pub digest: Digest,
    /// The bootstrap token that authenticated the CSR. `None` if a kubelet used its own
    /// certificate.
    pub token: Option<TokenId>,
    /// Whether the CSR was approved. `false` if it was denied or its approval is still being
    /// delayed.
    pub approved: bool,
    /// When the CSR was last evaluated, in Unix milliseconds.
    pub at_ms: u64,
    /// The stage of the CSR's approval delay, which applies if the cluster uses strict CSR
    /// approval.
    pub hold: Hold,
}

/// The stage of a CSR's approval delay. With strict CSR approval, Muster delays approval until the
/// CSR's bootstrap token can no longer be used for a second CSR. The transitions are in
/// `csr/strict.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hold {
    /// The CSR's approval is not being delayed: the cluster does not use strict CSR approval, or
    /// the CSR was denied.
    #[default]
    NotHeld,
    /// The CSR's approval is delayed until the machine reports that its kubelet is starting.
    AwaitingKubelet,
    /// The CSR's approval is delayed for a few seconds to detect a stolen bootstrap token. If an
    /// attacker sent this CSR, the real kubelet's CSR arrives during the delay.
    GracePeriod,
    /// The CSR's bootstrap token is deleted, but API servers may still accept the token from their
    /// caches.
    TokenRevoked,
    /// The CSR was approved, because no other CSR was submitted with its bootstrap token.
    Approved,
}

impl Hold {
    /// Checks whether the CSR's approval is still being delayed, so that it is neither approved nor
    /// denied.
    #[must_use]
    pub fn is_waiting(self) -> bool {
        match self {
            Self::AwaitingKubelet | Self::GracePeriod | Self::TokenRevoked => true,
            Self::NotHeld | Self::Approved => false,
        }
    }
}
