use muster_model::JobArgument;

use super::{JobOutcome, emit_job_finished};
use crate::{
    ClusterId, State,
    message::msg,
    record::{Job, JobInput, JobKind, JobState, Node},
    state::Change,
};

/// Updates the state after a task (a job planned by the leader) has ended.
pub(super) fn apply(state: &mut State, job: &Job, outcome: &JobOutcome) {
    let Some(cluster) = state.nodes.get(&job.node).and_then(Node::placement).map(|it| it.cluster.clone()) else {
        return;
    };
    if (matches!(job.kind, JobKind::CheckUpdate | JobKind::UpgradeAgent) || job.kind.is_install())
        && let Some(stored) = state.nodes.get_mut(&job.node).and_then(|node| node.job_mut(&job.id))
    {
        stored.input = JobInput::Task(JobArgument::None);
    }
    match (job.argument(), outcome) {
        // The plan, or the user who applied the cluster file, sees the result, so it needs no event.
        _ if matches!(job.kind, JobKind::CheckUpdate | JobKind::CheckVirtualIp) => {}
        _ if job.kind.is_install() => {
            state.record_install_result(job);
            // A failing job is retried without limit.
            if job.state == JobState::Done || job.failures == 1 {
                emit_job_finished(state, job);
            }
        }
        _ if job.kind == JobKind::PreparePatch => {
            state.record_patch_download(job, &outcome.patch());
            // Most daily downloads find nothing.
            if job.state == JobState::Failed {
                emit_job_finished(state, job);
            }
        }
        (JobArgument::Restore(_), _) => {
            emit_job_finished(state, job);
            state.record_restore_job(&cluster, job);
        }
        (JobArgument::SnapshotCopy(copy), _) => {
            // A copy that was skipped has not failed.
            if state.record_copy_job(job, copy, outcome).is_some() {
                emit_job_finished(state, job);
            }
        }
        (JobArgument::Snapshot(snapshot), _) => end_snapshot(state, &cluster, job, &snapshot.id),
        (_, JobOutcome::Succeeded { summary, .. }) if job.kind == JobKind::ReconcileControlPlane => {
            state.record_machine_check(&cluster, job, summary);
        }
        _ => {
            state.record_step_job(job);
            emit_job_finished(state, job);
        }
    }
}

/// Handles the end of an etcd snapshot job, which counts as failed unless a server has stored the
/// snapshot. Snapshots run hourly, so only the first in a series of failures emits an event.
fn end_snapshot(state: &mut State, cluster: &ClusterId, job: &Job, id: &str) {
    let Some(snapshots) = state.clusters.get_mut(cluster).map(|cluster| &mut cluster.snapshots) else { return };
    if snapshots.pending.take_if(|key| key.id == id).is_none() {
        return state.drop_tasks(cluster, |other, _| other.id == job.id);
    }
    let has_failed = job.state == JobState::Failed;
    snapshots.problem = if has_failed { job.evidence.message.clone() } else { msg::snapshot_not_received() };
    snapshots.failures = snapshots.failures.saturating_add(1);
    if has_failed && snapshots.failures == 1 {
        emit_job_finished(state, job);
    }
    state.changes.push(Change::Cluster(cluster.clone()));
}
