//! Detects that a cluster's etcd holds other or older data than before
//! (docs/troubleshooting/etcd-data-changed.md).
//!
//! The leader's probes and each etcd snapshot are compared with the recorded identity. A mismatch
//! pauses the cluster until a restore replaces the data, or a user accepts it.

use muster_model::{
    claim,
    condition::ConditionStatus::{False, True},
    etcd::DataIdentity,
};
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, PauseReason, Reason, Refusal, State,
    maintenance::record::Restored,
    message::{Message, msg},
    record::{Cluster, Condition, SnapshotContent},
    state::Context,
};

/// The interval at which a probe's revision is recorded, in milliseconds. Hourly snapshots record
/// it sooner, so that the probes of a healthy cluster add no log entries.
const REVISION_INTERVAL_MS: u64 = 90 * 60_000;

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
    /// Compares observed data with the expected identity. A `revision` of 0 is unknown; any other must
    /// be at least `floor`.
    fn compare(&self, seen: &DataIdentity, revision: u64, floor: u64) -> Option<DataMismatch> {
        let differs = |known: &str, seen: &str| !known.is_empty() && !seen.is_empty() && known != seen;
        if differs(&self.identity.kube_system_uid, &seen.kube_system_uid) {
            Some(DataMismatch::OtherData)
        } else if (1..floor).contains(&revision) {
            Some(DataMismatch::OlderData { expected: floor, found: revision })
        } else {
            differs(&self.identity.etcd_cluster_id, &seen.etcd_cluster_id).then_some(DataMismatch::OtherEtcdCluster)
        }
    }

    /// Checks whether `mismatch` is the first one, or more specific than the recorded one. etcd reports
    /// its cluster ID before an API server shows what has happened to the data.
    fn is_new(&self, mismatch: DataMismatch) -> bool {
        self.mismatch.is_none_or(|(known, _)| known == DataMismatch::OtherEtcdCluster && known != mismatch)
    }

    /// Checks whether `seen` could be the data that caused the recorded mismatch. Other members may
    /// still hold the expected data.
    fn may_be_mismatched(&self, seen: &DataIdentity) -> bool {
        let is_equal = |known: &str, seen: &str| !known.is_empty() && known == seen;
        self.mismatch.is_some_and(|(mismatch, _)| match mismatch {
            DataMismatch::OtherData => !is_equal(&self.identity.kube_system_uid, &seen.kube_system_uid),
            DataMismatch::OtherEtcdCluster => !is_equal(&self.identity.etcd_cluster_id, &seen.etcd_cluster_id),
            // New writes eventually raise the revision of older data above the recorded one.
            DataMismatch::OlderData { .. } => true,
        })
    }

    /// Records the parts of the identity that were unknown, and the revision unless it is 0.
    fn learn(&mut self, seen: &DataIdentity, revision: u64, now_ms: u64) {
        let DataIdentity { kube_system_uid, etcd_cluster_id } = &mut self.identity;
        for (known, seen) in [(kube_system_uid, &seen.kube_system_uid), (etcd_cluster_id, &seen.etcd_cluster_id)] {
            if known.is_empty() {
                *known = claim::word(seen);
            }
        }
        if revision > 0 {
            (self.revision, self.revision_ms) = (self.revision.max(revision), now_ms);
        }
    }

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

    fn describe_mismatch(&self, cluster: &Cluster, mismatch: DataMismatch) -> Message {
        match self.newest_snapshot(cluster) {
            Some(snapshot) => msg::data_changed_with_snapshot(&mismatch.describe(), &snapshot.number),
            None => msg::data_changed_without_snapshot(&mismatch.describe()),
        }
    }

    /// Compares a new snapshot with the data's identity, and returns whether it is suspect. One with
    /// quorum that differs also pauses the cluster. One without quorum may come from a lagging member,
    /// so its revision proves nothing.
    pub(super) fn judge_snapshot(&mut self, id: &ClusterId, content: &SnapshotContent, without_quorum: bool) -> bool {
        let now_ms = self.now_ms;
        let Some(data) = self.clusters.get_mut(id).map(|cluster| &mut cluster.etcd_data) else { return false };
        // A simulated machine reports its clock as the revision.
        let revision = if without_quorum || content.simulated { 0 } else { content.revision };
        let mismatch = data.compare(&content.identity, revision, data.revision_before_snapshot);
        let is_suspect = mismatch.is_some() || data.may_be_mismatched(&content.identity);
        match mismatch {
            _ if without_quorum => {}
            Some(mismatch) => self.record_mismatch(id, mismatch),
            None if is_suspect => {}
            None => data.learn(&content.identity, revision, now_ms),
        }
        is_suspect
    }

    fn record_mismatch(&mut self, id: &ClusterId, mismatch: DataMismatch) {
        let Some(cluster) = self.clusters.get(id).filter(|cluster| cluster.etcd_data.is_new(mismatch)) else { return };
        let text = msg::condition_changed(&"EtcdDataIntact", &False, &self.describe_mismatch(cluster, mismatch));
        let since = Some((mismatch, self.now_ms));
        self.clusters.get_mut(id).into_iter().for_each(|cluster| cluster.etcd_data.mismatch = since);
        self.event(true, Reason::ConditionChanged, text, Some(id.clone()), None);
        self.pause(id, PauseReason::DataChanged);
        self.changes.push(Change::Cluster(id.clone()));
    }

    /// Forgets the identity of the cluster's data, so that the next probe or snapshot sets it.
    pub(crate) fn reset_etcd_data(&mut self, id: &ClusterId) {
        let Some(data) = self.clusters.get_mut(id).map(|cluster| &mut cluster.etcd_data) else { return };
        *data = EtcdData { resets: data.resets + 1, accepted_ms: data.accepted_ms, ..EtcdData::default() };
        self.end_pause(id, PauseReason::DataChanged);
        self.changes.push(Change::Cluster(id.clone()));
    }
}

