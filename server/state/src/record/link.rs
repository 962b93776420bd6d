//! A cluster's own API as the leader's link to it sees it.

use serde::{Deserialize, Serialize};

use crate::{Digest, TokenId};

/// How the link is: a closed list of words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LinkCondition {
    /// The API server answers, and lets the leader do what it has to.
    Connected,
    /// No address answers, or not in time.
    Unreachable,
    /// The server does not present a certificate of the cluster's CA.
    Untrusted,
    /// The API server does not know who calls (401).
    Unauthorized,
    /// The API server does not let the leader do something (403).
    Forbidden,
    /// The API server asks for patience (429).
    Throttled,
    /// It answers with errors of its own, or with what can't be read.
    Failing,
    /// Muster has neither the cluster's CA key nor a kubeconfig.
    NoKey,
}

/// What was last known of the link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkStatus {
    /// In a word.
    pub condition: LinkCondition,
    /// The route of a connected link, or the error.
    pub message: String,
    /// Since when the link has been in this condition.
    pub since_ms: u64,
    /// Whether everybody may read `kube-public/cluster-info`; `None` while that is not known.
    pub cluster_info_public: Option<bool>,
}

/// What became of a node's certificate request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JudgedRequest {
    /// uid of the request's object.
    pub uid: String,
    /// Name of the object.
    pub name: String,
    /// SHA-256 of the PKCS#10.
    pub digest: Digest,
    /// The bootstrap token it came with; `None` for a kubelet's serving certificate.
    pub token: Option<TokenId>,
    /// It was approved; otherwise denied, or still held.
    pub approved: bool,
    /// When it was judged last.
    pub at_ms: u64,
    /// Its stage in strict mode.
    pub hold: Hold,
}

/// The state of a request in strict mode; the transitions are in `csr/strict.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hold {
    /// The cluster is not strict, or the request was denied.
    #[default]
    NotHeld,
    /// Its machine has not said yet that its kubelet starts.
    AwaitingKubelet,
    /// The kubelet has some seconds to send its own request, if this is another's.
    GracePeriod,
    /// Its token is deleted, and API servers may still accept it from their caches.
    TokenRevoked,
    /// It was the only one, and was approved.
    Approved,
}

impl Hold {
    /// Whether it is neither approved nor denied yet.
    #[must_use]
    pub fn is_waiting(self) -> bool {
        match self {
            Self::AwaitingKubelet | Self::GracePeriod | Self::TokenRevoked => true,
            Self::NotHeld | Self::Approved => false,
        }
    }
}
