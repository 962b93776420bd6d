//! Messages about removing and replacing nodes.

use crate::message::messages;

messages! {
    removal_requested(reason) = "the node's removal has started: {reason}";
    removal_of(nodes, off, replacement) = "{nodes}{off}{replacement}";
    confirmed_off(nodes) = "; confirmed to be powered off: {nodes}";
    replaced_with(machine, key) = "; replaced with {machine}, key {key}";
    removal_cancelled() = "the node's removal was cancelled";
    replacement_cancelled() = "the replacement was cancelled";
    node_is_being_removed() = "the node is being removed";
    removal_is_final() = "its removal can no longer be cancelled; the machine can join again afterwards";
    wait_or_cancel_removal(why, node) = "{why}, or cancel the removal with `muster node uncordon {node}`";
    removal_excludes_action() = "it is being removed; to cancel the removal, run `muster node uncordon`";
    removing_member_of(member, node) = "removing etcd member {member} of {node}";
    member_removal_retried(member) = "etcd member {member} was not removed; Muster will retry (see `muster events`)";
    removal_resets_machine() = "the machine is being reset";
    removal_deletes_node() = "its Node is being deleted";
    removal_needs_api() = "its Node will be deleted when the cluster's API is available again";
    nodes_deleted(names) = "deleted these Nodes: {names}";
    node_not_deleted(problem) = "cannot delete a Node: {problem}; fix that, or run `kubectl delete node`";
    removed_machine_is_running() =
        "the machine was confirmed to be powered off, but its agent has connected: it will be drained and reset first";
    removal_of_locked_node(node) =
        "it is locked, so its agent runs no jobs: run `muster node unlock {node}`; if you do not trust the machine, \
         power it off and run `muster node remove {node} --powered-off`";
    removal_during_agent_upgrade(node) =
        "its agent has disconnected to upgrade itself: try again in two minutes. If it stays away, make sure that the \
         machine is off and run `muster node remove {node} --powered-off`";
    removal_of_unreachable_node(node) =
        "its agent is not connected, so the machine cannot be reset: start the agent, or make sure that the machine \
         is off and run `muster node remove {node} --powered-off`";
    removal_during_join() =
        "its join has not finished, but it may already have a Node or an etcd member: let the join finish, run `muster-agent reset` \
         on the machine, or power it off and repeat with --powered-off";
    removal_needs_member_list(problem) =
        "etcd did not return its members, so quorum cannot be checked: {problem}. Start the control planes that are \
         down; if quorum is permanently lost, use `muster cluster restore`";
    member_needs_etcdctl(member) =
        "Muster does not hold the etcd CA key: run `etcdctl member remove {member}` on another control plane first \
         (docs/clusters/replace-control-plane.md)";
    etcd_voters(voters, healthy, needed) = "{voters} voters, {healthy} healthy, {needed} needed for quorum";
    quorum_before_and_after(before, after) = "etcd before: {before}; after: {after}";
    machine_is_not_off(sign) = "the machine is not known to be powered off: {sign}";
    no_control_plane_would_remain(cluster) =
        "no control plane would remain in cluster {cluster}: join or adopt another one first. If this machine is \
         lost, use `muster cluster restore`";
    node_is_endpoint(endpoint) =
        "the cluster's endpoint, {endpoint}, resolves only to this node. First set `virtualIP` or another `endpoint` in \
         the cluster file and apply it, or point the endpoint's DNS name at the other control planes \
         (docs/clusters/remove-node.md)";
    endpoint_not_resolved(host, node) =
        "the servers cannot resolve the endpoint {host}: make sure that it leads to a control plane other than {node}";
    node_uses_former_endpoint(node, endpoint) =
        "{node} still uses {endpoint}, an address of this node, as the cluster's endpoint: apply the cluster file again \
         to update it";
    replacement_cannot_join(why) = "no control plane can join now ({why}): finish or cancel that, then repeat the command";
    rollout_during_replacement(node) =
        "control plane {node} is being replaced: wait for that, or cancel it with `muster node uncordon {node}`";
    no_other_virtual_ip_holder() =
        "no other control plane can hold the virtual IP: fix the problem that the VirtualIPReady condition shows";
    replace_needs_control_plane() =
        "must be one control plane that has joined; for any other node, use `muster node remove` and `muster node \
         approve`";
    already_being_replaced(machine) = "it is already being replaced by {machine}";
    replacement_conflicts(machine, nodes) =
        "its replacement {machine} has the name or the hardware identifiers of {nodes}: choose another name or machine";
    replacement_is_diskless() = "the new machine is diskless, so it loses its etcd member whenever it reboots";
    replacement_gone(node) =
        "its replacement was removed: choose another with `muster node replace {node}`, or cancel with `muster node \
         uncordon {node}`";
    replacement_not_ready(machine, status) = "waiting until its replacement, {machine}, is ready to join: {status}";
    replacement_not_approved(machine, node) =
        "{node} was removed, but its replacement {machine} could not be approved: approve a machine with `muster node \
         approve`";
    join_waits_for_deletion() = "it joins when the old Node with its name has been deleted";
    join_waits_for_removal(node) = "it joins when {node} has been removed";
    plan_forget() = "remove it from the fleet; it has not joined a cluster";
    plan_worker() = "drain it, reset the machine, and delete its Node";
    plan_control_plane(member) = "drain it, stop its API server, {member}reset the machine, and delete its Node";
    plan_powered_off(member) = "{member}delete its Node; the machine is neither drained nor reset";
    plan_remove_member(member) = "remove etcd member {member}, ";
    plan_more_nodes(count) = "and {count} more nodes";
    plan_join(machine, name, pool) = "{machine}: join as {name} in pool {pool} afterwards";
    plan_check_then_join(machine, name, pool, old) =
        "{machine}: pass the preflight checks before {old} is drained, and join as {name} in pool {pool} afterwards";
    removal_waits_for_member(member) =
        "the removal will wait, because etcd's {member} is unhealthy: repair or remove it first";
    etcd_tolerates_no_failure(cluster, voters) =
        "cluster {cluster} is left with {voters} of the 3 etcd voters that it needs to tolerate a failure";
}
