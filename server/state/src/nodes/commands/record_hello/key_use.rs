//! Handles the use of a node's identity key: activates a renewed key, or detects a clone.

use crate::{
    Digest, NodeId, Reason, Refusal, State,
    audit::commands::Action,
    message::msg,
    nodes::commands::lock_as_copied,
    record::{Identity, VerifiedDeviceKey},
    state::Change,
};

/// The number of a node's previous identity keys that are kept, so that a clone using one of them
/// is detected.
pub(crate) const PREVIOUS_KEYS_KEPT: usize = 8;

/// Records that the node used `key`. A renewed key becomes the current key. A key that was already
/// replaced indicates a clone, so the node is locked (quarantined).
pub(crate) fn confirm_key(state: &mut State, id: &NodeId, key: &Digest) -> Result<(), Refusal> {
    let node = state.node(id)?;
    node.check_unlocked()?;
    if !node.has_verified_key() {
        return Err(Refusal::FactsChanged { what: msg::identity_key() });
    }
    node.check_approved()?;
    if node.identity.forced_renewal.retired.contains(key) {
        state.lock_as_contested(id);
        return Ok(());
    }
    if node.identity.previous.contains(key) {
        // A newer key has already been used, so this one comes from a clone or from a restored
        // disk.
        let reason = msg::old_key_reused();
        let of_device_key = msg::old_key_reused_with_device_key();
        let reason = if node.identity.device_key.is_some() { of_device_key } else { reason };
        state.mark_device_key_copied(id, msg::previous_keys_used());
        lock_as_copied(state, id, reason);
        return Ok(());
    }
    if node.identity.key == *key {
        return Ok(());
    }
    if node.identity.next.as_ref().is_none_or(|next| next.key != *key) {
        return Err(Refusal::FactsChanged { what: msg::identity_key() });
    }
    let first = node.identity.next.as_ref().and_then(|next| next.device_key).filter(|_| state.wants_firmware_key(node));
    let forced_renewal = state.forced_renewal_after_next(node);
    let generation = state.change_node(id, |node| {
        node.identity.forced_renewal = forced_renewal;
        activate_next_key(&mut node.identity)
    })?;
    if let Some(proved) = first {
        bind_firmware_key(state, id, proved)?;
    }
    state.node_event(false, Reason::IdentityRenewed, msg::identity_renewed(&generation), id);
    state.changes.push(Change::Node(id.clone()));
    Ok(())
}

/// Registers a device key that is stored in firmware as the node's device key.
///
/// Call this only when the node first uses its renewed identity key. The old identity key is
/// retired at that point, so a renewal by an attacker is detected when the real machine connects.
fn bind_firmware_key(state: &mut State, id: &NodeId, proved: VerifiedDeviceKey) -> Result<(), Refusal> {
    state.change_node(id, |node| node.identity.device_key = Some(proved.into()))?;
    state.bind_device_key(id);
    let node = state.node(id)?;
    if node.identity.device_key.is_some() {
        let by = msg::node_with_id(&node.label(), &id);
        let text = msg::firmware_key_bound(&proved.key);
        state.add_audit_record(Action::new(by, "RenewIdentity", text.clone()));
        state.node_event(false, Reason::IdentityVerified, text, id);
        state.refresh_node(id);
    }
    Ok(())
}

/// Makes the node's renewed identity key (`next`) its current key. Returns the new key generation.
fn activate_next_key(identity: &mut Identity) -> u64 {
    if let Some(next) = identity.next.take() {
        let old = std::mem::replace(&mut identity.key, next.key);
        identity.previous.push(old);
        // The retained keys cover 5 days. A machine with an older key is unknown to the fleet and
        // needs approval.
        let oldest = identity.previous.iter().position(|key| !identity.forced_renewal.retired.contains(key));
        if let Some(oldest) = oldest.filter(|_| identity.previous.len() > PREVIOUS_KEYS_KEPT) {
            identity.previous.remove(oldest);
        }
        identity.generation += 1;
        identity.csr = next.csr;
        identity.sealing_key = next.sealing_key;
        identity.certificate = next.certificate;
    }
    identity.generation
}
