//! Passes the `etcd-join` permit on. If a holder failed, evidence is needed first: from the
//! leader's own view of etcd, or else from a custodian.

use muster_cluster::Cause;
use muster_state::{
    NodeId,
    command::{DropEtcdLearner, GrantPermit},
    etcd::{comes_after, left_behind},
    record::{Cluster, JobState, Node, Permit, PermitKind, Task},
};

use super::{Planned, View, tasks};

/// Pause between two looks at etcd for the same evidence.
const EVIDENCE_PAUSE_MS: u64 = 10_000;

pub(super) fn plan(view: View<'_>, cluster: &Cluster) -> Option<Planned> {
    let permit = cluster.permit(PermitKind::EtcdJoin);
    let Some(holder) = permit.holder.clone() else {
        return next(view, cluster).map(|node| grant(cluster, node));
    };
    let node = view.state.nodes.get(&holder);
    if let Some(node) = node.filter(|node| wants(node) && permit.attempt < node.attempt && !waits(view, cluster, node))
    {
        // The holder itself tries again: nobody else may have come in between.
        return Some(grant(cluster, node));
    }
    if !permit.evidence_wanted {
        return None;
    }
    match cluster.etcd.as_ref().filter(|seen| cluster.spec.is_linked() && seen.is_current()) {
        Some(seen) => {
            let left = drop_learner(cluster, &permit).filter(|left| seen.removal(&left.member).is_none());
            left.map(Planned::propose)
        }
        None => list_members(view, cluster, holder),
    }
}

/// The command to remove a learner that the holder left behind and that blocks the permit.
fn drop_learner(cluster: &Cluster, permit: &Permit) -> Option<DropEtcdLearner> {
    let left = &left_behind(cluster, permit)?.member;
    let peer_url = left.peer_urls.first()?.clone();
    Some(DropEtcdLearner { cluster: cluster.id.clone(), member: left.id.clone(), peer_url })
}

/// Where the leader doesn't see etcd, a custodian looks at it.
fn list_members(view: View<'_>, cluster: &Cluster, about: NodeId) -> Option<Planned> {
    let task = Task::ListEtcdMembers(about);
    let asked_ms =
        view.state.tasks(&cluster.id).filter(|(_, other)| **other == task).map(|(job, _)| job.created_ms).max();
    if asked_ms.is_some_and(|asked_ms| view.now_ms.saturating_sub(asked_ms) < EVIDENCE_PAUSE_MS) {
        return None;
    }
    tasks::open(view, cluster, task)
}

fn grant(cluster: &Cluster, node: &Node) -> Planned {
    Planned::propose(GrantPermit { cluster: cluster.id.clone(), kind: PermitKind::EtcdJoin, node: node.id.clone() })
}

/// Whether something keeps the node from joining etcd now.
fn waits(view: View<'_>, cluster: &Cluster, node: &Node) -> bool {
    view.state.etcd_hindrance(&cluster.id, node).is_some()
}

/// The next holder, among the nodes that can proceed. First a node at the last holder's address,
/// since that holder may have left a learner in etcd. Then one whose agent is attached, then the
/// longest waiting, then the lowest id.
fn next<'a>(view: View<'a>, cluster: &'a Cluster) -> Option<&'a Node> {
    let is_next =
        |node: &&Node| node.locked.is_none() && node.is_proven() && wants(node) && !waits(view, cluster, node);
    let waiting = view.state.control_planes(&cluster.id).filter(is_next);
    let permit = cluster.permit(PermitKind::EtcdJoin);
    let turn = |node: &&Node| {
        let since = node.timeline.last().map_or(0, |entry| entry.at_ms);
        (!comes_after(cluster, &permit, node), !(view.is_attached)(node), since, node.id.clone())
    };
    waiting.min_by_key(turn)
}

/// A step that still runs after an operator has freed its permit can't be granted another.
fn wants(node: &Node) -> bool {
    let step = node.current_step().filter(|step| step.state == JobState::Waiting);
    step.is_some_and(|step| step.kind.permit() == Some(PermitKind::EtcdJoin))
}

/// Fails each attempt whose permit an operator has freed in the middle of its step. That step would
/// never be open again. The agent then resumes the join, or resets the machine if that is safe.
pub(super) fn taken_away(view: View<'_>) -> impl Iterator<Item = Planned> {
    // Only control planes hold permits.
    let control_planes = view.state.clusters.keys().flat_map(|cluster| view.state.control_planes(cluster));
    control_planes.filter(|node| node.locked.is_none() && node.is_proven()).filter_map(move |node| {
        let step = node.current_step().filter(|step| step.state == JobState::Running)?;
        let why = "nothing, since it was away when its permit was freed; the join is retried when it comes back";
        (!view.state.may_run(node, step.kind)).then(|| Planned::give_up(step, node.attempt, Cause::Interrupted, why))
    })
}
