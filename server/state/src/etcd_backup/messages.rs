//! Messages about etcd snapshots.

use crate::message::messages;

messages! {
    snapshot_needs_control_plane() = "only a joined control plane takes snapshots";
    invalid_snapshot_key() = "must be a new X25519 public key in hexadecimal";
    snapshot_released(number, caller) = "etcd snapshot {number} and the cluster's keys were released to {caller}";
    snapshot_not_pending() = "was not requested, or is no longer pending";
    snapshot_too_large(bytes, room) =
        "has {bytes} bytes, but the servers only have room for {room} bytes: raise snapshots.max_size_mib on the \
         servers";
    snapshot_download_not_allowed() = "can be downloaded only by the target of a running restore, or for a copy";
    secret_snapshot_files(number, cluster) =
        "the managed files of generation {number} of cluster {cluster}, retained for etcd snapshots";
    snapshot_not_received() = "the last requested snapshot did not reach a server";
    too_many_pins(max) = "cannot be pinned, because the cluster has {max} pinned snapshots: unpin one first";
    pins_too_large(bytes, limit) =
        "cannot be pinned, because the fleet's pinned snapshots would have {bytes} bytes, and may have {limit}: unpin \
         one, or raise snapshots.max_size_mib on the servers";
    snapshot_pin(number, cluster) = "pin of etcd snapshot {number} of cluster {cluster}";
    snapshot_unpin(number, cluster) = "removal of the pins of etcd snapshot {number} of cluster {cluster}";
    data_is_other() = "etcd has lost the cluster's data: the namespace kube-system has another UID";
    data_is_older(expected, found) = "etcd holds older data: its revision fell from {expected} to {found}";
    data_has_other_etcd_cluster() = "etcd has another cluster ID, so it was restored without Muster and may hold older data";
    data_changed_with_snapshot(change, number) = "{change}. The last good snapshot is {number}";
    data_changed_without_snapshot(change) = "{change}. Muster has no good snapshot";
    data_accepted() = "a user accepted the data that etcd holds now";
    pause_data_changed() = "etcd holds other or older data than before";
    only_restore_runs() = "no maintenance, removal or join runs until the cluster is restored or its data is accepted";
    restore_or_accept_data(cluster) =
        "etcd holds other or older data than before: run `muster cluster restore {cluster}`, or keep that data with \
         `muster cluster accept-data {cluster}`";
}
