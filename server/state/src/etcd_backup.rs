//! Scheduling and retention of etcd snapshots: when one is due, which control-plane node takes it,
//! which servers store it, and for how long. See docs/clusters/etcd-snapshots.md.

pub(crate) mod commands;
pub(crate) mod identity;
pub(crate) mod messages;
pub(crate) mod record;

use std::collections::BTreeSet;

use muster_model::{JobArgument, restore::SnapshotJob};

use crate::{
    ClusterId, NodeId, Refusal, State,
    message::msg,
    record::{Cluster, Job, JobKind, Node, Placement, RestoreStage, ServerStatus, Snapshot},
};

const HOUR_MS: u64 = 3_600_000;
/// The delay before a failed snapshot is retried. A new cluster's first snapshot is delayed by the
/// same time, so that it does not slow down the first joins.
const SNAPSHOT_DELAY_MS: u64 = 600_000;
/// The minimum number of servers that should store each snapshot.
pub const COPIES: usize = 2;
/// One snapshot may use at most `1 / CEILING_SHARE` of the total snapshot storage. A cluster needs
/// room for two snapshots, and must leave room for other clusters.
const CEILING_SHARE: u64 = 4;

/// Checks whether `text` is a valid snapshot key ID, and therefore a safe file name.
#[must_use]
pub fn is_snapshot_id(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl Node {
    /// Returns the input of the node's open job that takes snapshot `id`.
    fn snapshot_job(&self, id: &str) -> Option<&SnapshotJob> {
        self.open_jobs().find_map(|job| match job.task() {
            Some(JobArgument::Snapshot(snapshot)) if snapshot.id == id => Some(snapshot),
            _ => None,
        })
    }
}

impl Cluster {
    /// Returns the number of the snapshot that the cluster's running or last restore uses.
    pub fn restore_snapshot(&self) -> Option<u64> {
        self.restore.as_ref().map(|restore| restore.target.snapshot)
    }
}

impl State {
    /// Returns the cluster and the number of the snapshot that `node` may download.
    ///
    /// # Errors
    /// Fails unless the node is unlocked and has an open job that needs the snapshot: as the target of
    /// its cluster's running restore, or as a control plane that runs a copy.
    pub fn snapshot_to_restore(&self, node: &NodeId) -> Result<(&ClusterId, u64), Refusal> {
        let node = self.node(node)?;
        node.check_unlocked()?;
        if let Some(((_, copy), place)) = node.copy_job().zip(node.placement())
            && node.has_verified_key()
            && node.is_control_plane()
        {
            return Ok((&place.cluster, copy.snapshot));
        }
        let needs_snapshot =
            |job: &Job| matches!(job.kind, JobKind::PrepareRestore | JobKind::Restore) && job.is_open();
        let has_job = node.has_verified_key() && node.steps.iter().chain(&node.jobs).any(needs_snapshot);
        let found = node.placement().filter(|_| has_job).and_then(|place| {
            let restore = self.clusters.get(&place.cluster)?.restore.as_ref()?;
            let is_target = restore.node == node.id && restore.stage <= RestoreStage::Start;
            is_target.then_some((&place.cluster, restore.target.snapshot))
        });
        found.ok_or_else(|| Refusal::invalid("snapshot", msg::snapshot_download_not_allowed()))
    }

    /// Returns the IDs of the current servers that have a copy of the snapshot.
    pub fn holders<'a>(&'a self, snapshot: &'a Snapshot) -> impl Iterator<Item = u64> {
        let is_member = |id: &u64| self.servers.get(id).is_some_and(|server| server.approval_status.is_member());
        snapshot.servers.iter().copied().filter(is_member)
    }

    /// Returns the servers that store all etcd snapshots: the voters, plus one learner if there is
    /// only one voter.
    pub fn snapshot_keepers(&self) -> BTreeSet<u64> {
        let with = |status| self.servers_with_approval_status(status).map(|it| it.id);
        let voters = with(ServerStatus::Voter).count();
        with(ServerStatus::Voter).chain(with(ServerStatus::Learner)).take(voters.max(COPIES)).collect()
    }

    /// Returns the cluster's newest etcd snapshot that is not suspect, and that a server stores.
    pub fn newest_snapshot<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Snapshot> {
        cluster.snapshots.good().rfind(|snapshot| self.holders(snapshot).next().is_some())
    }

    /// Returns the cluster's newest etcd snapshot that a server stores, even if it is suspect.
    fn last_stored_snapshot<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Snapshot> {
        cluster.snapshots.kept.iter().rfind(|snapshot| self.holders(snapshot).next().is_some())
    }

    /// Returns the time of the cluster's newest etcd snapshot or, if it has none, of its first
    /// control-plane join, in Unix milliseconds. Returns `None` if there is neither, or if snapshots
    /// are disabled.
    pub fn snapshot_pending_since(&self, cluster: &Cluster) -> Option<u64> {
        if cluster.spec.etcd_snapshots == Some(false) {
            return None;
        }
        let steps = self.joined_control_planes(&cluster.id).flat_map(|node| &node.steps);
        let joined_ms = steps.filter(|step| step.kind.ends_join()).map(|step| step.finished_ms).min();
        let newest =
            self.last_stored_snapshot(cluster).or(cluster.snapshots.kept.last().filter(|_| joined_ms.is_none()));
        newest.map(|snapshot| snapshot.taken_ms).or(joined_ms)
    }

    /// Returns the job that is taking an etcd snapshot of the cluster. Returns `None` if that job
    /// has timed out or its node is disconnected.
    pub fn snapshot_in_progress<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<&'a Job> {
        cluster.snapshots.pending.as_ref()?;
        self.tasks(&cluster.id).map(|(job, _)| job).find(|job| {
            job.kind == JobKind::TakeSnapshot
                && job.is_open()
                && now_ms.saturating_sub(job.created_ms) < job.kind.limit_ms() + SNAPSHOT_DELAY_MS
                && self.nodes.get(&job.node).is_some_and(|node| node.attached.is_some())
        })
    }

    /// Checks whether a cluster's etcd snapshot should start now: hourly, and after each rollout or
    /// acceptance of other data, so that the newest snapshot matches what the cluster runs.
    pub fn is_snapshot_due(&self, cluster: &Cluster, now_ms: u64) -> bool {
        let Some(since_ms) = self.snapshot_pending_since(cluster) else { return false };
        let period_ms = if self.last_stored_snapshot(cluster).is_some() { HOUR_MS } else { SNAPSHOT_DELAY_MS };
        let requested_ms = cluster.snapshots.requested_ms;
        let ended_ms = cluster.maintenance.rollout.as_ref().map_or(0, |rollout| rollout.ended_ms);
        let ended_ms = ended_ms.max(cluster.etcd_data.accepted_ms);
        let is_outdated = now_ms >= since_ms.saturating_add(period_ms) || since_ms < ended_ms;
        (requested_ms < ended_ms || (is_outdated && now_ms >= requested_ms.saturating_add(SNAPSHOT_DELAY_MS)))
            && self.snapshot_in_progress(cluster, now_ms).is_none()
    }

    /// Chooses the control-plane node that takes the next etcd snapshot. The choice rotates, also
    /// after a failure, so that one node with bad data does not spoil every snapshot.
    ///
    /// # Errors
    /// Returns a message if no connected control-plane node can take snapshots.
    pub fn snapshot_taker<'a>(&'a self, cluster: &'a Cluster) -> Result<&'a Node, &'static str> {
        let mut able: Vec<&Node> =
            self.joined_control_planes(&cluster.id).filter(|node| node.attached.is_some()).collect();
        // Simulated snapshots must not displace real ones.
        if self.joined_control_planes(&cluster.id).any(|node| !node.simulated) {
            able.retain(|node| !node.simulated);
        }
        if able.is_empty() {
            return Err("no joined control plane has a connected agent");
        }
        able.retain(|node| node.job_kinds.contains(JobKind::TakeSnapshot));
        // The job would end a copy that the node runs.
        if able.iter().any(|node| node.copy_job().is_none()) {
            able.retain(|node| node.copy_job().is_none());
        }
        let taken = cluster.snapshots.kept.last().map_or(0, |last| last.number);
        let asked = taken.saturating_add(cluster.snapshots.failures.into());
        let turn = usize::try_from(asked).unwrap_or_default().checked_rem(able.len());
        turn.map(|turn| able[turn]).ok_or("the agents of its control planes are too old: upgrade one of them")
    }

    /// Checks that the snapshot was requested from this node and that its size, `bytes`, fits
    /// within the storage limit. Returns the node's placement (cluster, pool and name).
    ///
    /// # Errors
    /// Fails if the node is unknown or locked, or if the snapshot is not pending or is too large.
    pub fn check_snapshot(&self, node: &NodeId, id: &str, bytes: u64, ceiling: u64) -> Result<&Placement, Refusal> {
        let node = self.node(node)?;
        node.check_unlocked()?;
        let has_job = node.snapshot_job(id).is_some();
        let pending = |place: &Placement| self.clusters.get(&place.cluster)?.snapshots.pending.as_ref();
        let place = node.placement().filter(|place| has_job && pending(place).is_some_and(|key| key.id == id));
        let place = place.ok_or_else(|| Refusal::invalid("snapshot", msg::snapshot_not_pending()))?;
        let staying = self.clusters.values().flat_map(|cluster| self.protected_snapshots(cluster));
        let staying_bytes: u64 = staying.map(|snapshot| snapshot.content.bytes).sum();
        let room = ceiling.saturating_sub(staying_bytes).min(ceiling / CEILING_SHARE);
        if bytes > room {
            let problem = msg::snapshot_too_large(&bytes, &room);
            return Err(Refusal::invalid("snapshot", problem));
        }
        Ok(place)
    }

    /// Returns the snapshots that must not be pruned: the newest one, the newest good one, the newest
    /// good one that is stored on enough servers, the pinned ones, those of copies, and the one that the
    /// running or last restore uses.
    fn protected_snapshots<'a>(&self, cluster: &'a Cluster) -> Vec<&'a Snapshot> {
        let kept = &cluster.snapshots.kept;
        let safest = cluster.snapshots.good().max_by_key(|snapshot| self.holders(snapshot).count().min(COPIES));
        let numbers = [safest, self.newest_snapshot(cluster), kept.last()].map(|it| it.map(|it| it.number));
        let is_named = |number| numbers.contains(&number) || cluster.restore_snapshot() == number;
        let is_used = |number| is_named(Some(number)) || self.is_snapshot_copied(cluster, number);
        kept.iter().filter(|snapshot| !snapshot.pins.is_empty() || is_used(snapshot.number)).collect()
    }
}
