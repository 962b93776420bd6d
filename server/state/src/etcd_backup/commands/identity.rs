//! The commands that record the identity of etcd's data, and that accept other data.

use muster_model::{claim, condition::ConditionStatus::False, etcd::DataIdentity};
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, PauseReason, Reason, Refusal, State,
    conflict::NewWork,
    etcd_backup::identity::{DataMismatch, EtcdData},
    maintenance::record::Restored,
    message::msg,
    record::SnapshotContent,
    state::Context,
};

/// The interval at which a probe's revision is recorded, in milliseconds. Hourly snapshots record
/// it sooner, so that the probes of a healthy cluster add no log entries.
const REVISION_INTERVAL_MS: u64 = 90 * 60_000;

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
}

impl State {
    /// Compares a new snapshot with the data's identity, and returns whether it is suspect. One with
    /// quorum that differs also pauses the cluster. One without quorum may come from a lagging member,
    /// so its revision proves nothing.
    pub(crate) fn judge_snapshot(&mut self, id: &ClusterId, content: &SnapshotContent, without_quorum: bool) -> bool {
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
        let cluster = state.clusters.get(&self.cluster).filter(|it| NewWork::DataAcceptance.may_start(it, None))?;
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
        if let Some(why) = NewWork::DataAcceptance.refusal(state.cluster(&id)?, None) {
            return Err(Refusal::invalid("cluster", why));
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
