//! Plans the stages of a restore (docs/clusters/restore-etcd.md).

use muster_model::condition::{
    ClusterCondition::{ControllerManagerReady, SchedulerReady},
    ConditionStatus,
};
use muster_state::{
    Message, Phase, State,
    message::msg,
    nodes::control_planes::why_unable,
    record::{Cluster, JobKind, JobState, Node, Restore, RestoreStage},
    restore::{RestoreAction, RestoreProgress, cannot_start, cannot_stop, enter, needs_user},
};

use crate::backoff::retry_at_ms;

/// How long a superseded machine gets to stop its kubelet before the Node that it registered again
/// is deleted, in milliseconds.
const SUPERSEDED_STOP_MS: u64 = 30_000;
/// The number of consecutive failed snapshots after which a restore ends without a new snapshot.
const SNAPSHOT_FAILURES_MAX: u32 = 3;
/// How long the last stage of a restore waits for a disconnected agent, in milliseconds.
const RECONNECT_TIMEOUT_MS: u64 = 120_000;
/// How long the control planes get to become Ready after the last one has joined, in milliseconds.
const READY_TIMEOUT_MS: u64 = 180_000;

/// Plans the next action of the cluster's restore. Returns `None` if nothing is left to do.
#[must_use]
pub fn progress(state: &State, cluster: &Cluster, now_ms: u64) -> Option<RestoreProgress> {
    let restore = cluster.restore.as_ref()?;
    let target = state.nodes.get(&restore.node);
    Some(match (restore.stage, target) {
        (RestoreStage::Done | RestoreStage::Aborted, _) => {
            let (id, _) =
                state.returned_machines(restore).find(|(_, it)| now_ms >= it.created_ms + SUPERSEDED_STOP_MS)?;
            RestoreProgress::Due(RestoreAction::DeleteNode(id.clone()))
        }
        (RestoreStage::Prepare, None) => enter(RestoreStage::Aborted, msg::restore_target_removed()),
        (RestoreStage::Stop | RestoreStage::Start, None) => RestoreProgress::Blocked(msg::restore_target_removed()),
        (RestoreStage::Prepare, Some(target)) => prepare_progress(state, cluster, restore, target),
        (RestoreStage::Stop, Some(_)) => stop_progress(state, cluster, restore, now_ms),
        (RestoreStage::Start, Some(target)) => start_progress(target),
        (RestoreStage::Rejoin, _) => rejoin_progress(state, cluster, restore, now_ms),
    })
}

fn prepare_progress(state: &State, cluster: &Cluster, restore: &Restore, target: &Node) -> RestoreProgress {
    let job = restore.job(target, JobKind::PrepareRestore);
    if let Some(job) = job.filter(|job| !job.is_open() && job.state != JobState::Done) {
        return enter(RestoreStage::Aborted, msg::detail(&target.label(), &job.evidence.message));
    }
    state.cannot_prepare(cluster, target).unwrap_or_else(|| match job {
        None => open(target, JobKind::PrepareRestore),
        Some(job) if job.is_open() => RestoreProgress::Waiting(msg::restore_preparing(&target.label())),
        Some(_) => {
            state.cannot_stop_all(cluster, restore).unwrap_or_else(|| enter(RestoreStage::Stop, Message::default()))
        }
    })
}

fn stop_progress(state: &State, cluster: &Cluster, restore: &Restore, now_ms: u64) -> RestoreProgress {
    let mut progress = None;
    for id in &restore.stopping {
        let Some(node) = state.nodes.get(id) else {
            progress = Some(state.forgotten(id));
            continue;
        };
        let failed = match (cannot_stop(node), restore.job(node, JobKind::StopControlPlane)) {
            (Some(blocked), _) => Some(blocked),
            (None, Some(job)) if job.is_open() => None,
            (None, Some(job)) if now_ms < retry_at_ms(job) => {
                Some(RestoreProgress::Blocked(msg::restore_cannot_stop(&node.label(), &job.evidence.message)))
            }
            (None, _) => return open(node, JobKind::StopControlPlane),
        };
        progress = progress.or(failed);
    }
    if restore.stopping.is_empty() {
        let doubt = state.doubtful_fence(cluster, restore, now_ms);
        return doubt.map_or_else(|| enter(RestoreStage::Start, Message::default()), RestoreProgress::Blocked);
    }
    let names = Message::list(restore.stopping.iter().filter_map(|id| state.nodes.get(id)).map(Node::label));
    progress.unwrap_or_else(|| RestoreProgress::Waiting(msg::restore_stopping(&names)))
}

