use serde::{Deserialize, Serialize};

use crate::{
    CLOCK_TOLERANCE_MS, Digest, NodeId, Reason, Refusal, State,
    message::msg,
    record::Certificate,
    state::{Change, Context},
};

/// Stores the certificate for a node's key, unless one is already stored. Replies with the stored
/// certificate, which is the one to send to the node.
///
/// An expired certificate is replaced, for a machine that was powered off for days and enrols
/// again. So is a certificate that was dated by a clock that was ahead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueCertificate {
    /// The node.
    pub node: NodeId,
    /// The key that the certificate was issued for: the node's current or next key.
    pub key: Digest,
    /// The signed certificate.
    pub certificate: Certificate,
}

impl IssueCertificate {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<Certificate, Refusal> {
        let (node, wall_ms) = (state.node(&self.node)?, state.wall_ms(context.now_ms));
        node.check_unlocked()?;
        if !node.has_verified_key() {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        if node.placement().is_none() {
            let problem = msg::node_not_approved();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        let slot = if node.identity.key == self.key {
            &mut node.identity.certificate
        } else if let Some(next) = node.identity.next.as_mut().filter(|next| next.key == self.key) {
            &mut next.certificate
        } else {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        };
        let has_run_out = slot.take_if(|stored| stored.not_after_ms <= wall_ms).is_some();
        // All certificates have the same lifetime, so one that expires after a new one is not valid
        // yet. Half the clock tolerance allows for the delay between signing and this command.
        slot.take_if(|stored| {
            stored.not_after_ms.saturating_sub(self.certificate.not_after_ms) > CLOCK_TOLERANCE_MS / 2
        });
        let stored = slot.get_or_insert(self.certificate).clone();
        if has_run_out {
            let text = msg::expired_certificate_replaced();
            state.node_event(false, Reason::IdentityVerified, text, &self.node);
        }
        state.changes.push(Change::Node(self.node));
        Ok(stored)
    }
}
