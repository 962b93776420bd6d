use serde::{Deserialize, Serialize};

use crate::{
    Digest, NodeId, NodeName, Refusal, State, limits,
    message::{Message, msg},
    state::Context,
};

/// Authorises and audits one client certificate for the kubelet of a node that is starting its
/// join. A voter unseals the cluster's CA key only after this command is committed. Replies with
/// the node's name, from which the voter builds the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueKubeletCertificate {
    /// The node.
    pub node: NodeId,
    /// The join attempt that the agent is working on.
    pub attempt: u32,
    /// Fingerprint of the node's identity key, which signed the request.
    pub identity_key: Digest,
    /// SHA-256 of the SPKI of the kubelet's key.
    pub kubelet_key: Digest,
    /// When the certificate expires, in Unix milliseconds.
    pub not_after_ms: u64,
    /// SPIFFE ID of the voter that signs.
    pub caller: String,
}

impl IssueKubeletCertificate {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<NodeName, Refusal> {
        let node = state.node(&self.node)?;
        let wrong = |problem: Message| Refusal::WrongPhase { phase: node.phase, problem };
        node.check_unlocked()?;
        let name = node.placement().ok_or_else(|| wrong(msg::node_not_approved()))?.name.clone();
        if !node.owns_key(&self.identity_key) {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        let step = node.current_step().filter(|step| step.kind.begins_join() && step.is_open());
        if node.attempt != self.attempt || !step.is_some_and(|step| state.is_due(node, step)) {
            return Err(wrong(msg::not_at_first_step()));
        }
        let token = node.bootstrap_token.as_ref().and_then(|id| state.bootstrap_tokens.get(id));
        let token = token.filter(|token| token.is_live(context.now_ms));
        let token = token.ok_or_else(|| wrong(msg::bootstrap_token_invalid()))?;
        let issued = token.kubelet_certificates.ok_or_else(|| wrong(msg::kubelet_must_submit_csr()))?;
        // kubeadm makes the same check, but only after the machine has the certificate.
        if node.api.iter().flat_map(|seen| &seen.node).any(|seen| seen.ready) {
            return Err(Refusal::Exists { kind: msg::kind_ready_node(), name: name.to_string() });
        }
        if issued as usize >= limits::KUBELET_CERTIFICATES_MAX {
            return Err(Refusal::full(msg::kubelet_certificates_per_attempt(), limits::KUBELET_CERTIFICATES_MAX));
        }
        let id = token.id.clone();
        state.bootstrap_tokens.entry(id).and_modify(|token| token.kubelet_certificates = Some(issued + 1));
        state.changes.push(crate::Change::Other);
        Ok(name)
    }
}
