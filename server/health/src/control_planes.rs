//! Builds the steps that remove a permanently lost node or etcd member. `when` is the text of the first step, such as
//! `if it is gone for good`.

use muster_model::{Role, claim};
use muster_proto::admin::v1::{Cluster, Node, cluster_restore::Stage};
use muster_proto::{Fix, fix};

use super::FleetView;
use super::machines::argument;
use crate::show::cluster_name;

/// Returns the step that removes this node, and for a control plane also the one that replaces it.
pub(super) fn removal_of(known: &FleetView<'_>, node: &Node, when: &str) -> Fix {
    // A running restore refuses both, and its own problem shows how to continue without the node.
    if node.role == Role::ControlPlane.word() && is_being_restored(known, &node.cluster) {
        return Fix::new();
    }
    let name = argument(known, node);
    let option = if node.connected || node.attempt == 0 { "" } else { " --powered-off" };
    let mut steps = fix!["{when}" => "muster node remove {name}{option}"];
    if node.role == Role::ControlPlane.word() && node.attempt > 0 {
        steps.extend(fix!["or with a new machine" => "muster node replace {name}{option}"]);
    }
    steps
}

fn is_being_restored(known: &FleetView<'_>, name: &str) -> bool {
    let cluster = known.clusters.iter().find(|cluster| cluster_name(cluster) == name);
    let restore = cluster.and_then(|cluster| cluster.restore.as_ref());
    restore.is_some_and(|restore| matches!(restore.stage(), Stage::Prepare | Stage::Stop | Stage::Start))
}

/// Returns the steps that remove the control plane whose etcd member is called `name`.
pub(super) fn removal(known: &FleetView<'_>, cluster: &Cluster, name: &str, when: &str) -> Fix {
    let node = claim::word(name);
    let by_hand = || [remove_member(cluster, name, when), fix!["then" => "kubectl delete node {node}"]].concat();
    node_of(known, cluster, name).map_or_else(by_hand, |node| removal_of(known, node, when))
}

/// Returns the steps that remove the etcd member `name`, whose Node is already gone.
pub(super) fn member_removal(known: &FleetView<'_>, cluster: &Cluster, name: &str, when: &str) -> Fix {
    let node = node_of(known, cluster, name);
    node.map_or_else(|| remove_member(cluster, name, when), |node| removal_of(known, node, when))
}

/// Returns the step that removes an etcd member. A member that never started has only an ID, no name.
pub(super) fn remove_member(cluster: &Cluster, name: &str, when: &str) -> Fix {
    let mut members = cluster.etcd.iter().flat_map(|etcd| &etcd.members);
    let id = claim::word(members.find(|it| it.name == name || it.id == name).map_or("MEMBER", |it| &it.id));
    if cluster.etcd.as_ref().is_some_and(|etcd| etcd.problem.is_empty()) {
        let cluster = cluster_name(cluster);
        return fix!["{when}" => "muster cluster etcd remove {cluster} {id}"];
    }
    fix!["{when}: on another control plane (docs/clusters/replace-control-plane.md)" => "etcdctl member remove {id}"]
}

pub(super) fn node_of<'a>(known: &FleetView<'a>, cluster: &Cluster, name: &str) -> Option<&'a Node> {
    let cluster = cluster_name(cluster);
    known.nodes.iter().find(|node| node.name == name && node.cluster == cluster).copied()
}
