//! Starts restore drills and other copies of snapshots, and records how they end.

pub(crate) mod open;

use muster_model::{
    Cause, JobArgument,
    maintenance::{drain::DrainOptions, upgrade},
    snapshot_copy::{CopyJob, CopyPurpose},
};
use serde::{Deserialize, Serialize};

use super::record::Drill;
use crate::{
    Change, ClusterId, NodeId, Refusal, State,
    conflict::{NewWork, OpenWork},
    jobs::commands::report::JobOutcome,
    message::{Message, msg},
    operation::{
        Kind,
        commands::{steps::Steps, work::Work},
    },
    record::{Cluster, Job, JobKind, Node, Operation, Outcome, StepProgress, Target},
    state::Context,
};

/// Starts a restore drill, unless the cluster already has one for the same snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartDrill {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot, or 0 for the newest that is not suspect.
    pub snapshot: u64,
}

impl StartDrill {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let is_new = state.open_drill(state.cluster(&self.cluster)?).is_none();
        state.request_copy(Kind::RestoreDrill, &self.cluster, self.snapshot, CopyJob::new(CopyPurpose::Drill))?;
        if let Some(cluster) = state.clusters.get_mut(&self.cluster).filter(|_| is_new) {
            cluster.snapshots.drill_started_ms = context.now_ms;
            cluster.snapshots.drills_started = cluster.snapshots.drills_started.wrapping_add(1);
        }
        Ok(())
    }
}

/// The work of a kind of operation whose only step runs a copy. A cluster has at most one open operation of each.
pub(crate) struct CopyWork(pub(crate) Kind, pub(crate) Steps);

impl Work for CopyWork {
    fn outcome(&self, state: &State, cluster: &Cluster) -> Option<Outcome> {
        let operation = state.open_operations(&cluster.id).find(|it| it.kind == self.0)?;
        let is_pending =
            |target: &Target| target.outcome.is_none() && !matches!(target.progress, StepProgress::Done(_));
        let (id, target) = operation.targets.iter().find(|(_, target)| is_pending(target))?;
        // Another control plane can take the next drill.
        let is_lost = |node: &Node| node.has_left() || (self.0 == Kind::RestoreDrill && node.disconnection().is_some());
        let is_restored = NewWork::Download.is_held_by(OpenWork::Restore, cluster);
        (is_restored || state.nodes.get(id).is_none_or(is_lost))
            .then(|| Outcome::Aborted(msg::copy_lost_its_node(&target.name)))
    }

    fn target_outcome(&self, _: &State, _: &Cluster, _: &Node, target: &Target) -> Option<Outcome> {
        if let StepProgress::Done(summary) = &target.progress {
            Some(Outcome::Succeeded(summary.clone()))
        } else {
            None
        }
    }

    fn owns(&self, job: &Job) -> bool {
        self.1.owns(job)
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        for id in operation.targets.keys() {
            if let Some(node) = state.nodes.get_mut(id) {
                node.withdraw_jobs(|job| runs(job, operation), msg::cancelled(), context.now_ms);
                state.refresh_node(id);
            }
        }
        state.changes.push(Change::Cluster(operation.cluster.clone()));
        Ok(())
    }

    fn retry(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        self.1.retry(state, operation, context)
    }
}

/// Checks whether `job` runs the copy of `operation`.
fn runs(job: &Job, operation: &Operation) -> bool {
    let is_started = operation.targets.get(&job.node).is_some_and(|target| target.progress == StepProgress::Started);
    is_started && matches!(job.argument(), JobArgument::SnapshotCopy(copy) if operation.copy() == Some(copy.as_ref()))
}

