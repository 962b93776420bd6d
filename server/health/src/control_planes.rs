//! Builds the commands that remove a permanently lost node or etcd member.

use muster_model::{Role, claim};
use muster_proto::admin::v1::{Cluster, Node};

use super::FleetView;
use super::machines::argument;
use crate::show::cluster_name;

/// Returns the command that removes this node, and for a control plane also the one that replaces it.
pub(super) fn removal_of(known: &FleetView<'_>, node: &Node) -> String {
    let name = argument(known, node);
    let option = if node.connected || node.attempt == 0 { "" } else { " --powered-off" };
    if node.role == Role::ControlPlane.word() && node.attempt > 0 {
        return format!(
            "`muster node remove {name}{option}`, or with a new machine: `muster node replace {name}{option}`"
        );
    }
    format!("`muster node remove {name}{option}`")
}

/// Returns the commands that remove the control plane whose etcd member is called `name`.
pub(super) fn removal(known: &FleetView<'_>, cluster: &Cluster, name: &str) -> String {
    let by_hand =
        || format!("{}, then: `kubectl delete node {}`", remove_member_command(cluster, name), claim::word(name));
    node_of(known, cluster, name).map_or_else(by_hand, |node| removal_of(known, node))
}

/// Returns the command that removes the etcd member `name`, whose Node is already gone.
pub(super) fn member_removal(known: &FleetView<'_>, cluster: &Cluster, name: &str) -> String {
    node_of(known, cluster, name).map_or_else(|| remove_member_command(cluster, name), |node| removal_of(known, node))
}

/// Returns the command that removes an etcd member. A member that never started has only an ID, no
/// name.
pub(super) fn remove_member_command(cluster: &Cluster, name: &str) -> String {
    let mut members = cluster.etcd.iter().flat_map(|etcd| &etcd.members);
    let id = claim::word(members.find(|it| it.name == name || it.id == name).map_or("MEMBER", |it| &it.id));
    if cluster.etcd.as_ref().is_some_and(|etcd| etcd.problem.is_empty()) {
        return format!("`muster etcd remove {} {id}`", cluster_name(cluster));
    }
    format!("on another control plane (docs/clusters/replace-control-plane.md): `etcdctl member remove {id}`")
}

pub(super) fn node_of<'a>(known: &FleetView<'a>, cluster: &Cluster, name: &str) -> Option<&'a Node> {
    let cluster = cluster_name(cluster);
    known.nodes.iter().find(|node| node.name == name && node.cluster == cluster).copied()
}