/// Records a probe of a cluster's etcd data, and pauses the cluster if the data has changed. Ignored
/// during a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserveEtcdData {
    /// The cluster.
    pub cluster: ClusterId,
    /// The value of [`EtcdData::resets`] before the probe began.
    pub resets: u64,
    /// The observed identity.
    pub identity: DataIdentity,
    /// The revision of a linearizable read, or 0 if the probe made none.
    pub revision: u64,
    /// The highest revision that was known before the probe began.
    pub floor: u64,
}

impl ObserveEtcdData {
    fn applies_to<'a>(&self, state: &'a State) -> Option<&'a EtcdData> {
        let cluster = state.clusters.get(&self.cluster).filter(|cluster| !cluster.is_restoring())?;
        Some(&cluster.etcd_data).filter(|data| data.resets == self.resets)
    }

    /// Returns the mismatch that this command would record, if any.
    pub fn mismatch(&self, state: &State) -> Option<DataMismatch> {
        let data = self.applies_to(state)?;
        data.compare(&self.identity, self.revision, self.floor).filter(|mismatch| data.is_new(*mismatch))
    }

    /// Checks whether the probe must be written to the Raft log at `now_ms`.
    pub fn is_due(&self, state: &State, now_ms: u64) -> bool {
        let Some(data) = self.applies_to(state) else { return false };
        let mut next = data.clone();
        next.learn(&self.identity, self.revision, now_ms);
        self.mismatch(state).is_some()
            || (data.mismatch.is_none()
                && (next.identity != data.identity
                    || next.revision_ms.saturating_sub(data.revision_ms) >= REVISION_INTERVAL_MS))
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if let Some(mismatch) = self.mismatch(state) {
            state.record_mismatch(&self.cluster, mismatch);
        } else if self.applies_to(state).is_some_and(|data| data.mismatch.is_none())
            && let Some(cluster) = state.clusters.get_mut(&self.cluster)
        {
            cluster.etcd_data.learn(&self.identity, self.revision, context.now_ms);
            state.changes.push(Change::Cluster(self.cluster));
        }
        Ok(())
    }
}

/// Accepts the data that a cluster's etcd holds now, for example after a manual restore. Suspect
/// snapshots stay suspect, and a new snapshot becomes due.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptEtcdData {
    /// The cluster.
    pub cluster: ClusterId,
}

impl AcceptEtcdData {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, now_ms) = (self.cluster, context.now_ms);
        if state.cluster(&id)?.is_restoring() {
            return Err(Refusal::invalid("cluster", msg::cluster_is_restored()));
        }
        state.event(true, Reason::MaintenanceResumed, msg::data_accepted(), Some(id.clone()), None);
        state.reset_etcd_data(&id);
        // The accepted data may predate Muster's settings, add-ons and cordons.
        let cluster = state.cluster_mut(&id)?;
        (cluster.etcd_data.accepted_ms, cluster.drift.settings.changed_ms) = (now_ms, now_ms);
        cluster.recheck_addons(now_ms);
        // According to outdated records, a node that is in service may be drained.
        if !cluster.may_be_outdated() {
            state.request_cordon_check(&id, Restored::Cluster);
        }
        Ok(())
    }
}
