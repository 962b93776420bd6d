//! The status of the leader's link to a cluster's API, and the decisions on the cluster's CSRs.

use serde::{Deserialize, Serialize};

use crate::{Digest, TokenId};

/// The condition of the leader's link to a cluster's API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LinkCondition {
    /// The API server responds and authorises the leader's requests.
    Connected,
    /// No address responds in time.
    Unreachable,
    /// The server's certificate is not from the cluster's CA.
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

/// The last known status of the link to a cluster's API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkStatus {
    /// The condition of the link.
    pub condition: LinkCondition,
    /// The route of a connected link, or the error.
    pub message: String,
    /// When the link entered this condition, in Unix milliseconds.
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
    /// Whether the CSR was approved. Otherwise it was denied or is still held.
    pub approved: bool,
    /// When the CSR was last evaluated, in Unix milliseconds.
    pub at_ms: u64,
    /// The CSR's stage in strict mode.
    pub hold: Hold,
}

/// The stage of a CSR in strict mode. The transitions are in `csr/strict.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hold {
    /// The cluster is not in strict mode, or the CSR was denied.
    #[default]
    NotHeld,
    /// The machine has not yet reported that its kubelet is starting.
    AwaitingKubelet,
    /// The kubelet has a few seconds to submit its own CSR, in case this one is from someone else.
    GracePeriod,
    /// The token is deleted, but API servers may still accept it from their caches.
    TokenRevoked,
    /// The CSR was the token's only one, and was approved.
    Approved,
}

impl Hold {
    /// Checks whether the CSR is still held, and so neither approved nor denied.
    #[must_use]
    pub fn is_waiting(self) -> bool {
        match self {
            Self::AwaitingKubelet | Self::GracePeriod | Self::TokenRevoked => true,
            Self::NotHeld | Self::Approved => false,
        }
    }
}
