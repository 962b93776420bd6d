//! Enrolment tokens for the nodes that are listed in a cluster file. The command that applies the
//! file also creates the tokens, so both take effect atomically.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{Admission, ClusterSpec};
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Digest, NodeName, Refusal, State, TokenId, limits, message::msg, record::TokenStatus};

/// Enrolment tokens for pools with `admission: bound`, in which each listed node needs its own
/// token. Nodes that have already enrolled get no token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeTokens {
    /// The tokens, at most one per node.
    pub tokens: Vec<NodeToken>,
    /// The lifetime of the tokens, in milliseconds.
    pub ttl_ms: u64,
    /// Whether a new token replaces a node's existing valid token. If `false`, the existing token
    /// is kept and the new one is discarded.
    pub replace: bool,
}

/// A single-use enrolment token for one node. Only its creator knows the secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeToken {
    /// The name of the node.
    pub node: NodeName,
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
}

impl State {
    /// Returns a cluster's live enrolment tokens that are bound to a node, by node name.
    #[must_use]
    pub fn live_node_tokens(&self, cluster: &ClusterId, now_ms: u64) -> BTreeMap<NodeName, Vec<TokenId>> {
        let mut found = BTreeMap::<_, Vec<_>>::new();
        for token in self.enrolment_tokens_of(cluster) {
            if let Some(node) = token.node_name.clone().filter(|_| token.approval_status(now_ms) == TokenStatus::Live) {
                found.entry(node).or_default().push(token.id.clone());
            }
        }
        found
    }

    /// Checks that all of the given tokens can be stored.
    pub(crate) fn check_node_tokens(&self, spec: &ClusterSpec, given: &NodeTokens) -> Result<(), Refusal> {
        let (named, mut seen) = (spec.nodes_by_name(), BTreeSet::new());
        for NodeToken { node, id, .. } in &given.tokens {
            if named.get(node).is_none_or(|(pool, _)| spec.admission(pool) != Admission::Bound) {
                return Err(Refusal::invalid("tokens", msg::node_not_in_bound_pool(&node)));
            }
            if !seen.insert(node.as_str()) || !seen.insert(id.as_str()) || self.is_token_id_taken(id) {
                return Err(Refusal::Exists { kind: "token".into(), name: id.to_string() });
            }
        }
        let limit = limits::ENROLMENT_TOKENS_MAX;
        if self.enrolment_tokens.len().saturating_add(given.tokens.len()) > limit && !given.tokens.is_empty() {
            return Err(Refusal::Full { what: msg::enrolment_tokens(), limit: limit as u64 });
        }
        Ok(())
    }
}
