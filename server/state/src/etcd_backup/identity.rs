//! Detects that a cluster's etcd holds other or older data than before
//! (docs/troubleshooting/etcd-data-changed.md).
//!
//! The leader's probes and each etcd snapshot are compared with the recorded identity. A mismatch
//! pauses the cluster until a restore replaces the data, or a user accepts it.

use muster_model::{
    condition::ConditionStatus::{False, True},
    etcd::DataIdentity,
};
use serde::{Deserialize, Serialize};

use crate::{
    State,
    message::{Message, msg},
    record::{Cluster, Condition},
};

/// What Muster knows about the data in a cluster's etcd. Times are in Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdData {
    /// The number of times that the identity was reset. A probe that began before a reset is ignored.
    pub resets: u64,
    /// The expected identity.
    pub identity: DataIdentity,
    /// The highest recorded etcd revision, or 0.
    pub revision: u64,
    /// When `revision` was recorded.
    pub revision_ms: u64,
    /// The value of `revision` when the last snapshot was requested.
    pub revision_before_snapshot: u64,
    /// When a user last accepted the data, or 0 if never.
    pub accepted_ms: u64,
    /// How the data differed from what was expected, and when Muster noticed that.
    pub mismatch: Option<(DataMismatch, u64)>,
}

/// The way in which etcd's data differs from what Muster saw before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum DataMismatch {
    /// The namespace `kube-system` has another UID, as when etcd starts without its data.
    OtherData,
    /// The revision has decreased.
    OlderData {
        /// The highest revision that was seen before.
        expected: u64,
        /// The revision that was seen afterwards.
        found: u64,
    },
    /// etcd has another cluster ID, as after a manual restore that bumped the revision.
    OtherEtcdCluster,
}

impl DataMismatch {
    fn describe(self) -> Message {
        match self {
            Self::OtherData => msg::data_is_other(),
            Self::OlderData { expected, found } => msg::data_is_older(&expected, &found),
            Self::OtherEtcdCluster => msg::data_has_other_etcd_cluster(),
        }
    }
}

impl EtcdData {
    /// Forgets etcd's cluster ID, because Muster's records may predate one of its own restores. Such
    /// a restore keeps the UID and raises the revision, so those are still compared.
    pub(crate) fn forget_cluster_id(&mut self) {
        self.identity.etcd_cluster_id.clear();
    }
}

impl Cluster {
    /// Checks whether etcd holds other or older data than before, so that only a restore may run.
    pub const fn has_changed_data(&self) -> bool {
        self.etcd_data.mismatch.is_some()
    }
}

impl State {
    /// Returns the cluster's `EtcdDataIntact` condition, or `None` while its data's identity is unknown.
    pub fn etcd_data_condition(&self, cluster: &Cluster) -> Option<Condition> {
        let Some((mismatch, since_ms)) = cluster.etcd_data.mismatch else {
            let is_known = cluster.etcd_data.identity != DataIdentity::default();
            return is_known.then(|| Condition::new(True, "Unchanged", ""));
        };
        let reason = match mismatch {
            DataMismatch::OtherData => "OtherData",
            DataMismatch::OlderData { .. } => "OlderData",
            DataMismatch::OtherEtcdCluster => "OtherEtcdCluster",
        };
        Some(Condition {
            since_ms,
            ..Condition::new(False, reason, self.describe_mismatch(cluster, mismatch).to_string())
        })
    }

    pub(crate) fn describe_mismatch(&self, cluster: &Cluster, mismatch: DataMismatch) -> Message {
        match self.newest_snapshot(cluster) {
            Some(snapshot) => msg::data_changed_with_snapshot(&mismatch.describe(), &snapshot.number),
            None => msg::data_changed_without_snapshot(&mismatch.describe()),
        }
    }
}
