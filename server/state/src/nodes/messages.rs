//! Messages about node phases, locks and removal.

use crate::message::messages;

messages! {
    its_agent_is_connected() = "its agent is connected";
    its_agent_awaits_approval(id) =
        "its agent has enrolled again; approve it with `muster node approve {id} --replace`, or power the machine off \
         and run `muster node deny {id}`";
    its_etcd_member_responds(member) = "its etcd member {member} responds; start its agent, or power the machine off";
    its_api_server_responds() = "its API server responds; start its agent, or power the machine off";
    its_kubelet_reports() = "its kubelet has reported to the cluster within about the last minute";
    locked_by_user() = "locked by a user";
    job_node_locked() = "its node was locked";
    node_events_suppressed(max, reason) =
        "more than {max} {reason} events about this node in an hour; further ones are suppressed: check its agent, or lock it";
    node_rebooted() = "the machine has rebooted";
    cannot_remove_only_control_plane(node) =
        "{node} is the only control plane of its cluster: without it no machine can join, and kubelets may get no new \
         certificates. Let another control plane join first, or repeat with --force";
    removed_by_user() = "removed by a user";
    unlocked_by_user() = "unlocked by a user";
    advice_for_locked(id) = "see `muster describe node`, then `muster node unlock {id}`";
    advice_for_contested(id) =
        "read the new fingerprint on the real machine's console, then run `muster node unlock {id} --fingerprint \
         FINGERPRINT`";
    keys_contested() = "2 machines hold its keys, and Muster cannot tell which is the real one";
    duplicate_agent_seen() = "a second agent has used its key";
    key_revision_reverted() =
        "it reports older cluster keys than it had before: its files were restored, or its key was copied";
    secrets_need_consent(why, id) =
        "it gets no secrets, because {why}; check the machine, then run `muster node unlock {id}`";
    secrets_need_new_keys() = "it gets no secrets until its agent has replaced its own keys";
    rebind_not_needed() = "its keys are not contested: unlock it without --fingerprint";
    rebind_without_machine(node) =
        "belongs to no waiting machine that has been {node}: start that machine's agent, and read the fingerprint again \
         once it shows PendingApproval";
    from_before_copy() = "from before its keys were copied";
    advice_for_denied(id) = "if that was a mistake, `muster node remove {id}` lets it enrol again";
    with_advice(reason, advice) = "{reason}; {advice}";
    previously_removed(label, reason) = "it was removed as {label} ({reason}); to approve it again, ";
    pending_with_wrong_clock(day) = "its clock shows {day}, and it cannot proceed until that is corrected; ";
    token_needs_name(why) = "its token admits it only with a usable node name, but {why}; ";
    name_option() = " --name NAME";
    pending_approval(clock, name, removal, id, option) =
        "{clock}{name}{removal}compare the fingerprint, then `muster node approve {id}{option}`";
    waiting_for_old_node() = "it has re-enrolled and is waiting for its old Node to become NotReady";
    retry_manually() = "; run `muster node retry` to try again";
    retried_after_name_conflict() =
        "; retried automatically: if that Node is this machine's own from before a power loss, it becomes NotReady in \
         about a minute and need not be deleted";
    retried_automatically() = "; retried automatically";
    join_failed(cause, step, next) = "{cause} in {step}{next}";
    waiting_for_etcd_lock(holder) = "nodes join etcd one at a time; {holder}";
    step(id) = "step {id}";
    logs_need_agent() = "its agent is not connected; start it, or read the log on the machine";
    simulated_has_no_logs() = "a simulated machine has no such log";
    approved_not_connected() = "approved; its agent has not connected yet";
    approved_with_wrong_clock(day) = "approved; its clock shows {day}, and it cannot connect until that is corrected";
    evaluating_preflight() = "evaluating the preflight report";
    waiting_for_possible_cluster() = "its cluster may already exist: see `muster status`";
    waiting_for_init() = "its cluster has no control plane yet";
    node_name_in_use(node) =
        "its name is taken: the cluster has a Ready Node {node}; if it is an old one, `kubectl delete node` or wait \
         until it is NotReady";
    waiting_for_upgrade() = "it joins when the other control planes have been updated";
    api_link_down(condition, message) = "the connection to the cluster's API is {condition}: {message}";
    waiting_for_bootstrap_token() = "its bootstrap token is being created in the cluster";
    no_control_planes_left(name) =
        "its cluster has no control planes left: if one was removed by mistake, approve it again (`muster get \
         nodes`). To rebuild the cluster, run `muster cluster delete {name}`, then create it again";
    next_in_line() = "this node is next";
    current_holder(node) = "currently joining: {node}";
    holder_was_removed(id) = "the etcd member left by removed node {id} must be removed first \
                              (docs/clusters/replace-control-plane.md)";
    kubelet_not_responding() = "its agent is running, but its kubelet does not respond";
    node_ready() = "joined and Ready";
    node_not_ready() = "its Node is NotReady";
    node_object_deleted() = "its Node is gone from the cluster";
}
