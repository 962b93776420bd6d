//! Restores a cluster from an etcd snapshot (docs/clusters/restore-etcd.md).
//!
//! [`RestoreCluster`](crate::command::RestoreCluster) records the request.
//! The leader derives the next action from the records with the planner, so a restore
//! continues after any crash. [`AdvanceRestore`](crate::command::AdvanceRestore) checks only that the
//! proposed action is safe. The restored control plane starts only after every old one has reported
//! that it stopped, or was confirmed to be powered off.

pub(crate) mod commands;
pub(crate) mod keys;
pub(crate) mod messages;
mod policy;
pub mod record;

use muster_model::JobArgument;
use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Phase, State,
    configuration::why_joins_differ,
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{Cluster, Job, JobKind, Node, Restore, RestoreStage, Snapshot},
};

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
    pub fn job<'a>(&self, node: &'a Node, kind: JobKind) -> Option<&'a Job> {
        let is_own = |job: &&Job| matches!(job.task(), Some(JobArgument::Restore(it)) if it.id == self.target.id);
        node.jobs.iter().filter(is_own).rfind(|job| job.kind == kind)
    }
}

impl Cluster {
    /// Checks whether a restore has begun and its control plane is not up yet. No machine begins to
    /// join during that time.
    pub fn is_restoring(&self) -> bool {
        self.unfinished_restore().is_some()
    }

    /// Returns the restore that has begun, unless its control plane is up.
    pub fn unfinished_restore(&self) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.stage < RestoreStage::Rejoin)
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

    pub(crate) fn restored_snapshot(&self) -> Option<&Snapshot> {
        let number = self.restore_snapshot()?;
        self.snapshots.kept.iter().find(|snapshot| snapshot.number == number)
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

    /// Blocks the restore if an old control plane cannot be stopped. Stopping only some would cause
    /// an outage that no restore follows.
    pub fn cannot_stop_all(&self, cluster: &Cluster, restore: &Restore) -> Option<RestoreProgress> {
        let forgotten = || restore.stopping.iter().find(|id| !self.nodes.contains_key(id)).map(|id| self.forgotten(id));
        self.old_control_planes(cluster).find_map(cannot_stop).or_else(forgotten)
    }

    /// Blocks the restore because of a forgotten control plane, whose machine may still run.
    pub fn forgotten(&self, id: &NodeId) -> RestoreProgress {
        let name = self.removed_nodes.get(id).map_or_else(|| id.to_string(), |it| it.label.clone());
        RestoreProgress::Blocked(msg::restore_cannot_stop(&name, &msg::removed_by_user()))
    }

    /// Returns why a fenced control plane is not known to be off now, if there is one.
    pub fn doubtful_fence(&self, cluster: &Cluster, restore: &Restore, now_ms: u64) -> Option<Message> {
        restore.powered_off_names.iter().find_map(|name| self.why_not_off(cluster, name, now_ms))
    }

    /// Returns the superseded machines that have enrolled again, with their former IDs. Their kubelets
    /// may have registered Nodes before their agents stopped them.
    pub fn returned_machines<'a>(&'a self, restore: &'a Restore) -> impl Iterator<Item = (&'a NodeId, &'a Node)> {
        restore.powered_off.iter().flat_map(move |id| {
            let keys = self.removed_nodes.get(id).filter(|it| it.superseded).into_iter().flat_map(|it| &it.keys);
            keys.filter_map(move |key| Some((id, self.node_of_key(key)?)))
        })
    }
}

/// Returns what the restore waits for if `target` cannot start the restored control plane now.
pub fn cannot_start(target: &Node) -> Option<RestoreProgress> {
    if let Some(why) = why_unable(target, JobKind::Restore) {
        return Some(RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why)));
    }
    let text = (target.phase == Phase::Failed).then(|| msg::detail(&target.label(), &target.message))?;
    Some(if needs_user(target) { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) })
}

/// Checks whether the node's join does not continue until a user fixes something.
pub fn needs_user(node: &Node) -> bool {
    let has_failed_preflight = node.preflight_judged == node.preflight_revision && !node.preflight_passed;
    node.locked.is_some()
        || node.failure.as_ref().is_some_and(|failure| failure.retry_at_ms == 0)
        || (node.steps.is_empty() && node.failure.is_none() && has_failed_preflight)
}

/// Blocks the restore if the node cannot receive the job that stops its control plane.
pub fn cannot_stop(node: &Node) -> Option<RestoreProgress> {
    let why = why_unable(node, JobKind::StopControlPlane)?;
    Some(RestoreProgress::Blocked(msg::restore_cannot_stop(&node.label(), &why)))
}

/// Returns the progress that enters `stage`, and records `problem`.
pub fn enter(stage: RestoreStage, problem: Message) -> RestoreProgress {
    RestoreProgress::Due(RestoreAction::Enter(stage, problem))
}
