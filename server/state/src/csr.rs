//! Which certificate requests of a cluster are to be approved: a pure function of the state and the
//! request.
//!
//! The content of a request is only a claim. What counts is the requester that the API server
//! authenticated, and what the state knows about that token or node. Kubernetes' names are those of
//! pkg/apis/certificates/helpers.go.

mod judge;
mod strict;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    NodeId, TokenId, limits,
    record::{Hold, Role},
};

pub use strict::NextAction;

/// The signer of kubelet client certificates.
pub const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// The signer of kubelet serving certificates.
pub const SERVING_SIGNER: &str = "kubernetes.io/kubelet-serving";
/// What the user name of a bootstrap token begins with.
const TOKEN_USER: &str = "system:bootstrap:";
/// What the user name of a kubelet begins with.
pub const NODE_USER: &str = "system:node:";
/// The group of kubelets, and the organisation in their certificates.
pub const NODES: &str = "system:nodes";

/// A certificate request as the API server tells of it, and what is in its PKCS#10.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CsrClaim {
    /// `spec.signerName`.
    pub signer: String,
    /// `spec.username`: who the API server has authenticated.
    pub user: String,
    /// `spec.groups`, likewise.
    pub groups: BTreeSet<String>,
    /// `spec.usages`.
    pub usages: BTreeSet<String>,
    /// What the PKCS#10 asks for; `None` if it is malformed or its signature is wrong.
    pub content: Option<CsrContent>,
    /// A Node with the name of the request's join line exists and is Ready. Checked only for
    /// requests from such lines.
    pub node_is_ready: bool,
}

/// What a PKCS#10 asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CsrContent {
    /// Common names of the subject, in order.
    pub common_names: Vec<String>,
    /// Organisations of the subject, in order.
    pub organizations: Vec<String>,
    /// DNS names.
    pub dns_names: Vec<String>,
    /// IP addresses, as text.
    pub addresses: Vec<String>,
    /// What else is in it: other parts of the subject, other names, other extensions and
    /// attributes.
    pub others: Vec<String>,
}

/// What is to happen to a certificate request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CsrDecision {
    /// Approve it.
    Approve,
    /// Deny it, for this reason.
    Deny(String),
    /// A person has to decide, for this reason.
    Wait(String),
    /// It is none of Muster's business.
    Ignore,
    /// The request is valid, but is held until it is certain that nobody else has its token. The
    /// text says what it waits for.
    Hold(String),
}

/// A decision and whom it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Judgement {
    pub(crate) decision: CsrDecision,
    pub(crate) node: Option<NodeId>,
    pub(crate) token: Option<TokenId>,
    /// Somebody else has the token, too.
    pub(crate) stolen: bool,
    /// The request's stage in strict mode.
    pub(crate) hold: Hold,
}

/// The group that a node's bootstrap token authenticates as.
#[must_use]
pub fn bootstrap_group(cluster: &str, role: Role) -> String {
    format!("system:bootstrappers:muster:{cluster}:{role}")
}

impl CsrClaim {
    /// The claim within the state's size limits. A request that is larger than any honest one is
    /// treated as unreadable, so that nobody can bloat a command.
    #[must_use]
    pub fn bounded(mut self) -> Self {
        if !self.is_bounded() {
            let clip = |text: &String| limits::clip_to(text, limits::CLAIM_MAX);
            let some = |texts: &BTreeSet<String>| texts.iter().take(limits::CSR_TEXTS_MAX).map(clip).collect();
            (self.signer, self.user, self.content) = (clip(&self.signer), clip(&self.user), None);
            (self.groups, self.usages) = (some(&self.groups), some(&self.usages));
        }
        self
    }

    pub(crate) fn is_bounded(&self) -> bool {
        let content = self.content.iter().flat_map(|content| {
            let names = content.common_names.iter().chain(&content.organizations);
            names.chain(&content.dns_names).chain(&content.addresses).chain(&content.others)
        });
        let mut texts = [&self.signer, &self.user].into_iter().chain(&self.groups).chain(&self.usages).chain(content);
        texts.clone().count() <= limits::CSR_TEXTS_MAX && texts.all(|text| text.len() <= limits::CLAIM_MAX)
    }
}
