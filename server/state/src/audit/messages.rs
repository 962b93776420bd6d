//! Messages that name the actors and targets of audit records.

use crate::message::messages;

messages! {
    machine_with_key(from, key) = "a machine at {from} with key {key}";
    enrolment_token(token) = "enrolment token {token}";
    node(id) = "node {id}";
    node_with_id(name, id) = "node {name} ({id})";
    log_of_node(unit, node) = "log of {unit} on {node}";
    fleet(id) = "fleet {id}";
    cluster(name) = "cluster {name}";
    etcd_member_of_cluster(member, cluster) = "etcd member {member} of cluster {cluster}";
    for_node(name) = " for node {name}";
    enrolment_token_of_cluster(id, cluster, name) = "enrolment token {id} of cluster {cluster}{name}";
    token(id) = "token {id}";
    with_key(node, key) = "{node} with key {key}";
    replacing(node, others) = "{node}, replacing {others}";
    pending_machines(count) = "{count} pending machines";
    unrecorded_certificate(node, key) = "an unrecorded certificate of {node} for key {key}";
    lost_log_position(node) = "a Raft log position that the servers have lost, presented by {node}";
    job_for_node(kind, node) = "job {kind} for {node}";
    cluster_with_options(name, options) = "cluster {name}{options}";
    upgrade_target(cluster, releases) = "cluster {cluster} to {releases}";
    action_on_cluster(action, cluster) = "{action} of cluster {cluster}";
    held_lock(kind, cluster, holder) = "lock {kind} of cluster {cluster}, held by {holder}";
    step_secrets(step, attempt, node, key) = "secrets of step {step} (attempt {attempt}) to {node} with key {key}";
    kubelet_certificate(seconds, key, node) = "a kubelet certificate ({seconds} s) for key {key} of {node}";
    join_command(role, token) = "a join command ({role}) with token {token}";
    sealed_backup(key) = "a full backup, encrypted to key {key}";
    snapshot_with_keys(number, cluster) = "etcd snapshot {number} and the keys of cluster {cluster}";
    server(server) = "server {server}";
    user_with_role(name, role, key) = "user {name} ({role}) with key {key}";
    with_lifetime(user, seconds) = "{user}, valid for {seconds} s";
    replaced_node_tokens() = "the tokens of nodes that have not enrolled are replaced";
    limited_to(user, clusters) = "{user}, limited to the clusters {clusters}";
    with_changes(cluster, changes) = "{cluster}: {changes}";
    changed_field(path, old, new) = "{path}: {old} → {new}";
    omitted_changes(count, digest) = "and {count} more in the spec with digest {digest}";
    reordered_field(path) = "{path}: order changed";
    new_host_content(path) = "host settings: new content of {path}";
    new_file_content(path) = "spec.files[{path}]: new content";
    user(name) = "user {name}";
    server_token(id) = "server token {id}";
    server_with_key(server, key) = "server {server} with key {key}";
    data_keys_to_server(count, server) = "{count} data keys to server {server}";
    data_key(epoch) = "data key {epoch}";
    fleet_cas() = "the fleet's CAs";
    state_version() = "the state version";
    forced() = ", forced";
}
