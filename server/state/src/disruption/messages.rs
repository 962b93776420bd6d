//! Messages about the disruption policy.

use crate::message::messages;

messages! {
    cluster_paused() = "the cluster is paused";
    window_closed() = "no maintenance window is open";
    drain_in_progress() = "a drain is in progress";
    budget_used_up(pool, budget) = "pool {pool} has reached its maxUnavailable of {budget}";
    unavailable_nodes_unknown() = "Muster has not yet checked which Nodes are unavailable";
    control_plane_in_maintenance(name) = "control plane {name} is in maintenance";
    control_plane_has_not_returned(name) = "control plane {name} has not returned";
    other_pool_is_empty(pool) = "it is its pool's last schedulable node, and maintenance has left pool {pool} without one";
    domain_in_maintenance(name, key, value) = "{name} is in maintenance in the domain {key}={value}";
    unknown_domain_in_maintenance(name, key) = "{name} is in maintenance, and has no label {key}";
    blocked_by_job(name, kind) = "{name} must finish job {kind} first";
    blocked_by_join(name) = "control plane {name} is joining";
    blocked_by_outage(name, why) = "control plane {name} is down: {why}";
    cannot_run_job(name, why) = "{name} cannot run the job: {why}";
}
