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
    snapshot_download_not_allowed() = "can be downloaded only by the target of a running restore";
    secret_snapshot_files(number, cluster) =
        "the managed files of generation {number} of cluster {cluster}, retained for etcd snapshots";
    snapshot_not_received() = "the last requested snapshot did not reach a server";
}
