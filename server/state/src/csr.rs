//! Decides which of a cluster's certificate signing requests (CSRs) to approve, as a pure function
//! of the state and the request.
//!
//! The content of a CSR is untrusted. Decisions rest on the requester that the API server
//! authenticated, and on the state's record of that token or node. The Kubernetes names come from
//! pkg/apis/certificates/helpers.go.

pub(crate) mod commands;
mod judge;
pub(crate) mod messages;
mod serving_addresses;
mod strict;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    NodeId, TokenId, limits,
    message::Message,
    record::{Hold, Role},
};

pub use serving_addresses::ServingAddresses;
pub use strict::NextAction;

/// The signer of kubelet client certificates.
pub const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// The signer of kubelet serving certificates.
pub const SERVING_SIGNER: &str = "kubernetes.io/kubelet-serving";
/// The user name prefix of bootstrap tokens.
const TOKEN_USER: &str = "system:bootstrap:";
/// The user name prefix of kubelets.
pub const NODE_USER: &str = "system:node:";
/// The group of kubelets, and the organisation in their certificates.
pub const NODES: &str = "system:nodes";

/// A CSR as reported by the API server, with the parsed content of its PKCS#10 request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CsrClaim {
    /// `spec.signerName`.
    pub signer: String,
    /// `spec.username`: the user that the API server authenticated.
    pub user: String,
    /// `spec.groups`: the groups of the authenticated user.
    pub groups: BTreeSet<String>,
    /// `spec.usages`.
    pub usages: BTreeSet<String>,
    /// The content of the PKCS#10 request. `None` if it is malformed or its signature is invalid.
    pub content: Option<CsrContent>,
    /// Whether the cluster already has a Ready Node with the name that the CSR requests. Checked
    /// only if the CSR's token belongs to a join command for a specific node name.
    pub node_is_ready: bool,
}

/// The names that a PKCS#10 request asks to have certified.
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
    /// Everything else in the request: other parts of the subject, other names, other extensions
    /// and attributes.
    pub others: Vec<String>,
}

/// The decision on a CSR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CsrDecision {
    /// The CSR is approved.
    Approve,
    /// The CSR is denied, for the given reason.
    Deny(Message),
    /// A user must decide on the CSR, for the given reason.
    Wait(Message),
    /// Muster is not responsible for the CSR.
    Ignore,
    /// The CSR is valid, but its approval is delayed to detect a second use of its bootstrap token.
    /// The message says what Muster is waiting for.
    Hold(Message),
}

/// A CSR decision, with the node and token that it concerns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Judgement {
    pub(crate) decision: CsrDecision,
    pub(crate) node: Option<NodeId>,
    pub(crate) token: Option<TokenId>,
    /// Whether the bootstrap token appears to be stolen.
    pub(crate) stolen: bool,
    /// The stage of the CSR's approval delay, which applies if the cluster uses strict CSR
    /// approval.
    pub(crate) hold: Hold,
}

/// Returns the group that a node's bootstrap token authenticates as.
#[must_use]
pub fn bootstrap_group(cluster: &str, role: Role) -> String {
    format!("system:bootstrappers:muster:{cluster}:{role}")
}

impl CsrClaim {
    /// Truncates the CSR's fields to the state's size limits. A CSR that is larger than any
    /// legitimate one is treated as unreadable, so that it cannot bloat the Raft log.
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
