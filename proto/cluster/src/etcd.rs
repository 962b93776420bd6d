//! One observation of an etcd cluster. The leader makes it itself, or has an agent make it if
//! Muster does not hold the etcd CA key.

use serde::{Deserialize, Serialize};

/// The members of etcd and their status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EtcdReport {
    /// Whether `members` comes from a linearizable read. If not, it is one member's local view, and
    /// no decision may rest on it.
    pub has_quorum: bool,
    /// All members.
    pub members: Vec<MemberReport>,
}

/// One member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberReport {
    /// Its ID in hexadecimal.
    pub id: String,
    /// Its name; empty if it has never started.
    pub name: String,
    /// Its peer URLs.
    pub peer_urls: Vec<String>,
    /// Whether it is a learner, which does not vote.
    pub learner: bool,
    /// What it answered under its own ID; `None` if it did not.
    pub status: Option<MemberStatus>,
}

/// The answer of a member to `Maintenance.Status` (etcd `api/etcdserverpb/rpc.proto`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberStatus {
    /// Such as `3.6.5`.
    pub version: String,
    /// Whether it knows a leader.
    pub has_leader: bool,
    /// The active alarms of the whole cluster, such as `NOSPACE`.
    pub alarms: Vec<String>,
    /// The size of its database file.
    pub db_bytes: u64,
    /// Its quota; 0 if it does not report one, as before etcd 3.6.
    pub quota_bytes: u64,
}
