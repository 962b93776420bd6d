//! Restores a cluster from an etcd snapshot (docs/clusters/restore-etcd.md).
//!
//! [`RestoreCluster`](crate::command::RestoreCluster) records the request.
//! The leader derives the next action from the records with [`State::restore_progress`], so a restore
//! continues after any crash. [`AdvanceRestore`](crate::command::AdvanceRestore) checks only that the
//! proposed action is safe. The restored control plane starts only after every old one has reported
//! that it stopped, or was confirmed to be powered off.

pub(crate) mod commands;
pub(crate) mod keys;
pub(crate) mod messages;
pub(crate) mod operation;
pub mod record;
mod stages;

use muster_cluster::JobArgument;
use muster_cluster::condition::{
    ClusterCondition::{ControllerManagerReady, SchedulerReady},
    ConditionStatus,
};
use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Phase, State,
    configuration::why_joins_differ,
    disruption::control_planes::why_unable,
    message::{Message, msg},
    record::{Cluster, Job, JobKind, JobState, Node, Restore, RestoreStage},
};

/// How long a superseded machine gets to stop its kubelet before the Node that it registered again
/// is deleted, in milliseconds.
const SUPERSEDED_STOP_MS: u64 = 30_000;
/// The number of consecutive failed snapshots after which a restore ends without a new snapshot.
const SNAPSHOT_FAILURES_MAX: u32 = 3;
/// How long the last stage of a restore waits for a disconnected agent, in milliseconds.
const RECONNECT_TIMEOUT_MS: u64 = 120_000;
/// How long the control planes get to become Ready after the last one has joined, in milliseconds.
const READY_TIMEOUT_MS: u64 = 180_000;
/// How long a restore tries to check the restored encryption keys, in milliseconds.
const KEY_CHECK_TIMEOUT_MS: u64 = 600_000;

/// The next action of a restore, or the reason why there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreProgress {
    /// The leader must propose this action with [`AdvanceRestore`](crate::command::AdvanceRestore).
    Due(RestoreAction),
    /// The restore waits for something that needs no user.
    Waiting(Message),
    /// The restore waits for a new etcd snapshot, which the leader must request.
    Snapshot,
    /// The restore cannot continue until a user or a disconnected machine acts.
    Blocked(Message),
}

/// A change that advances a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreAction {
    /// Give the node a job of this kind.
    Open(NodeId, JobKind),
    /// Give the target its `restore` step.
    Instruct,
    /// Enter this stage, and record the message as the restore's problem.
    Enter(RestoreStage, Message),
    /// Delete the Node of this superseded machine, which was powered on again.
    DeleteNode(NodeId),
}

impl Restore {
    /// Checks whether the restore has neither succeeded nor been aborted.
    pub fn is_running(&self) -> bool {
        self.stage < RestoreStage::Done
    }

    /// Returns the node's newest job of this kind that belongs to this restore.
    pub(crate) fn job<'a>(&self, node: &'a Node, kind: JobKind) -> Option<&'a Job> {
        let is_own = |job: &&Job| matches!(job.task(), Some(JobArgument::Restore(it)) if it.id == self.target.id);
        node.jobs.iter().filter(is_own).rfind(|job| job.kind == kind)
    }
}

impl Cluster {
    /// Checks whether a restore has begun and its control plane is not up yet. No machine begins to
    /// join during that time.
    pub fn is_restoring(&self) -> bool {
        self.restore.as_ref().is_some_and(|restore| restore.stage < RestoreStage::Rejoin)
    }

    /// Checks whether a restore has begun, and has neither succeeded nor been aborted.
    pub fn has_running_restore(&self) -> bool {
        self.restore.as_ref().is_some_and(Restore::is_running)
    }

    /// Returns the ID of the last restore, once it has replaced the cluster's etcd.
    pub fn restored_etcd(&self) -> Option<u64> {
        let restore = self.restore.as_ref()?;
        (RestoreStage::Start..=RestoreStage::Done).contains(&restore.stage).then_some(restore.target.id)
    }
}

impl State {
    /// Returns the control-plane nodes that may run an etcd member or an API server, and therefore
    /// must stop before the cluster is restored.
    pub fn old_control_planes<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> {
        self.control_planes(&cluster.id).filter(|node| {
            !node.steps.is_empty()
                || node.failure.is_some()
                || node.preflight.as_ref().is_some_and(|report| report.joined)
                || cluster.restore.as_ref().is_some_and(|restore| restore.stopping.contains(&node.id))
        })
    }

