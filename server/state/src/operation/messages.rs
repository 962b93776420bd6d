//! Messages about operations.

use crate::message::messages;

messages! {
    operation_of_cluster(id, kind, cluster) = "{id} ({kind}) of cluster {cluster}";
    operation_completed(kind) = "the {kind} has completed";
    operation_incomplete(kind, nodes) = "the {kind} did not complete on {nodes}";
    operation_cancelled(kind) = "the {kind} was cancelled";
    operation_aborted(cause) = "the result is unknown: {cause}";
    operation_has_ended() = "has already ended; `muster get operations` shows its outcome";
    operation_not_cancellable() = "is of a kind that cannot be cancelled";
    operation_has_no_failure() = "has no failed step";
    retry_on_control_plane() = "a retry would repeat work on a control plane";
    target_gone() = "its record was dropped before the work had finished";
    target_withdrawn() = "an uncordon, a removal, another request or a restore ended the work before it had finished";
    target_job_running(kind) = "{kind} is running";
    target_in_maintenance() = "its other maintenance must finish first";
    agents_to_version(count, version) = "upgrade to agent {version}, nodes: {count}";
    other_agent_upgrade(version, id) = "its upgrade to {version} is open: wait for it, or run `muster operation cancel {id}`";
    self_update_disabled() = "its agent does not update itself: see docs/admin/upgrade-agents.md";
    agent_not_older(version) = "its agent is not older than {version}, and agents are never downgraded";
    agent_release_missing(version) = "agent {version} is not uploaded for its architecture";
    agent_release_needed(version, id) = "agent {version} is needed by {id}: wait until it ends, or cancel it";
    canary_pending(name) = "waiting for the canary {name}";
    canary_failed(name) = "the work on its canary, {name}, did not complete";
    dns_not_spread(why) = "its kubelet restarts once DNS runs on another Node too: {why}";
    dns_not_observed() = "checking where the DNS replicas run";
    target_drained() = "drained";
    target_cordoned() = "cordoned";
    target_rebooted() = "rebooted";
    target_rebooted_cordoned() = "rebooted, and stays cordoned";
    target_uncordoned() = "is no longer cordoned by Muster";
    target_removed() = "removed";
    target_joined() = "joined";
    target_renewed() = "has new certificates";
    target_installed() = "is installed";
    install_abandoned() = "the machine is no longer eligible for an install";
    nodes_left_behind(target, nodes) = "the rollout of {target} has left these nodes behind: {nodes}";
    rollout_completed(target) = "the rollout of {target} has completed";
    restore_replaced() = "another restore has replaced this one";
    cluster_restored(cluster, number) = "cluster/{cluster} restored from snapshot {number}";
}
