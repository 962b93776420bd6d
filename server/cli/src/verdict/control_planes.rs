//! Builds instructions for removing a permanently lost control plane node. Its Node object must be
//! deleted last, because `kubeadm reset` uses it to find the etcd member.

use muster_cluster::{ClusterSpec, Role, claim};
use muster_proto::admin::v1::{Cluster, Node};

use super::FleetView;
use super::machines::argument;
use crate::show::cluster_name;

/// Returns the steps that remove this node from its cluster, or `None` if it has no etcd member.
pub(super) fn removal_of(known: &FleetView<'_>, node: &Node) -> Option<String> {
    let cluster = known.clusters.iter().find(|cluster| cluster_name(cluster) == node.cluster)?;
    let spec = cluster.spec.as_ref().and_then(|spec| ClusterSpec::from_json(&spec.json).ok());
    if node.role != Role::ControlPlane.word() || node.attempt == 0 || spec.is_some_and(|it| it.has_external_etcd()) {
        return None;
    }
    Some(removal(known, cluster, &node.name))
}

/// Lists the steps that remove the control plane node whose etcd member is called `name`.
pub(super) fn removal(known: &FleetView<'_>, cluster: &Cluster, name: &str) -> String {
    format!(
        "first remove its etcd member ({}, or muster-agent reset on it if it still runs), only then kubectl delete \
         node {}{}",
        remove_member_command(cluster, name),
        claim::word(name),
        remove_node_step(known, cluster, name)
    )
}

/// Returns the command that removes an etcd member. A member that never started has only an ID, no
/// name.
pub(super) fn remove_member_command(cluster: &Cluster, name: &str) -> String {
    let mut members = cluster.etcd.iter().flat_map(|etcd| &etcd.members);
    let id = claim::word(members.find(|it| it.name == name || it.id == name).map_or("MEMBER", |it| &it.id));
    if cluster.etcd.as_ref().is_some_and(|etcd| etcd.problem.is_empty()) {
        return format!("muster etcd remove {} {id}", cluster_name(cluster));
    }
    format!("etcdctl member remove {id} on another control plane, as docs/clusters/replace-control-plane.md shows")
}

pub(super) fn node_of<'a>(known: &FleetView<'a>, cluster: &Cluster, name: &str) -> Option<&'a Node> {
    let cluster = cluster_name(cluster);
    known.nodes.iter().find(|node| node.name == name && node.cluster == cluster).copied()
}

/// Returns the last step of the removal instructions for node `name`, which is to run `muster node
/// remove`. Returns an empty string if Muster does not manage that node.
pub(super) fn remove_node_step(known: &FleetView<'_>, cluster: &Cluster, name: &str) -> String {
    let node = node_of(known, cluster, name);
    node.map(|node| format!(", then muster node remove {}", argument(known, node))).unwrap_or_default()
}