    /// Returns the restored control plane if etcd must be scanned before others join. A snapshot from a key
    /// rotation brings back a key that they would not get, but that usually encrypts nothing yet.
    pub fn restore_key_check<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<&'a Node> {
        let restore = cluster.restore.as_ref().filter(|it| it.stage == RestoreStage::Rejoin)?;
        let is_due = restore.unused_keys.is_none()
            && now_ms < restore.stage_ms + KEY_CHECK_TIMEOUT_MS
            && cluster.maintenance.running().is_none()
            && self.control_planes(&cluster.id).any(|node| !node.has_joined());
        self.nodes.get(&restore.node).filter(|target| is_due && why_joins_differ(cluster, target).is_some())
    }

    /// Checks the safety preconditions of `action` in the restore's current stage. These are part of
    /// the replicated behaviour, so backoffs, timeouts and ordering do not belong here.
    fn is_safe_restore_action(&self, cluster: &Cluster, restore: &Restore, action: &RestoreAction) -> bool {
        use RestoreAction::{DeleteNode, Enter, Instruct, Open};
        use RestoreStage::{Aborted, Done, Prepare, Rejoin, Start, Stop};
        let target = self.nodes.get(&restore.node);
        let usable = || target.filter(|it| self.cannot_prepare(cluster, it).is_none());
        match (restore.stage, action) {
            (Prepare, Open(id, JobKind::PrepareRestore)) => {
                usable().is_some_and(|it| it.id == *id && restore.job(it, JobKind::PrepareRestore).is_none())
            }
            (Prepare, Enter(Stop, _)) => {
                let job = usable().and_then(|it| restore.job(it, JobKind::PrepareRestore));
                job.is_some_and(|job| job.state == JobState::Done) && self.cannot_stop_all(cluster, restore).is_none()
            }
            (Stop, Open(id, kind @ JobKind::StopControlPlane)) => {
                let node = self.nodes.get(id).filter(|_| target.is_some() && restore.stopping.contains(id));
                node.is_some_and(|it| cannot_stop(it).is_none() && !restore.job(it, *kind).is_some_and(Job::is_open))
            }
            (Stop, Enter(Start, _)) => {
                target.is_some()
                    && restore.stopping.is_empty()
                    && self.doubtful_fence(cluster, restore, self.now_ms).is_none()
            }
            (Start, Instruct) => target.is_some_and(|it| it.steps.is_empty() && cannot_start(it).is_none()),
            (Start, Enter(Rejoin, _)) => target.is_some_and(Node::has_joined),
            (Prepare, Enter(Aborted, _)) | (Rejoin, Enter(Done, _)) => true,
            (Done | Aborted, DeleteNode(former)) => self.returned_machines(restore).any(|(id, _)| id == former),
            _ => false,
        }
    }

    /// Plans the next action of the cluster's restore. Returns `None` if nothing is left to do.
    pub fn restore_progress(&self, cluster: &Cluster, now_ms: u64) -> Option<RestoreProgress> {
        let restore = cluster.restore.as_ref()?;
        let target = self.nodes.get(&restore.node);
        Some(match (restore.stage, target) {
            (RestoreStage::Done | RestoreStage::Aborted, _) => {
                let (id, _) =
                    self.returned_machines(restore).find(|(_, it)| now_ms >= it.created_ms + SUPERSEDED_STOP_MS)?;
                RestoreProgress::Due(RestoreAction::DeleteNode(id.clone()))
            }
            (RestoreStage::Prepare, None) => enter(RestoreStage::Aborted, msg::restore_target_removed()),
            (RestoreStage::Stop | RestoreStage::Start, None) => RestoreProgress::Blocked(msg::restore_target_removed()),
            (RestoreStage::Prepare, Some(target)) => self.prepare_progress(cluster, restore, target),
            (RestoreStage::Stop, Some(_)) => self.stop_progress(cluster, restore, now_ms),
            (RestoreStage::Start, Some(target)) => start_progress(target),
            (RestoreStage::Rejoin, _) => self.rejoin_progress(cluster, restore, now_ms),
        })
    }

    fn prepare_progress(&self, cluster: &Cluster, restore: &Restore, target: &Node) -> RestoreProgress {
        let job = restore.job(target, JobKind::PrepareRestore);
        if let Some(job) = job.filter(|job| !job.is_open() && job.state != JobState::Done) {
            return enter(RestoreStage::Aborted, msg::detail(&target.label(), &job.evidence.message));
        }
        self.cannot_prepare(cluster, target).unwrap_or_else(|| match job {
            None => open(target, JobKind::PrepareRestore),
            Some(job) if job.is_open() => RestoreProgress::Waiting(msg::restore_preparing(&target.label())),
            Some(_) => {
                self.cannot_stop_all(cluster, restore).unwrap_or_else(|| enter(RestoreStage::Stop, Message::default()))
            }
        })
    }

    /// Returns what happens instead if `target` cannot receive the snapshot now.
    fn cannot_prepare(&self, cluster: &Cluster, target: &Node) -> Option<RestoreProgress> {
        if target.preflight.is_none() {
            return Some(RestoreProgress::Waiting(msg::restore_waits_for_agent(&target.label())));
        }
        // A simulated machine would report success, and real control planes would be stopped.
        if cluster.restored_snapshot().is_none_or(|snapshot| snapshot.content.simulated != target.simulated) {
            return Some(enter(RestoreStage::Aborted, msg::restore_mixes_simulated(&target.label())));
        }
        if let Some((why, fails)) = self.install_status(target) {
            let text = msg::detail(&target.label(), &why);
            return Some(if fails { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) });
        }
        let why = why_unable(target, JobKind::PrepareRestore)?;
        Some(RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why)))
    }

    /// Blocks the restore if an old control plane cannot be stopped. Stopping only some would cause
    /// an outage that no restore follows.
    fn cannot_stop_all(&self, cluster: &Cluster, restore: &Restore) -> Option<RestoreProgress> {
        let forgotten = || restore.stopping.iter().find(|id| !self.nodes.contains_key(id)).map(|id| self.forgotten(id));
        self.old_control_planes(cluster).find_map(cannot_stop).or_else(forgotten)
    }

    /// Blocks the restore because of a forgotten control plane, whose machine may still run.
    fn forgotten(&self, id: &NodeId) -> RestoreProgress {
        let name = self.removed_nodes.get(id).map_or_else(|| id.to_string(), |it| it.label.clone());
        RestoreProgress::Blocked(msg::restore_cannot_stop(&name, &msg::removed_by_user()))
    }

    /// Returns why a fenced control plane is not known to be off now, if there is one.
    fn doubtful_fence(&self, cluster: &Cluster, restore: &Restore, now_ms: u64) -> Option<Message> {
        restore.powered_off_names.iter().find_map(|name| self.why_not_off(cluster, name, now_ms))
    }

    fn stop_progress(&self, cluster: &Cluster, restore: &Restore, now_ms: u64) -> RestoreProgress {
        let mut progress = None;
        for id in &restore.stopping {
            let Some(node) = self.nodes.get(id) else {
                progress = Some(self.forgotten(id));
                continue;
            };
            let failed = match (cannot_stop(node), restore.job(node, JobKind::StopControlPlane)) {
                (Some(blocked), _) => Some(blocked),
                (None, Some(job)) if job.is_open() => None,
                (None, Some(job)) if now_ms < job.retry_at_ms() => {
                    Some(RestoreProgress::Blocked(msg::restore_cannot_stop(&node.label(), &job.evidence.message)))
                }
                (None, _) => return open(node, JobKind::StopControlPlane),
            };
            progress = progress.or(failed);
        }
        if restore.stopping.is_empty() {
            let doubt = self.doubtful_fence(cluster, restore, now_ms);
            return doubt.map_or_else(|| enter(RestoreStage::Start, Message::default()), RestoreProgress::Blocked);
        }
        let names = Message::list(restore.stopping.iter().filter_map(|id| self.nodes.get(id)).map(Node::label));
        progress.unwrap_or_else(|| RestoreProgress::Waiting(msg::restore_stopping(&names)))
    }

    fn rejoin_progress(&self, cluster: &Cluster, restore: &Restore, now_ms: u64) -> RestoreProgress {
        if !cluster.is_connected() {
            return RestoreProgress::Waiting(msg::restore_waits_for_api());
        }
        let may_reconnect = |node: &&Node| {
            node.disconnection().is_some_and(|it| now_ms.saturating_sub(it.at_ms) < RECONNECT_TIMEOUT_MS)
        };
        if let Some(node) = self.control_planes(&cluster.id).find(may_reconnect) {
            return RestoreProgress::Waiting(msg::detail(&node.label(), &msg::agent_not_connected()));
        }
        // Until then, the newest snapshot holds data from before the restore.
        let snapshots = &cluster.snapshots;
        let has_snapshot = snapshots.kept.last().is_some_and(|it| it.taken_ms >= restore.stage_ms);
        let has_given_up = snapshots.failures >= SNAPSHOT_FAILURES_MAX || self.snapshot_taker(cluster).is_err();
        if !has_snapshot && !has_given_up {
            return RestoreProgress::Snapshot;
        }
        if let Some(name) = cluster.nodes_to_delete.first() {
            return match &cluster.maintenance.deletion_problem {
                problem if problem.is_empty() => RestoreProgress::Waiting(msg::restore_deleting_node(name)),
                problem => RestoreProgress::Blocked(problem.clone()),
            };
        }
        let connected = || self.nodes_of(&cluster.id).filter(|node| node.attached.is_some());
        let restarts =
            || self.nodes_of(&cluster.id).filter_map(|it| Some((it, restore.job(it, JobKind::RestartKubelet)?)));
        if let Some((node, _)) = restarts().find(|(node, job)| job.is_open() && why_unable(node, job.kind).is_none()) {
            return RestoreProgress::Waiting(msg::restore_restarting_kubelet(&node.label()));
        }
        if self.restore_key_check(cluster, now_ms).is_some() {
            return RestoreProgress::Waiting(msg::restore_checking_keys());
        }
        let is_held = |node: &Node| node.steps.is_empty() && self.why_control_planes_wait(cluster).is_some();
        let waiting = connected().filter(|node| node.is_control_plane() && !node.has_joined());
        let is_stuck = |it: &&Node| self.install_status(it).map_or_else(|| needs_user(it), |(_, fails)| fails);
        let (stuck, joining): (Vec<&Node>, Vec<&Node>) = waiting.partition(|it| is_stuck(it) || is_held(it));
        if !joining.is_empty() {
            let text = |node: &&Node| msg::detail(&node.label(), &node.phase);
            return RestoreProgress::Waiting(msg::restore_joining(&Message::list(joining.iter().map(text))));
        }
        let unready = self.unready_control_plane(cluster);
        let joined_ms = self.control_planes(&cluster.id).flat_map(|it| &it.steps).map(|step| step.finished_ms).max();
        if let Some(why) = unready.clone().filter(|_| now_ms < joined_ms.unwrap_or(0) + READY_TIMEOUT_MS) {
            return RestoreProgress::Waiting(why);
        }
        let cordons_ms = self.cordons_pending_since(cluster);
        if cordons_ms.is_some_and(|since_ms| now_ms < since_ms + READY_TIMEOUT_MS) {
            return RestoreProgress::Waiting(msg::restore_checking_cordons());
        }
        let why = |node: &Node| self.why_control_planes_wait(cluster).unwrap_or_else(|| node.message.clone());
        let problem = stuck.first().map(|node| msg::restore_node_not_joined(&node.label(), &why(node)));
        let problem = problem.or_else(|| {
            let node = self.control_planes(&cluster.id).find(|it| it.attached.is_none() && !it.has_joined())?;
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
    fn unready_control_plane(&self, cluster: &Cluster) -> Option<Message> {
        let node = self.control_planes(&cluster.id).find(|it| it.has_joined() && it.phase != Phase::Ready);
        node.map(|node| msg::restore_node_not_ready(&node.label(), &node.message)).or_else(|| {
            let mut conditions =
                [ControllerManagerReady, SchedulerReady].map(|it| (it, cluster.condition(it))).into_iter();
            let (kind, failed) = conditions.find(|(_, condition)| condition.status == ConditionStatus::False)?;
            Some(msg::restore_condition_false(&kind.to_string(), &failed.message))
        })
    }

    /// Returns the superseded machines that have enrolled again, with their former IDs. Their kubelets
    /// may have registered Nodes before their agents stopped them.
    fn returned_machines<'a>(&'a self, restore: &'a Restore) -> impl Iterator<Item = (&'a NodeId, &'a Node)> {
        restore.powered_off.iter().flat_map(move |id| {
            let keys = self.removed_nodes.get(id).filter(|it| it.superseded).into_iter().flat_map(|it| &it.keys);
            keys.filter_map(move |key| Some((id, self.node_of_key(key)?)))
        })
    }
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

/// Returns what the restore waits for if `target` cannot start the restored control plane now.
fn cannot_start(target: &Node) -> Option<RestoreProgress> {
    if let Some(why) = why_unable(target, JobKind::Restore) {
        return Some(RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why)));
    }
    let text = (target.phase == Phase::Failed).then(|| msg::detail(&target.label(), &target.message))?;
    Some(if needs_user(target) { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) })
}

/// Checks whether the node's join does not continue until a user fixes something.
fn needs_user(node: &Node) -> bool {
    let has_failed_preflight = node.preflight_judged == node.preflight_revision && !node.preflight_passed;
    node.locked.is_some()
        || node.failure.as_ref().is_some_and(|failure| failure.retry_at_ms == 0)
        || (node.steps.is_empty() && node.failure.is_none() && has_failed_preflight)
}

fn cannot_stop(node: &Node) -> Option<RestoreProgress> {
    let why = why_unable(node, JobKind::StopControlPlane)?;
    Some(RestoreProgress::Blocked(msg::restore_cannot_stop(&node.label(), &why)))
}

fn enter(stage: RestoreStage, problem: Message) -> RestoreProgress {
    RestoreProgress::Due(RestoreAction::Enter(stage, problem))
}

fn open(node: &Node, kind: JobKind) -> RestoreProgress {
    RestoreProgress::Due(RestoreAction::Open(node.id.clone(), kind))
}
