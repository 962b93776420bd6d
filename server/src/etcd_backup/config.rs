//! The `[snapshots]` section: disk limits for etcd snapshots.

use serde::{Deserialize, Serialize};

/// Disk limits for etcd snapshots. Use the same values on all servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Snapshots {
    /// The maximum total size of all clusters' snapshots, in MiB.
    pub max_size_mib: u32,
    /// The space that snapshots, bundles and OS images leave free on the data directory's disk, in MiB.
    pub min_free_mib: u32,
}

impl Default for Snapshots {
    fn default() -> Self {
        // One snapshot may use a quarter of the ceiling, and etcd recommends at most 8 GiB. A Raft
        // snapshot is at most 1 GiB, and is written while the previous one still exists.
        Self { max_size_mib: 32 * 1024, min_free_mib: 2 * 1024 }
    }
}
