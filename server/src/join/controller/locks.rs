//! Grants the `etcd-join` lock, which lets one node at a time join etcd. If the holder's join
//! fails, etcd's members are listed again before the lock is granted to another node.

use muster_model::Cause;
use muster_state::{
    command::{DropEtcdLearner, GrantLock},
    etcd::{left_behind, reuses_abandoned_address},
    record::{Cluster, ClusterLock, JobState, LockKind, Node},
};

use crate::clusters::client_identity;
use crate::controller::plan::{PlanInput, PlannedAction};

pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Option<PlannedAction> {
    let lock = cluster.lock(LockKind::EtcdJoin);
    let Some(holder) = lock.holder.clone() else {
        return next_holder(view, cluster).map(|node| grant(cluster, node));
    };
    let node = view.state.nodes.get(&holder);
    if let Some(node) =
        node.filter(|node| needs_lock(node) && lock.attempt < node.attempt && !is_blocked(view, cluster, node))
    {
        // The holder is retrying, and no other node may take the lock in between.
        return Some(grant(cluster, node));
    }
    if !lock.etcd_check_requested {
        return None;
    }
    let seen = cluster.etcd.as_ref().filter(|seen| seen.is_current() && client_identity::has_etcd_key(cluster))?;
    drop_learner(cluster, &lock).filter(|left| seen.removal(&left.member).is_none()).map(PlannedAction::propose)
}

/// Returns the command that removes an etcd learner left behind by the lock holder's failed join.
/// The lock cannot pass to another node while that learner exists.
fn drop_learner(cluster: &Cluster, lock: &ClusterLock) -> Option<DropEtcdLearner> {
    let left = &left_behind(cluster, lock)?.member;
    let peer_url = left.peer_urls.first()?.clone();
    Some(DropEtcdLearner { cluster: cluster.id.clone(), member: left.id.clone(), peer_url })
}

fn grant(cluster: &Cluster, node: &Node) -> PlannedAction {
    PlannedAction::propose(GrantLock { cluster: cluster.id.clone(), kind: LockKind::EtcdJoin, node: node.id.clone() })
}

/// Checks whether something other than the `etcd-join` lock prevents the node from joining etcd,
/// such as a pending member removal.
fn is_blocked(view: PlanInput<'_>, cluster: &Cluster, node: &Node) -> bool {
    view.state.etcd_join_blocker(&cluster.id, node).is_some()
}

/// Selects the next node to receive the `etcd-join` lock, among those that are ready to join etcd.
///
/// If an earlier join may have left a learner in etcd, a node with that learner's address goes
/// first. The other nodes are ordered by whether their agent is connected, then by waiting time,
/// then by ID.
fn next_holder<'a>(view: PlanInput<'a>, cluster: &'a Cluster) -> Option<&'a Node> {
    let is_next = |node: &&Node| {
        node.locked.is_none() && node.has_verified_key() && needs_lock(node) && !is_blocked(view, cluster, node)
    };
    let waiting = view.state.control_planes(&cluster.id).filter(is_next);
    let lock = cluster.lock(LockKind::EtcdJoin);
    let priority = |node: &&Node| {
        let since = node.timeline.last().map_or(0, |entry| entry.at_ms);
        (!reuses_abandoned_address(cluster, &lock, node), !(view.is_attached)(node), since, node.id.clone())
    };
    waiting.min_by_key(priority)
}

/// Checks whether the node's current join step is waiting for the `etcd-join` lock. Returns `false`
/// for a step that is already running, even if its lock has been released.
fn needs_lock(node: &Node) -> bool {
    let step = node.current_step().filter(|step| step.state == JobState::Waiting);
    step.is_some_and(|step| step.kind.lock() == Some(LockKind::EtcdJoin))
}

/// Fails a running join step whose lock was force-released by a user. The step cannot continue
/// without the lock, so the node must retry its join.
pub(crate) fn fail_step_without_lock(view: PlanInput<'_>, node: &Node) -> Option<PlannedAction> {
    let step = node.current_step().filter(|step| step.state == JobState::Running)?;
    let why = "nothing, since it was disconnected when its lock was freed; the join is retried when it reconnects";
    (node.locked.is_none() && node.has_verified_key() && !view.state.may_run(node, step.kind))
        .then(|| PlannedAction::fail_job(step, node.attempt, Cause::Interrupted, why))
}
