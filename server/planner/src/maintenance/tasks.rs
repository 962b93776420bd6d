//! Declares the jobs that Muster schedules by itself, and when each is due.

use muster_model::certificates::CertificateKind;
use muster_state::{
    State,
    record::{Cluster, Job, JobKind, JobState, Node},
};

use super::{Task, TaskOrigin};
use crate::{backoff::retry_at_ms, renewal};

/// The tasks, the most urgent first.
const TASKS: [JobKind; 6] = [
    JobKind::RenewCertificates,
    JobKind::UpdateControlPlanePki,
    JobKind::UpdateKubeletPki,
    JobKind::ReissueKubeletCertificate,
    JobKind::ReconcileControlPlane,
    JobKind::ImportImages,
];
/// Tasks that follow each other within this many milliseconds back off, even if they succeed.
const REPEAT_MS: u64 = 3_600_000;
/// How long a manual Kubernetes upgrade is assumed to last after a node reports a new version, in milliseconds.
const MANUAL_UPGRADE_IDLE_MS: u64 = 600_000;
/// How long all nodes must go without a version change before a repair restarts static Pods, in milliseconds.
const QUIET_MS: u64 = 20_000;

/// Returns the most urgent task that `node` needs, and that has no backoff to wait for.
pub(super) fn due(state: &State, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Task> {
    TASKS.into_iter().find_map(|kind| {
        let need = state.task_need(node, kind, now_ms)?;
        let is_due = match kind {
            JobKind::RenewCertificates => renewal::failure(state, node).is_none_or(|(_, retry_ms)| retry_ms <= now_ms),
            JobKind::ReconcileControlPlane => {
                has_manual_upgrade_ended(state, cluster, node, now_ms)
                    && state.job_blocker(node, kind, &need.overrides, now_ms).is_none()
            }
            _ => true,
        };
        (is_due && need.previous.is_none_or(|job| now_ms >= retry_at_ms(job))).then(|| Task {
            job: kind,
            origin: TaskOrigin::Background { failures: need.previous.map_or(0, |job| failures_after(job, now_ms)) },
            overrides: need.overrides,
            deadline_ms: deadline_ms(node, kind),
        })
    })
}

/// Returns the number of attempts that count towards the backoff of the task that follows `previous`.
fn failures_after(previous: &Job, now_ms: u64) -> u32 {
    match previous.state {
        JobState::Done if now_ms < previous.finished_ms.saturating_add(REPEAT_MS) => {
            previous.failures.saturating_add(1)
        }
        JobState::Done => 0,
        _ => previous.failures,
    }
}

fn deadline_ms(node: &Node, kind: JobKind) -> u64 {
    match kind {
        JobKind::RenewCertificates => node.first_to_expire(CertificateKind::Renewable).map_or(0, |first| first.ends_ms),
        JobKind::ReconcileControlPlane | JobKind::ImportImages => u64::MAX,
        _ => 0,
    }
}

/// Checks that no user seems to be upgrading the cluster by hand, which a restart of static Pods would disturb.
fn has_manual_upgrade_ended(state: &State, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
    let version = |node: &Node| node.preflight.as_ref().map(|report| report.api_server_version.clone());
    let unchanged_ms = |node: &Node| now_ms.saturating_sub(node.drift.settings.changed_ms);
    let is_quiet = |other: &Node| unchanged_ms(other) >= QUIET_MS && (other.has_joined() || other.has_stopped());
    let is_uniform = state.joined_control_planes(&cluster.id).all(|other| version(other) == version(node));
    (is_uniform && state.nodes_of(&cluster.id).all(is_quiet)) || unchanged_ms(node) >= MANUAL_UPGRADE_IDLE_MS
}
