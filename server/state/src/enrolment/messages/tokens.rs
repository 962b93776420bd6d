//! Messages about tokens.

use crate::message::messages;

messages! {
    tokens_per_command() = "tokens per command";
    token_secret_matches() = "its Secret matches Muster's record of the token again";
    bootstrap_token_status(id, text) = "bootstrap token {id}: {text}";
    node_in_other_pool(node, listed, pool) = "node {node} is listed in pool {listed:?}, not in {pool:?}";
    token_pool_required() = "is required: the cluster has several pools";
    enrolment_tokens() = "enrolment tokens";
    pool(pool) = "pool {pool}";
    enrolment_token_created(id, whom) = "enrolment token {id} for {whom}";
    server_tokens() = "server tokens";
    server_token_created(id) = "token {id} was created for one server to join the fleet";
    bootstrap_tokens() = "bootstrap tokens";
    bootstrap_token_not_needed() = "it is not waiting for a bootstrap token of this cluster";
    token_still_valid() = "is still valid";
    token_misused(key, from, token) = "key {key} from {from} presented token {token}, which is no longer valid";
    used_by_server(server) = "; server {server} used it";
    server_token_misused(key, from, token, winner) =
        "key {key} from {from} presented server token {token}, which is no longer valid{winner}";
    kind_join_command_token() = "valid bootstrap token for a join command";
    join_command_released(role, name, token, caller) =
        "a join command ({role}){name} with token {token} was released to {caller}";
    kind_enrolment_token() = "enrolment token";
    server_token_revoked(id) = "server token {id} was revoked";
    token_revoked(id) = "token {id} was revoked";
    node_not_in_bound_pool(node) = "{node} is not listed in a pool with `admission: bound`";
    token_replaced(earlier, node) = "token {earlier} was revoked: {node} has a new token";
    token_secret_missing() = "its Secret is missing from the cluster";
    token_secret_foreign() = "a Secret with its name exists, but Muster did not create it";
    token_unsigned() = "it is not signed in cluster-info: check that kube-controller-manager runs bootstrapsigner";
    token_signature_unreadable() = "its signature cannot be verified, because Muster cannot read cluster-info";
    token_secret_left_over() = "its Secret was still in the cluster and has now been deleted";
}
