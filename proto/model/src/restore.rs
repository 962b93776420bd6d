//! The data that servers and agents exchange to restore a cluster from an etcd snapshot. See
//! docs/clusters/restore-etcd.md.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name of the etcd database in a snapshot archive.
pub const DATABASE: &str = "etcd.db";
/// The name of the [`SnapshotInfo`] in a snapshot archive, as JSON.
pub const INFO: &str = "snapshot.json";
/// The name of kubeadm's `ClusterConfiguration` in a snapshot archive.
pub const CLUSTER_CONFIGURATION: &str = "cluster-configuration.yaml";
/// The directory of a snapshot archive that holds the control plane's files at their host paths.
pub const FILES: &str = "files";

/// The control plane that took a snapshot, and the versions that it ran.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SnapshotInfo {
    /// The Kubernetes node name.
    pub node_name: String,
    /// The API server's advertise address, which also appears in the static Pod manifests.
    pub address: String,
    /// The version of the API server, such as `v1.36.2`.
    pub kubernetes_version: String,
    /// The version of etcd, such as `3.6.5`.
    pub etcd_version: String,
    /// The etcd revision of the database.
    pub revision: u64,
    /// The identity of the database's data.
    pub identity: crate::etcd::DataIdentity,
}

/// The argument of the jobs `prepare-restore`, `stop-control-plane` and `restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreTarget {
    /// The ID of the restore, in Unix milliseconds. It grows with each restore of the cluster, and
    /// names the directories that the restore creates.
    pub id: u64,
    /// The number of the snapshot.
    pub snapshot: u64,
    /// The `--initial-cluster-token` of the restored etcd. It is unique to this restore, so etcd
    /// gets a new cluster ID and rejects old members.
    pub token: String,
    /// The minimum etcd revision after the restore. It exceeds every revision that clients have
    /// seen, so that their watches expire.
    pub revision: u64,
}

/// The argument of the job `take-snapshot`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SnapshotJob {
    /// The snapshot's ID: the X25519 public key to which it is encrypted, in hexadecimal.
    pub id: String,
    /// Whether to copy the member's data even if it has no quorum or is not running.
    pub without_quorum: bool,
}
