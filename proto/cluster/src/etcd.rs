//! A point-in-time report on an etcd cluster. Muster's leader collects the report directly, or
//! through an agent if Muster does not hold the etcd CA key.

use serde::{Deserialize, Serialize};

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
}

/// A member's response to `Maintenance.Status` (etcd `api/etcdserverpb/rpc.proto`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberStatus {
    /// The etcd version, such as `3.6.5`.
    pub version: String,
    /// Whether the member has a leader.
    pub has_leader: bool,
    /// The active alarms of the whole cluster, such as `NOSPACE`.
    pub alarms: Vec<String>,
    /// The size of the database file, in bytes.
    pub db_bytes: u64,
    /// The database quota in bytes, or 0 if it is not reported (before etcd 3.6).
    pub quota_bytes: u64,
}
