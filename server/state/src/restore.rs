//! Restores a cluster from an etcd snapshot (docs/clusters/restore-etcd.md).
//!
//! [`RestoreCluster`](crate::command::RestoreCluster) records the request.
//! [`State::restore_progress`] derives the next action from the records, and
//! [`AdvanceRestore`](crate::command::AdvanceRestore) applies it, so a restore continues after any
//! crash. The restored control plane starts only after every old one has reported that it stopped,
//! or was confirmed to be powered off.

pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;
mod stages;

use muster_cluster::JobArgument;
use muster_cluster::condition::{
    ClusterCondition::{ControllerManagerReady, SchedulerReady},
    ConditionStatus,
};

use crate::{
    NodeId, Phase, State,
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

/// The next action of a restore, or the reason why there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreProgress {
    /// [`AdvanceRestore`](crate::command::AdvanceRestore) must apply this action.
    Due(RestoreAction),
    /// The restore waits for something that needs no user.
    Waiting(Message),
    /// The restore waits for a new etcd snapshot, which the leader must request.
    Snapshot,
    /// The restore cannot continue until a user or a disconnected machine acts.
    Blocked(Message),
}

/// A change that advances a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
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

    /// Returns the next action of the cluster's restore, or `None` if nothing is left to do.
    pub fn restore_progress(&self, cluster: &Cluster, now_ms: u64) -> Option<RestoreProgress> {
        let restore = cluster.restore.as_ref()?;
        let target = self.nodes.get(&restore.node);
        Some(match (restore.stage, target) {
            (RestoreStage::Done | RestoreStage::Aborted, _) => {
                let id = self.returned_machine(restore, now_ms)?;
                RestoreProgress::Due(RestoreAction::DeleteNode(id.clone()))
            }
            (RestoreStage::Prepare, None) => enter(RestoreStage::Aborted, msg::restore_target_removed()),
            (RestoreStage::Stop | RestoreStage::Start, None) => RestoreProgress::Blocked(msg::restore_target_removed()),
            (RestoreStage::Prepare, Some(target)) => self.prepare_progress(cluster, restore, target),
            (RestoreStage::Stop, Some(_)) => self.stop_progress(restore, now_ms),
            (RestoreStage::Start, Some(target)) => start_progress(target),
            (RestoreStage::Rejoin, _) => self.rejoin_progress(cluster, restore, now_ms),
        })
    }

    fn prepare_progress(&self, cluster: &Cluster, restore: &Restore, target: &Node) -> RestoreProgress {
        let job = restore.job(target, JobKind::PrepareRestore);
        if let Some(job) = job.filter(|job| job.state == JobState::Failed) {
            return enter(RestoreStage::Aborted, msg::detail(&target.label(), &job.evidence.message));
        }
        if target.preflight.is_none() {
            return RestoreProgress::Waiting(msg::restore_waits_for_agent(&target.label()));
        }
        // A simulated machine would report success, and real control planes would be stopped.
        if cluster.restored_snapshot().is_none_or(|snapshot| snapshot.content.simulated != target.simulated) {
            return enter(RestoreStage::Aborted, msg::restore_mixes_simulated(&target.label()));
        }
        if let Some((why, fails)) = self.install_status(target) {
            let text = msg::detail(&target.label(), &why);
            return if fails { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) };
        }
        if let Some(why) = why_unable(target, JobKind::PrepareRestore) {
            return RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why));
        }
        match job {
            None => open(target, JobKind::PrepareRestore),
            Some(job) if job.is_open() => RestoreProgress::Waiting(msg::restore_preparing(&target.label())),
            // Stopping only some control planes would cause an outage that no restore follows.
            Some(_) => self
                .old_control_planes(cluster)
                .find_map(cannot_stop)
                .or_else(|| {
                    restore.stopping.iter().find(|id| !self.nodes.contains_key(*id)).map(|id| self.forgotten(id))
                })
                .unwrap_or_else(|| enter(RestoreStage::Stop, Message::default())),
        }
    }

    /// Blocks the restore because of a forgotten control plane, whose machine may still run.
    fn forgotten(&self, id: &NodeId) -> RestoreProgress {
        let name = self.removed_nodes.get(id).map_or_else(|| id.to_string(), |it| it.label.clone());
        RestoreProgress::Blocked(msg::restore_cannot_stop(&name, &msg::removed_by_user()))
    }

    fn stop_progress(&self, restore: &Restore, now_ms: u64) -> RestoreProgress {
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
            return enter(RestoreStage::Start, Message::default());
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

    /// Returns the former ID of a superseded machine that has enrolled again. Its kubelet may have
    /// registered a Node before its agent stopped it.
    fn returned_machine<'a>(&self, restore: &'a Restore, now_ms: u64) -> Option<&'a NodeId> {
        restore.powered_off.iter().find(|id| {
            let keys = self.removed_nodes.get(*id).filter(|it| it.superseded).into_iter().flat_map(|it| &it.keys);
            keys.filter_map(|key| self.node_of_key(key)).any(|it| now_ms >= it.created_ms + SUPERSEDED_STOP_MS)
        })
    }
}

fn start_progress(target: &Node) -> RestoreProgress {
    if target.has_joined() {
        enter(RestoreStage::Rejoin, Message::default())
    } else if let Some(why) = why_unable(target, JobKind::Restore) {
        RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why))
    } else if target.phase == Phase::Failed {
        let text = msg::detail(&target.label(), &target.message);
        if needs_user(target) { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) }
    } else if target.steps.is_empty() {
        RestoreProgress::Due(RestoreAction::Instruct)
    } else {
        RestoreProgress::Waiting(msg::restore_starting(&target.label()))
    }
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
