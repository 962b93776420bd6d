//! A key of a node was used: a renewal takes effect, or a copy is noticed.

use crate::{
    Digest, NodeId, Reason, Refusal, State, command::lock_node::lock_as_copied, record::Identity, state::Change,
};

/// Keys of earlier generations that are remembered, to notice a copy.
pub(in crate::command) const PREVIOUS_KEPT: usize = 8;

/// That key of the node was used.
pub(in crate::command) fn confirm(state: &mut State, id: &NodeId, key: &Digest) -> Result<(), Refusal> {
    let node = state.node(id)?;
    if let Some(reason) = &node.locked {
        return Err(Refusal::Locked(reason.clone()));
    }
    if !node.is_proven() {
        return Err(Refusal::SeenDiffers { what: "the identity key".into() });
    }
    if node.placement().is_none() {
        return Err(Refusal::WrongPhase { phase: node.phase, problem: "it has not been admitted".into() });
    }
    if node.identity.previous.contains(key) {
        // The holder of a newer key has been seen: whoever shows the old one is a copy, or a disk
        // put back.
        let reason = "a key of an earlier generation was used again: the key was copied, or the disk was put back; then remove the node and approve \
                      its machine anew";
        lock_as_copied(state, id, reason);
        return Ok(());
    }
    if node.identity.key == *key {
        return Ok(());
    }
    if node.identity.next.as_ref().is_none_or(|next| next.key != *key) {
        return Err(Refusal::SeenDiffers { what: "the identity key".into() });
    }
    let generation = state.change_node(id, |node| succeed(&mut node.identity))?;
    state.node_event(false, Reason::IdentityRenewed, format!("identity renewed to generation {generation}"), id);
    state.changes.push(Change::Node(id.clone()));
    Ok(())
}

/// The next key takes the place of the present one. Gives the new generation.
fn succeed(identity: &mut Identity) -> u64 {
    if let Some(next) = identity.next.take() {
        let old = std::mem::replace(&mut identity.key, next.key);
        identity.previous.push(old);
        // That is five days. Whoever comes with an older key is nobody that the fleet knows, and
        // waits for an operator.
        if identity.previous.len() > PREVIOUS_KEPT {
            identity.previous.remove(0);
        }
        identity.generation += 1;
        identity.csr = next.csr;
        identity.certificate = next.certificate;
    }
    identity.generation
}