fn rejoin_progress(state: &State, cluster: &Cluster, restore: &Restore, now_ms: u64) -> RestoreProgress {
    if !cluster.is_connected() {
        return RestoreProgress::Waiting(msg::restore_waits_for_api());
    }
    let may_reconnect =
        |node: &&Node| node.disconnection().is_some_and(|it| now_ms.saturating_sub(it.at_ms) < RECONNECT_TIMEOUT_MS);
    if let Some(node) = state.control_planes(&cluster.id).find(may_reconnect) {
        return RestoreProgress::Waiting(msg::detail(&node.label(), &msg::agent_not_connected()));
    }
    // Until then, the newest snapshot holds data from before the restore.
    let snapshots = &cluster.snapshots;
    let has_snapshot = snapshots.kept.last().is_some_and(|it| it.taken_ms >= restore.stage_ms);
    let has_given_up = snapshots.failures >= SNAPSHOT_FAILURES_MAX || state.snapshot_taker(cluster).is_err();
    if !has_snapshot && !has_given_up {
        return RestoreProgress::Snapshot;
    }
    if let Some(name) = cluster.nodes_to_delete.first() {
        return match &cluster.maintenance.deletion_problem {
            problem if problem.is_empty() => RestoreProgress::Waiting(msg::restore_deleting_node(name)),
            problem => RestoreProgress::Blocked(problem.clone()),
        };
    }
    let connected = || state.nodes_of(&cluster.id).filter(|node| node.attached.is_some());
    let restarts =
        || state.nodes_of(&cluster.id).filter_map(|it| Some((it, restore.job(it, JobKind::RestartKubelet)?)));
    if let Some((node, _)) = restarts().find(|(node, job)| job.is_open() && why_unable(node, job.kind).is_none()) {
        return RestoreProgress::Waiting(msg::restore_restarting_kubelet(&node.label()));
    }
    if state.restore_key_check(cluster, now_ms).is_some() {
        return RestoreProgress::Waiting(msg::restore_checking_keys());
    }
    let is_held = |node: &Node| node.steps.is_empty() && state.why_control_planes_wait(cluster).is_some();
    let waiting = connected().filter(|node| node.is_control_plane() && !node.has_joined());
    let is_stuck = |it: &&Node| state.install_status(it).map_or_else(|| needs_user(it), |(_, fails)| fails);
    let (stuck, joining): (Vec<&Node>, Vec<&Node>) = waiting.partition(|it| is_stuck(it) || is_held(it));
    if !joining.is_empty() {
        let text = |node: &&Node| msg::detail(&node.label(), &node.phase);
        return RestoreProgress::Waiting(msg::restore_joining(&Message::list(joining.iter().map(text))));
    }
    let unready = unready_control_plane(state, cluster);
    let joined_ms = state.control_planes(&cluster.id).flat_map(|it| &it.steps).map(|step| step.finished_ms).max();
    if let Some(why) = unready.clone().filter(|_| now_ms < joined_ms.unwrap_or(0) + READY_TIMEOUT_MS) {
        return RestoreProgress::Waiting(why);
    }
    let cordons_ms = state.cordons_pending_since(cluster);
    if cordons_ms.is_some_and(|since_ms| now_ms < since_ms + READY_TIMEOUT_MS) {
        return RestoreProgress::Waiting(msg::restore_checking_cordons());
    }
    let why = |node: &Node| state.why_control_planes_wait(cluster).unwrap_or_else(|| node.message.clone());
    let problem = stuck.first().map(|node| msg::restore_node_not_joined(&node.label(), &why(node)));
    let problem = problem.or_else(|| {
        let node = state.control_planes(&cluster.id).find(|it| it.attached.is_none() && !it.has_joined())?;
        Some(msg::restore_node_not_joined(&node.label(), &msg::agent_not_connected()))
    });
    let problem = problem.or(unready).or_else(|| {
        let (node, job) = restarts().find(|(_, job)| job.state != JobState::Done)?;
        let why = why_unable(node, job.kind).filter(|_| job.is_open());
        Some(msg::restore_kubelet_failed(&node.label(), why.as_ref().unwrap_or(&job.evidence.message)))
    });
    let problem = problem.or_else(|| cordons_ms.map(|_| msg::restore_cordons_pending()));
    let problem = problem.or_else(|| (!has_snapshot).then(msg::restore_without_snapshot));
    enter(RestoreStage::Done, problem.unwrap_or_default())
}

/// Describes a joined control plane that is not Ready, or a component that holds no Lease.
fn unready_control_plane(state: &State, cluster: &Cluster) -> Option<Message> {
    let node = state.control_planes(&cluster.id).find(|it| it.has_joined() && it.phase != Phase::Ready);
    node.map(|node| msg::restore_node_not_ready(&node.label(), &node.message)).or_else(|| {
        let mut conditions = [ControllerManagerReady, SchedulerReady].map(|it| (it, cluster.condition(it))).into_iter();
        let (kind, failed) = conditions.find(|(_, condition)| condition.status == ConditionStatus::False)?;
        Some(msg::restore_condition_false(&kind.to_string(), &failed.message))
    })
}

fn start_progress(target: &Node) -> RestoreProgress {
    if target.has_joined() {
        enter(RestoreStage::Rejoin, Message::default())
    } else if let Some(progress) = cannot_start(target) {
        progress
    } else if target.steps.is_empty() {
        RestoreProgress::Due(RestoreAction::Instruct)
    } else {
        RestoreProgress::Waiting(msg::restore_starting(&target.label()))
    }
}

fn open(node: &Node, kind: JobKind) -> RestoreProgress {
    RestoreProgress::Due(RestoreAction::Open(node.id.clone(), kind))
}
