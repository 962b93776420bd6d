//! Messages about copies of etcd snapshots.

use crate::message::messages;

messages! {
    copy_needs_snapshot(cluster) = "no server stores one: run `muster cluster snapshot take {cluster}`";
    copy_needs_control_plane() = "has no control plane whose agent is connected and can run a copy of a snapshot";
    copy_of_other_snapshot(operation, number) =
        "already has {operation} for snapshot {number}: wait for it, or run `muster operation cancel {operation}`";
    copy_skipped(node, why) = "skipped on {node}: {why}";
    copy_preempted(job, node) = "ended early, because {node} got the job {job}";
    copy_lost_its_node(node) = "ended early, because {node} is no longer available";
    restore_drill_of(cluster) = "restore drill of cluster {cluster}";
    copy_of_snapshot(number, cluster) = "copy of etcd snapshot {number} of cluster {cluster}";
    snapshot_already_open(operation) =
        "already has an open snapshot: end its command, or run `muster operation cancel {operation}`";
}
