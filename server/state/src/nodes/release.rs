//! Decides whether a node may receive secrets.
//!
//! Every command that releases a secret or a certificate to a node calls [`State::recipient`]. It is also the
//! only way to read a node's sealing key, so no server can encrypt a secret for a node without it.

use crate::{
    Bytes, Digest, NodeId, Refusal, State,
    message::{Message, msg},
    record::{Cluster, Node},
};

/// Proof that a node may receive secrets now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipient {
    sealing_key: Bytes,
}

impl Recipient {
    /// Returns the HPKE public key to which the node's secrets are sealed.
    pub fn sealing_key(&self) -> &[u8] {
        &self.sealing_key.0
    }
}

impl State {
    /// Authorises a release of secrets to the agent that has presented the identity `key` for a node.
    ///
    /// # Errors
    /// Fails if the node is locked or not approved, `key` is not its current one, or its secrets are withheld.
    pub fn recipient(&self, id: &NodeId, key: &Digest) -> Result<Recipient, Refusal> {
        let node = self.node(id)?;
        node.check_unlocked()?;
        node.check_approved()?;
        if !node.has_verified_key() || node.identity.key != *key {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        match self.why_secrets_are_withheld(node) {
            Some(problem) => Err(Refusal::WrongPhase { phase: node.phase, problem }),
            None => Ok(Recipient { sealing_key: node.identity.sealing_key.clone() }),
        }
    }

    /// Returns why an unlocked node gets no secrets now, if there is a reason.
    pub fn why_secrets_are_withheld(&self, node: &Node) -> Option<Message> {
        let suspicion = self.why_release_needs_consent(node).map(|why| msg::secrets_need_consent(&why, &node.id));
        suspicion.or_else(|| (self.forced_renewals_left(node) > 0).then(msg::secrets_need_new_keys))
    }

    /// Returns why a node gets no secrets until a user unlocks it, if there is a reason.
    pub fn why_release_needs_consent(&self, node: &Node) -> Option<Message> {
        // A restore, which an administrator has confirmed, moves the control planes' keys aside.
        let is_expected = self.cluster_of(node).is_some_and(Cluster::is_restoring);
        let has_reverted = node.preflight.as_ref().is_some_and(|it| it.control_plane_pki < node.pki_reached);
        if node.instances.returns > 0 {
            Some(msg::duplicate_agent_seen())
        } else {
            (has_reverted && node.has_joined() && !is_expected).then(msg::key_revision_reverted)
        }
    }
}
