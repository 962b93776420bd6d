//! Messages about clusters.

use crate::message::messages;

messages! {
    cluster_created(name, endpoint, origin) = "cluster {name} at {endpoint} was {origin}";
    kind_bootstrap_token() = "bootstrap token";
    kubeconfig_needs_import() = "is only allowed for an imported cluster";
    cluster_deleted(name, nodes, reason) = "cluster {name} was deleted, with {nodes} nodes and its CA keys: {reason}";
    version_change_detected(version, before) =
        "the control planes now run {version} instead of {before}: new machines are checked against that version";
    nodes_per_command() = "Nodes per command";
    rbac_applied(again) = "the leader has applied Muster's RBAC{again}, as a cluster administrator";
    condition_changed(kind, status, message) = "{kind} is {status}: {message}";
    kubeconfig_not_needed() =
        "is not needed: Muster created this cluster and issues its own certificate with the cluster's CA";
    kind_credentials() = "credentials of cluster";
    credentials_replaced() = "the cluster's API credentials were replaced";
    kubeconfig_too_large() = "is too large for a kubeconfig with one server and one user";
    cluster_updated(name, revision) = "cluster {name} is at revision {revision}";
    pool_not_empty(pool, name) = "pool {pool:?} still has node {name}; remove the node, or move it to another pool first";
    move_during_rollout(name, target) =
        "{name} cannot move to another pool during the rollout of {target}: wait for its end, or cancel it";
    node_moved(from, to) = "moved from pool {from} to pool {to}";
    node_address_immutable(name) =
        "{name} has joined with another address, which cannot change: remove the node, and join it with the new one";
    node_address_missing(name) = "host.network needs the address of {name}: list that node with its address";
    pool_role_in_use(pool, name, role) =
        "pool {pool:?} has node {name} of role {role}, so the pool's role can't be changed";
    token_revoked_for_unlisted_node(id, name) = "token {id} was revoked: the cluster file no longer lists {name}";
    csr_approval_immutable() =
        "can't be changed once the cluster has a control plane: the built-in CSR approval is configured at that point";
    cluster_info_closed() =
        "is closed to anonymous clients and Muster cannot reopen it; run `kubeadm init phase bootstrap-token` on a \
         control plane";
    field_immutable(was) = "is {was:?}, and is immutable from now on";
    workers_only(workers_only) = "only workers can be added: {workers_only}";
    drift_corrected() = "configuration drift was corrected";
    drift_corrected_after(span) = "configuration drift was corrected (last correct {span} ago)";
}
