//! Invariants of removing nodes from their clusters.

use muster_state::{
    Command, State,
    etcd::check_removal,
    record::{Cluster, JobKind, Node, RemovalStage, WatchedMember},
};

/// Checks the jobs, Node deletions and dropped records that a command decided.
#[track_caller]
pub(super) fn check_step(before: &State, after: &State, command: &Command) {
    for was in before.nodes.values() {
        let Some((place, cluster)) = was.placement().and_then(|it| Some((it, before.clusters.get(&it.cluster)?)))
        else {
            continue;
        };
        let Some(node) = after.nodes.get(&was.id) else {
            if matches!(command, Command::AdvanceMaintenance(_)) {
                assert_eq!(was.maintenance.removal.as_ref().map(|it| it.stage), Some(RemovalStage::Delete));
                assert!(!cluster.nodes_to_delete.contains(&place.name), "{} was dropped before its Node", was.id);
            }
            continue;
        };
        let is_new = |kind| node.open_jobs().any(|job| job.kind == kind && was.job(&job.id).is_none());
        if is_new(JobKind::Decommission) {
            assert!(node.maintenance.removal.as_ref().is_some_and(|it| it.is_final && !it.powered_off));
            assert!(has_no_member(cluster, was), "a reset was ordered for {}, which may be an etcd member", was.id);
        }
        if let Some((own, view)) =
            member(cluster, was).zip(cluster.etcd.as_ref()).filter(|_| is_new(JobKind::LeaveControlPlane))
        {
            assert!(
                view.is_current() && check_removal(&view.members, &own.member.id).is_ok(),
                "{} stops: {view:?}",
                was.id
            );
        }
        let deletes =
            |node: &Node| node.maintenance.removal.as_ref().is_some_and(|it| it.stage == RemovalStage::Delete);
        if deletes(node) && !deletes(was) && matches!(command, Command::AdvanceMaintenance(_)) {
            assert!(was.attached.is_none(), "the Node of {} is deleted without a reset while its agent runs", was.id);
        }
        let begins = was.steps.is_empty() && node.steps.iter().any(|step| step.kind.begins_join());
        assert!(
            !begins || !cluster.nodes_to_delete.contains(&place.name),
            "{} joins before its old Node is gone",
            was.id
        );
    }
    for id in after.clusters.keys() {
        let stops = |node: &&Node| node.open_jobs().any(|job| job.kind == JobKind::LeaveControlPlane);
        assert!(after.control_planes(id).filter(stops).count() <= 1, "two control planes stop at once");
    }
}

fn member<'a>(cluster: &'a Cluster, node: &Node) -> Option<&'a WatchedMember> {
    cluster.etcd.as_ref()?.members.iter().find(|watched| watched.member.name == node.label())
}

/// Returns whether the node is known to have no etcd member. After its first reset began, a node
/// cannot have become a member again.
fn has_no_member(cluster: &Cluster, node: &Node) -> bool {
    let is_repeated = node.maintenance.removal.as_ref().is_some_and(|it| it.stage == RemovalStage::Reset);
    let is_current = cluster.etcd.as_ref().is_some_and(|view| view.is_current());
    !node.is_control_plane()
        || cluster.spec.has_external_etcd()
        || is_repeated
        || (is_current && member(cluster, node).is_none())
}
