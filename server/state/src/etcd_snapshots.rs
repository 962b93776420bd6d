//! The rules for snapshots of etcd: when one is due, who takes it, which servers keep it, and for
//! how long. docs/snapshots.md says the same for operators.

use std::collections::BTreeSet;

use crate::{
    Change, ClusterId, NodeId, Refusal, State,
    record::{Cluster, Job, JobKind, Node, Placement, ServerStanding, Snapshot, Task},
};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The pause before a cluster's first snapshot, so that it does not slow the first joins, and after
/// one that failed.
const PAUSE_MS: u64 = 600_000;
/// So many of a cluster's newest snapshots stay whatever their age.
const NEWEST_KEPT: usize = 6;
/// The copies that a snapshot should have at least.
pub const COPIES: usize = 2;
/// One snapshot may take one part in so many of the ceiling. A cluster needs room for two, and must
/// leave some to the others.
const CEILING_SHARE: u64 = 4;
/// The problem of a snapshot that has neither come nor failed with a reason.
pub(crate) const NOT_COME: &str = "the last one that was asked for has not reached a server";

/// Whether this is the id of a snapshot's key, and so a safe name for a file.
#[must_use]
pub fn is_snapshot_id(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl State {
    /// The members of the fleet that have a copy of that snapshot.
    pub fn holders<'a>(&'a self, snapshot: &'a Snapshot) -> impl Iterator<Item = u64> {
        let is_member = |id: &u64| self.servers.get(id).is_some_and(|server| server.standing.is_member());
        snapshot.servers.iter().copied().filter(is_member)
    }

    /// Lists the servers that store all snapshots: the voters, and a learner beside a sole voter.
    pub fn snapshot_keepers(&self) -> BTreeSet<u64> {
        let with = |standing| self.servers.values().filter(move |it| it.standing == standing).map(|it| it.id);
        let voters = with(ServerStanding::Voter).count();
        with(ServerStanding::Voter).chain(with(ServerStanding::Learner)).take(voters.max(COPIES)).collect()
    }

    /// The newest snapshot of a cluster that some server has.
    pub fn newest_snapshot<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Snapshot> {
        cluster.snapshots.kept.iter().rfind(|snapshot| self.holders(snapshot).next().is_some())
    }

    /// Since when a cluster is without a new snapshot, in milliseconds since 1970. `None` if none
    /// is expected: they are switched off, or no control plane of Muster's has had its etcd.
    pub fn snapshot_waited_since(&self, cluster: &Cluster) -> Option<u64> {
        if cluster.spec.etcd_snapshots == Some(false) || cluster.spec.has_external_etcd() {
            return None;
        }
        let steps = self.joined_control_planes(&cluster.id).flat_map(|node| &node.steps);
        let joined_ms = steps.filter(|step| step.kind.ends_join()).map(|step| step.finished_ms).min();
        let newest = self.newest_snapshot(cluster).or(cluster.snapshots.kept.last().filter(|_| joined_ms.is_none()));
        newest.map(|snapshot| snapshot.taken_ms).or(joined_ms)
    }

    /// The job of the pending snapshot, while its agent is attached and its time is not over.
    pub fn snapshot_under_way<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<&'a Job> {
        cluster.snapshots.pending.as_ref()?;
        self.tasks(&cluster.id).map(|(job, _)| job).find(|job| {
            job.kind == JobKind::TakeSnapshot
                && job.is_open()
                && now_ms.saturating_sub(job.created_ms) < job.kind.limit_ms() + PAUSE_MS
                && self.nodes.get(&job.node).is_some_and(|node| node.attached.is_some())
        })
    }

    /// Whether the hourly snapshot of a cluster should begin now.
    pub fn is_snapshot_due(&self, cluster: &Cluster, now_ms: u64) -> bool {
        let Some(since_ms) = self.snapshot_waited_since(cluster) else { return false };
        let period_ms = if self.newest_snapshot(cluster).is_some() { HOUR_MS } else { PAUSE_MS };
        now_ms >= since_ms.saturating_add(period_ms)
            && now_ms >= cluster.snapshots.asked_ms.saturating_add(PAUSE_MS)
            && self.snapshot_under_way(cluster, now_ms).is_none()
    }

    /// Chooses the control plane that takes the next snapshot. They take turns, also after a
    /// failure, so that one with bad data does not spoil all snapshots.
    ///
    /// # Errors
    /// A sentence on why there is none.
    pub fn snapshot_taker<'a>(&'a self, cluster: &'a Cluster) -> Result<&'a Node, &'static str> {
        if cluster.spec.has_external_etcd() {
            return Err("its etcd is external: whoever runs that etcd backs it up");
        }
        let mut able: Vec<&Node> =
            self.joined_control_planes(&cluster.id).filter(|node| node.attached.is_some()).collect();
        // Made-up snapshots must not take the place of real ones.
        if self.joined_control_planes(&cluster.id).any(|node| !node.rehearsed) {
            able.retain(|node| !node.rehearsed);
        }
        if able.is_empty() {
            return Err("no joined control plane's agent is attached");
        }
        able.retain(|node| node.job_kinds.contains(JobKind::TakeSnapshot));
        let taken = cluster.snapshots.kept.last().map_or(0, |last| last.number);
        let asked = taken.saturating_add(cluster.snapshots.failures.into());
        let turn = usize::try_from(asked).unwrap_or_default().checked_rem(able.len());
        turn.map(|turn| able[turn]).ok_or("the agents of its control planes are too old: upgrade one of them")
    }

    /// Checks that this node was asked for that snapshot, and that so many bytes fit under the
    /// ceiling. Returns the node's place.
    ///
    /// # Errors
    /// Why it is not taken.
    pub fn check_snapshot(&self, node: &NodeId, id: &str, bytes: u64, ceiling: u64) -> Result<&Placement, Refusal> {
        let node = self.node(node)?;
        node.check_unlocked()?;
        let has_job = node.open_jobs().any(|job| matches!(job.task(), Some(Task::TakeSnapshot(it)) if it == id));
        let pending = |place: &Placement| self.clusters.get(&place.cluster)?.snapshots.pending.as_ref();
        let place = node.placement().filter(|place| has_job && pending(place).is_some_and(|key| key.id == id));
        let place = place.ok_or_else(|| Refusal::invalid("snapshot", "is not asked for, or not any more"))?;
        let staying = self.clusters.values().flat_map(|cluster| self.staying(cluster));
        let staying_bytes: u64 = staying.map(|snapshot| snapshot.content.bytes).sum();
        let room = ceiling.saturating_sub(staying_bytes).min(ceiling / CEILING_SHARE);
        if bytes > room {
            let problem =
                format!("has {bytes} bytes, and there is room for {room}: raise snapshots.ceiling_mib on the servers");
            return Err(Refusal::invalid("snapshot", problem));
        }
        Ok(place)
    }

    /// The snapshots that are never thinned out: the newest, and until that has enough copies, the
    /// newest one that has.
    fn staying<'a>(&self, cluster: &'a Cluster) -> Vec<&'a Snapshot> {
        let kept = &cluster.snapshots.kept;
        let safest = kept.iter().max_by_key(|snapshot| self.holders(snapshot).count().min(COPIES));
        let mut staying: Vec<&Snapshot> = safest.into_iter().chain(kept.last()).collect();
        staying.dedup_by_key(|snapshot| snapshot.number);
        staying
    }

    /// Thins out the snapshots of one cluster by age. Then, while all are above the ceiling, drops
    /// the oldest of the cluster that has the most bytes.
    pub(crate) fn thin_snapshots(&mut self, id: &ClusterId, ceiling: u64, now_ms: u64) {
        let bytes = |cluster: &Cluster| cluster.snapshots.kept.iter().map(|it| it.content.bytes).sum::<u64>();
        loop {
            let by_age = self.clusters.get(id).and_then(|cluster| {
                let mut may_go = self.may_go(cluster);
                Some((id.clone(), may_go.find(|it| !is_in_time(it, &cluster.snapshots.kept, now_ms))?.number))
            });
            let by_size = || {
                let oldest = self.clusters.values().filter_map(|it| Some((it, self.may_go(it).next()?.number)));
                let (cluster, number) = oldest.max_by_key(|(cluster, _)| bytes(cluster))?;
                (self.clusters.values().map(bytes).sum::<u64>() > ceiling).then(|| (cluster.id.clone(), number))
            };
            let Some((from, number)) = by_age.or_else(by_size) else { return };
            if let Some(cluster) = self.clusters.get_mut(&from) {
                cluster.snapshots.kept.retain(|snapshot| snapshot.number != number);
            }
            self.changes.push(Change::Cluster(from));
        }
    }

    fn may_go<'a>(&self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Snapshot> + use<'a> {
        let staying = self.staying(cluster);
        cluster.snapshots.kept.iter().filter(move |it| staying.iter().all(|stays| stays.number != it.number))
    }
}

/// Whether it is one of the newest, the last of its hour within a day, or the last of its day (UTC)
/// within a week.
fn is_in_time(snapshot: &Snapshot, all: &[Snapshot], now_ms: u64) -> bool {
    let later = || all.iter().filter(|other| other.number > snapshot.number);
    let is_last_of = |span_ms: u64| later().all(|other| other.taken_ms / span_ms != snapshot.taken_ms / span_ms);
    let age_ms = now_ms.saturating_sub(snapshot.taken_ms);
    later().count() < NEWEST_KEPT
        || (age_ms < DAY_MS && is_last_of(HOUR_MS))
        || (age_ms < 7 * DAY_MS && is_last_of(DAY_MS))
}