impl State {
    /// Records that the current command requests an operation of this kind, which runs `copy` on the cluster's
    /// snapshot `number`, or on its newest if that is 0. Continues an open one for the same snapshot.
    pub(crate) fn request_copy(
        &mut self,
        kind: Kind,
        id: &ClusterId,
        number: u64,
        copy: CopyJob,
    ) -> Result<(), Refusal> {
        let cluster = self.cluster(id)?;
        if let Some(why) = NewWork::Download.refusal(cluster, None) {
            return Err(Refusal::invalid("cluster", why));
        }
        let snapshot = match number {
            0 => self
                .newest_snapshot(cluster)
                .ok_or_else(|| Refusal::invalid("snapshot", msg::copy_needs_snapshot(&cluster.spec.name)))?,
            _ => (cluster.snapshots.kept.iter().find(|it| it.number == number))
                .ok_or_else(|| Refusal::not_found("snapshot", number))?,
        };
        // It would pass for a snapshot that no restore accepts.
        if let Some(why) = cluster.why_outdated(snapshot).filter(|_| copy.purpose == CopyPurpose::Drill) {
            return Err(Refusal::Etcd(why));
        }
        let copy = CopyJob { snapshot: snapshot.number, bytes: snapshot.content.bytes, ..copy };
        let open = self.open_operations(id).find(|it| it.kind == kind);
        if let Some((open, other)) = open.and_then(|it| Some((it, it.copy()?.snapshot))) {
            if other != copy.snapshot {
                return Err(Refusal::invalid("cluster", msg::copy_of_other_snapshot(&open.id(), &other)));
            }
            let nodes = open.targets.keys().cloned().collect();
            self.request_operation(kind, id, nodes);
        } else {
            let node = self.copy_runner(cluster).map(|node| node.id.clone());
            let node = node.ok_or_else(|| Refusal::invalid("cluster", msg::copy_needs_control_plane()))?;
            let nodes = [node.clone()].into();
            self.request_steps(kind, &nodes, &DrainOptions::default(), |_, _, _| ((), upgrade::Target::default()));
            let number = self.last_operation;
            if let Some(group) = self.operation_mut(id, number).and_then(|it| it.groups.first_mut()) {
                group.copy = Some(Box::new(copy));
            }
            self.refresh_node(&node);
        }
        self.changes.push(Change::Cluster(id.clone()));
        Ok(())
    }

    /// Withdraws the copy that the node runs, because it gets a job of this kind.
    pub(crate) fn preempt_copy(&mut self, id: &NodeId, kind: JobKind) -> Option<()> {
        let node = self.nodes.get(id)?;
        let (job, why) = (node.copy_job()?.0.clone(), msg::copy_preempted(&kind, &node.label()));
        self.nodes.get_mut(id)?.jobs.retain(|other| other.id != job.id);
        self.abort_copy(&job, why)
    }

    /// Ends the operation of a copy without a result.
    fn abort_copy(&mut self, job: &Job, why: Message) -> Option<()> {
        let cluster = self.nodes.get(&job.node)?.placement()?.cluster.clone();
        self.end_operations(&cluster, |operation| runs(job, operation), &Outcome::Aborted(why));
        self.changes.push(Change::Cluster(cluster));
        Some(())
    }

    /// Records the end of a job that has run `copy`. Any failure but [`Cause::CopyFailed`] says nothing about the snapshot.
    /// Returns `None` if the job has no result.
    pub(crate) fn record_copy_job(&mut self, job: &Job, copy: &CopyJob, outcome: &JobOutcome) -> Option<()> {
        let node = self.nodes.get(&job.node)?;
        let (cluster, name) = (node.placement()?.cluster.clone(), node.label());
        if matches!(outcome, JobOutcome::Failed { cause, .. } if cause.parse::<Cause>().ok() != Some(Cause::CopyFailed))
        {
            self.abort_copy(job, msg::copy_skipped(&name, &job.evidence.message));
            return None;
        }
        // Once its operation has ended, the snapshot may have been pruned.
        self.open_operations(&cluster).find(|operation| runs(job, operation))?;
        self.record_step_job(job);
        if copy.purpose == CopyPurpose::Drill {
            let (has_passed, evidence) =
                (matches!(outcome, JobOutcome::Succeeded { .. }), job.evidence.message.clone());
            let drill = Drill { snapshot: copy.snapshot, ended_ms: self.now_ms, has_passed, evidence };
            let snapshots = &mut self.clusters.get_mut(&cluster)?.snapshots;
            if let Some(snapshot) = snapshots.kept.iter_mut().find(|it| it.number == copy.snapshot) {
                snapshot.drill = Some(drill.clone());
            }
            // The result for an older snapshot does not replace that for a newer one.
            if snapshots.last_drill.as_ref().is_none_or(|last| last.snapshot <= copy.snapshot) {
                snapshots.last_drill = Some(drill);
            }
        }
        self.changes.push(Change::Cluster(cluster));
        Some(())
    }
}
