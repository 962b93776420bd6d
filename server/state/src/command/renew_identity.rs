use serde::{Deserialize, Serialize};

use super::lock_node::lock_as_copied;
use crate::{
    Bytes, Digest, NodeId, Refusal, State, limits,
    message::msg,
    record::{NextIdentity, VerifiedDeviceKey},
    state::{Change, Context},
};

/// Registers a node's next identity key, and replies with the next generation. A second, different
/// key for the same generation locks the node, and the reply is then 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewIdentity {
    /// The node.
    pub node: NodeId,
    /// The node's current key.
    pub key: Digest,
    /// The node's current identity generation.
    pub generation: u64,
    /// The new key.
    pub new_key: Digest,
    /// The PKCS#10 request for the new key, as DER.
    pub csr: Bytes,
    /// The device key that signed the new key. A device key in firmware is bound together with the
    /// new key, because it is created only once the node's pool is known.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub device_key: Option<VerifiedDeviceKey>,
}

impl RenewIdentity {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<u64, Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        if node.placement().is_none() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::node_not_approved() });
        }
        if self.csr.0.len() > limits::CSR_MAX {
            return Err(Refusal::invalid("csr", msg::too_long(&limits::CSR_MAX)));
        }
        let identity = &node.identity;
        if identity.key != self.key {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        if identity.generation != self.generation {
            return Err(Refusal::WrongGeneration { given: self.generation, current: identity.generation });
        }
        let is_own_next = identity.next.as_ref().is_some_and(|next| next.key == self.new_key);
        if state.index.by_key(&self.new_key).is_some() && !is_own_next {
            return Err(Refusal::invalid("csr", msg::renewal_needs_new_key()));
        }
        if identity.next.as_ref().is_some_and(|next| next.key != self.new_key) {
            lock_as_copied(state, &self.node, msg::conflicting_renewals());
            return Ok(0);
        }
        state.check_device_key(node, self.device_key)?;
        let first = self.device_key.filter(|proved| proved.in_firmware && state.wants_firmware_key(node));
        let (key, csr) = (self.new_key, self.csr);
        let generation = state.change_node(&self.node, |node| {
            node.identity
                .next
                .get_or_insert(NextIdentity { key, csr, certificate: None, device_key: None })
                .device_key = first;
            node.identity.generation + 1
        })?;
        state.changes.push(Change::Node(self.node));
        Ok(generation)
    }
}
