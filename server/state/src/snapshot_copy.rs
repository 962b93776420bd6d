//! Copies of etcd snapshots, which a control plane runs in isolation, and the restore drills that use them. See
//! docs/clusters/verify-snapshots.md.

pub(crate) mod commands;
pub(crate) mod messages;
pub(crate) mod record;

use muster_model::{JobArgument, snapshot_copy::CopyJob};

use crate::{
    State,
    conflict::NewWork,
    message::Message,
    nodes::control_planes::why_unable,
    operation::Kind,
    record::{Cluster, Job, JobKind, Node, Operation, Outcome},
};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The time from a drill that has passed to the next one.
const DRILL_PERIOD_MS: u64 = 7 * DAY_MS;
/// The time from the start of a drill without a result to the next attempt.
const DRILL_RETRY_MS: u64 = 6 * HOUR_MS;
/// The time for which no hourly snapshot may be due when a weekly drill starts, because that job could end the drill.
const QUIET_MS: u64 = 40 * 60_000;

impl Node {
    /// Returns the node's open job that runs a copy of a snapshot, with its argument.
    pub fn copy_job(&self) -> Option<(&Job, &CopyJob)> {
        self.open_jobs().find_map(|job| {
            if let JobArgument::SnapshotCopy(copy) = job.argument() { Some((job, copy.as_ref())) } else { None }
        })
    }
}

impl Operation {
    /// Returns the argument of the operation's job while it is open, if it runs a copy of a snapshot.
    pub fn copy(&self) -> Option<&CopyJob> {
        self.groups.first()?.copy.as_deref()
    }
}

impl Cluster {
    /// Returns when the cluster's next weekly drill is due, in Unix milliseconds. A new cluster waits a day, in which
    /// it is set up, and a failed drill is repeated daily. Returns `None` if the cluster has no weekly drills.
    pub fn drill_due_ms(&self) -> Option<u64> {
        let is_off = [self.spec.restore_drills, self.spec.etcd_snapshots].contains(&Some(false));
        // A simulated snapshot holds nothing that a drill could verify.
        self.snapshots.kept.last().filter(|newest| !is_off && !newest.content.simulated)?;
        Some(match &self.snapshots.last_drill {
            Some(drill) => drill.ended_ms.saturating_add(if drill.has_passed { DRILL_PERIOD_MS } else { DAY_MS }),
            None => self.created_ms.saturating_add(DAY_MS),
        })
    }
}

impl State {
    /// Chooses the control plane that runs the cluster's next copy. An idle one comes first, and the choice rotates,
    /// so that one machine that is short of memory does not prevent every drill.
    pub fn copy_runner<'a>(&'a self, cluster: &'a Cluster) -> Option<&'a Node> {
        let is_able = |node: &&Node| {
            why_unable(node, JobKind::RunSnapshotCopy).is_none()
                && node.job_kinds.contains(JobKind::RunSnapshotCopy)
                && NewWork::Download.refusal(cluster, Some(node)).is_none()
        };
        let mut able: Vec<&Node> = self.joined_control_planes(&cluster.id).filter(is_able).collect();
        // A simulated machine would pass a real snapshot without reading it.
        if cluster.snapshots.kept.iter().any(|snapshot| !snapshot.content.simulated) {
            able.retain(|node| !node.simulated);
        }
        let turn = usize::try_from(cluster.snapshots.drills_started).unwrap_or_default().checked_rem(able.len())?;
        able.rotate_left(turn);
        able.into_iter().min_by_key(|node| node.open_jobs().next().is_some() || node.maintenance.cycle.is_some())
    }

    /// Returns the cluster's open restore drill.
    pub fn open_drill(&self, cluster: &Cluster) -> Option<&Operation> {
        self.open_operations(&cluster.id).find(|operation| operation.kind == Kind::RestoreDrill)
    }

    /// Returns why the cluster's last restore drill has ended without a result, if it has.
    pub fn why_drill_was_skipped(&self, cluster: &Cluster) -> Option<&Message> {
        let last = self.operations.get(&cluster.id)?.iter().rfind(|it| it.kind == Kind::RestoreDrill)?;
        last.outcome.as_ref().filter(|outcome| matches!(outcome, Outcome::Aborted(_))).map(Outcome::message)
    }

    /// Checks whether the cluster's weekly drill should start now.
    pub fn is_drill_due(&self, cluster: &Cluster, now_ms: u64) -> bool {
        let retry_ms = cluster.snapshots.drill_started_ms.saturating_add(DRILL_RETRY_MS);
        cluster.drill_due_ms().is_some_and(|due_ms| now_ms >= due_ms.max(retry_ms))
            && !cluster.maintenance.paused
            && NewWork::Download.may_start(cluster, None)
            && self.open_drill(cluster).is_none()
            && self.newest_snapshot(cluster).is_some_and(|newest| cluster.why_outdated(newest).is_none())
            && self.snapshot_in_progress(cluster, now_ms).is_none()
            && !self.is_snapshot_due(cluster, now_ms.saturating_add(QUIET_MS))
            && self.copy_runner(cluster).is_some_and(|node| node.open_jobs().next().is_none())
    }

    /// Checks whether the cluster's scheduled snapshot waits, because its job would end the copy that `taker` runs.
    /// It waits only until the last snapshot is 2 hours old, so that copies cannot prevent backups.
    pub fn snapshot_waits_for_copy(&self, cluster: &Cluster, taker: &Node, now_ms: u64) -> bool {
        let is_recent = |since_ms: u64| now_ms < since_ms.saturating_add(2 * HOUR_MS);
        taker.copy_job().is_some() && self.snapshot_pending_since(cluster).is_some_and(is_recent)
    }

    /// Checks whether a job or an operation needs the cluster's snapshot `number` for a copy.
    pub(crate) fn is_snapshot_copied(&self, cluster: &Cluster, number: u64) -> bool {
        self.open_operations(&cluster.id).filter_map(Operation::copy).any(|copy| copy.snapshot == number)
    }
}
