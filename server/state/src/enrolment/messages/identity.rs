//! Messages about node identities and device keys.

use crate::message::messages;

messages! {
    identity_key() = "the identity key";
    expired_certificate_replaced() =
        "the node's certificate had expired; the node proved that it holds its key, and received a new certificate";
    key_on_other_hardware(differs) =
        "its key was used on other hardware ({differs}). If the board was changed or the disk was moved, unlock the \
         node; if the disk was copied, first run `muster-agent reset` on the machine with the copy";
    on_hosts(first, second) = "on hosts {first:?} and {second:?}";
    agents_share_key(hosts) =
        "two agents use its key at the same time, {hosts}: stop one of them, or run `muster-agent reset` on the \
         cloned machine";
    agents_may_share_key(hosts) = "two agents seem to use its key, {hosts}";
    old_key_reused() =
        "a key from an earlier generation of the node's identity was used again: the key was copied, or the disk was \
         restored; if the disk was restored, remove the node and approve its machine again";
    old_key_reused_with_device_key() =
        "a key from an earlier generation of the node's identity was used again: a second machine has its device key, \
         or has copied the node's other keys. Remove the node, and see docs/provisioning/diskless.md";
    previous_keys_used() = "a machine used the node's previous keys";
    identity_renewed(generation) = "identity renewed to generation {generation}";
    firmware_key_bound(key) = "firmware device key {key} was bound to the node";
    renewal_needs_new_key() = "a certificate renewal needs a new key";
    conflicting_renewals() =
        "two requests to renew the same node identity used different new keys: the node's key was copied";
    device_key_signature_missing() =
        "the request is not signed by this node's device key: see the agent's log. If the TPM was cleared or \
         replaced, remove the node and approve the machine again";
    device_key_shared(label) = "{label} has the same device key";
    device_key_used_concurrently(copy) = "machine {copy} used the key while this node was running";
    device_key_copied(evidence) =
        "its device key was copied: {evidence}. The node no longer rejoins automatically; give each machine its own \
         key (docs/provisioning/diskless.md)";
}
