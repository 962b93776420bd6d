//! Messages about certificate signing requests.

use crate::message::messages;

messages! {
    invalid_csr_uid() = "must be 1 to 256 characters";
    csr_needs_manual_approval(name, why) =
        "certificate request {name} needs manual approval: {why}; run `kubectl certificate approve {name}`";
    check_earlier_csr(name) =
        "check the request that was approved earlier: Node {name} may not be the intended machine";
    no_certificate_issued() = "no certificate was issued with the token";
    join_command_used_twice(id, name, csr, outcome) =
        "bootstrap token {id} of the join command for {name} was used twice: certificate request {csr} was denied and \
         the token is revoked; {outcome}";
    csr(name, uid, digest) = "certificate request {name} (uid {uid}, {digest})";
    csr_denied(what, why) = "{what} is denied: {why}";
    csr_held(what, why) = "{what} is held for later approval: {why}";
    csr_approved(what) = "{what} is approved";
    csr_events_suppressed(max) = "more than {max} certificate requests in a minute; further events are suppressed";
    csr_without_node_name() =
        "its bootstrap token was created without a node name, so Muster cannot match the request to a machine";
    csr_machine_unknown(id) = "the machine that was given bootstrap token {id} is no longer known";
    csr_machine_not_approved(id) = "the machine that was given bootstrap token {id} was not approved";
    csr_not_expected(name) = "Muster issues the kubelet certificate of {name}, so the node must not request one";
    second_csr_of_node(id) =
        "a second certificate request was made with bootstrap token {id}: either the kubelet restarted, or the token \
         was stolen. The token is revoked, and the join is retried with a new one";
    second_csr_of_join_command(id) = "a second certificate request was made with bootstrap token {id}";
    join_command_token_invalid(id, name) =
        "bootstrap token {id} of the join command for {name} has expired or was revoked";
    csr_name_taken(name, id) = "{name} is the name of node {id}, which joins with a token of its own";
    csr_node_is_ready(name) = "a Node {name} is already in the cluster and Ready";
    csr_node_locked(name) = "node {name} is locked";
    csr_name_revoked(name) = "node {name} was removed";
    csr_node_removed(name, reason) = "node {name} was removed ({reason})";
    csr_node_unknown(name) = "Muster has no node {name:?} in this cluster";
    csr_token_not_current(token, node) = "bootstrap token {token} is not the current token of node {node}";
    csr_node_not_joining(node) = "node {node} is not joining now";
    csr_unreadable() = "its PKCS#10 request is unreadable";
    csr_wrong_signer(signer, client_signer) = "its signer is {signer:?}, not {client_signer}";
    csr_wrong_groups() = "its requester has unexpected groups";
    csr_wrong_usages() = "its usages are not those of a kubelet's client certificate";
    csr_wrong_subject(user, nodes) = "its subject is not {user} in group {nodes}";
    csr_has_extensions() = "it requests subject alternative names or other extensions";
    csr_wrong_requester(user, nodes) = "its subject or its requester is not {user} in group {nodes}";
    csr_requests_too_much() = "it requests more than a kubelet serving certificate needs";
    csr_has_no_names() = "it has no DNS name or IP address";
    csr_wrong_dns_name(name, node) = "{name:?} is not the name of node {node}";
    csr_address_taken(address) = "address {address} belongs to the API server or to another node; if it is this node's own, declare it as the node's `address` in the cluster file";
    csr_address_unlisted(address, name) = "address {address} is not in the cluster file, and node {name} has not been its only holder since its approval";
    hold_until_kubelet_starts() = "its machine has not yet reported that its kubelet is starting";
    hold_until_token_revoked() = "its bootstrap token is about to be revoked";
    hold_until_caches_expire() = "its bootstrap token must first be deleted and expire from all API server caches";
}
