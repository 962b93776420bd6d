//! A point-in-time report on an etcd cluster. Muster's leader collects the report directly, or
//! through an agent if Muster does not hold the etcd CA key.

use serde::{Deserialize, Serialize};

/// etcd's default quota, used when `--quota-backend-bytes` is not set.
pub const DEFAULT_QUOTA_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// The size from which Muster defragments a database by itself.
const LARGE_BYTES: u64 = 100 << 20;
/// The distance from its quota at which a member accepts etcd's largest request, of 1.5 MiB.
const ROOM_BYTES: u64 = 2 << 20;
/// The free space that ordinary writes may leave in a small database soon after its defragmentation.
const CHURN_BYTES: u64 = 4 << 20;

/// The members of etcd and their status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EtcdReport {
    /// Whether etcd had quorum, so that `members` comes from a linearizable read. If false,
    /// `members` is one member's possibly stale view and must not be used for decisions.
    pub has_quorum: bool,
    /// All members.
    pub members: Vec<MemberReport>,
}

/// One member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberReport {
    /// The member ID in hexadecimal.
    pub id: String,
    /// The member name, or empty if the member has never started.
    pub name: String,
    /// The member's peer URLs.
    pub peer_urls: Vec<String>,
    /// Whether the member is a non-voting learner.
    pub learner: bool,
    /// The etcd member's status. `None` if the member did not respond, or responded with a
    /// different member ID.
    pub status: Option<MemberStatus>,
    /// Why the member is down, as `on NODE. Agent reported: …`. Only the leader sets it. Empty if unknown.
    #[serde(skip)]
    pub outage: String,
}

/// A member's response to `Maintenance.Status` (etcd `api/etcdserverpb/rpc.proto`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberStatus {
    /// The etcd version, such as `3.6.5`.
    pub version: String,
    /// Whether the member has a leader.
    pub has_leader: bool,
    /// Whether the member is the leader.
    pub is_leader: bool,
    /// The active alarms of the whole cluster, such as `NOSPACE`.
    pub alarms: Vec<String>,
    /// The size of the database file, in bytes.
    pub db_bytes: u64,
    /// The part of `db_bytes` that holds data, or 0 if it is not reported.
    pub used_bytes: u64,
    /// The database quota in bytes, or 0 if it is not reported (before etcd 3.6).
    pub quota_bytes: u64,
    /// The ID of the member's etcd cluster, in hexadecimal.
    pub cluster_id: String,
}

impl MemberStatus {
    /// Returns the number of bytes by which a defragmentation would shrink the database.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        if self.used_bytes == 0 { 0 } else { self.db_bytes.saturating_sub(self.used_bytes) }
    }

    /// Checks whether more than half of the database is free.
    #[must_use]
    pub fn is_mostly_free(&self) -> bool {
        self.free_bytes() > self.db_bytes / 2
    }

    /// Checks whether the database is large and mostly free.
    #[must_use]
    pub fn needs_defragmentation(&self) -> bool {
        self.db_bytes >= LARGE_BYTES && self.is_mostly_free()
    }

    /// Checks whether the database has as little free space as a busy member has after its defragmentation.
    #[must_use]
    pub fn is_defragmented(&self) -> bool {
        self.free_bytes() <= CHURN_BYTES.max(self.db_bytes / 4)
    }

    /// Checks whether the member accepts any write with this quota.
    #[must_use]
    pub fn has_room(&self, quota_bytes: u64) -> bool {
        self.db_bytes.saturating_add(ROOM_BYTES) <= quota_bytes
    }

    /// Checks whether etcd refuses writes because a member has reached its quota.
    #[must_use]
    pub fn has_no_space_alarm(&self) -> bool {
        self.alarms.iter().any(|alarm| alarm == "NOSPACE")
    }
}

impl EtcdReport {
    /// Returns the etcd cluster ID, if etcd has quorum and all responding members report the same one.
    #[must_use]
    pub fn cluster_id(&self) -> Option<&str> {
        let mut ids = self.members.iter().flat_map(|member| &member.status).map(|status| status.cluster_id.as_str());
        ids.next().filter(|first| self.has_quorum && !first.is_empty() && ids.all(|id| id == *first))
    }
}

/// The values that distinguish one cluster's etcd data from other data. An empty field is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct DataIdentity {
    /// The UID of the namespace `kube-system`, which an API server creates when it finds etcd empty.
    pub kube_system_uid: String,
    /// The etcd cluster ID in hexadecimal. A snapshot restore with a new cluster token changes it.
    pub etcd_cluster_id: String,
}
