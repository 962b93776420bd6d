//! A control plane that is gone for good, and the order in which it is taken out. `kubeadm reset`
//! finds its member of etcd by its Node, so the Node must go last.

use muster_cluster::{ClusterSpec, Role, claim};
use muster_proto::admin::v1::{Cluster, LostMember, Node};

use super::machines::argument;
use super::{Kind, Known, Problem};
use crate::show::cluster_name;

/// The steps that take this node out of its cluster; `None` if it has no member of etcd.
pub(super) fn removal_of(known: &Known<'_>, node: &Node) -> Option<String> {
    let cluster = known.clusters.iter().find(|cluster| cluster_name(cluster) == node.cluster)?;
    let spec = cluster.spec.as_ref().and_then(|spec| ClusterSpec::from_json(&spec.json).ok());
    if node.role != Role::ControlPlane.word() || node.attempt == 0 || spec.is_some_and(|it| it.has_external_etcd()) {
        return None;
    }
    let seen = cluster.etcd.iter().flat_map(|etcd| &etcd.members).map(|member| (&member.name, &member.id));
    let mut members = seen.chain(cluster.lost_members.iter().map(|member| (&member.name, &member.id)));
    let id = members.find(|(name, _)| **name == node.name).map_or("MEMBER", |(_, id)| id);
    Some(removal(known, cluster, &node.name, id))
}

/// The steps that take a control plane out, by the name and the id of its member.
pub(super) fn removal(known: &Known<'_>, cluster: &Cluster, name: &str, id: &str) -> String {
    format!(
        "first take its member out of etcd ({}, or muster-agent reset on it if it still runs), only then kubectl \
         delete node {}{}",
        take_out(cluster, id),
        claim::word(name),
        forget(known, cluster, name)
    )
}

fn take_out(cluster: &Cluster, id: &str) -> String {
    let id = claim::word(id);
    if cluster.etcd.as_ref().is_some_and(|etcd| etcd.problem.is_empty()) {
        return format!("muster etcd remove {} {id}", cluster_name(cluster));
    }
    format!("etcdctl member remove {id} on another control plane, as docs/machines.md shows")
}

fn node_of<'a>(known: &Known<'a>, cluster: &Cluster, name: &str) -> Option<&'a Node> {
    let cluster = cluster_name(cluster);
    known.nodes.iter().find(|node| node.name == name && node.cluster == cluster).copied()
}

/// The last step, if it is one of Muster's nodes.
fn forget(known: &Known<'_>, cluster: &Cluster, name: &str) -> String {
    let node = node_of(known, cluster, name);
    node.map(|node| format!(", then muster node remove {}", argument(known, node))).unwrap_or_default()
}

/// The members of a cluster's etcd that have no Node, or a silent one of which nothing else tells.
pub(super) fn problems(known: &Known<'_>, cluster: &Cluster) -> Vec<Problem> {
    let seen = |lost: &LostMember| cluster.etcd.iter().flat_map(|etcd| &etcd.members).find(|it| it.id == lost.id);
    let problem = |lost: &LostMember| {
        let (name, called) = (cluster_name(cluster), claim::word(&lost.name));
        let is_told = seen(lost).is_some() || node_of(known, cluster, &lost.name).is_some_and(|it| it.away.is_some());
        let is_expected = super::maintenance::is_stopped_on_purpose(known, cluster, &lost.name);
        if seen(lost).is_some_and(|member| member.removing) || (lost.has_node && (is_told || is_expected)) {
            return None;
        }
        let reason =
            "it still counts for etcd's majority, so the cluster can lose one control plane less than it seems";
        let (what, next) = if lost.has_node {
            let removal = removal(known, cluster, &lost.name, &lost.id);
            ("has a Node that has fallen silent", format!("start its machine; if that is gone for good: {removal}"))
        } else {
            let next = format!(
                "if it is to leave: {}{}. kubeadm reset does not take a member out once its Node is deleted. If it \
                 is to stay, on the machine: systemctl restart kubelet",
                take_out(cluster, &lost.id),
                forget(known, cluster, &lost.name)
            );
            ("has no Node", next)
        };
        let what = format!("member {called} of the etcd of {name} {what}");
        Some(Problem::new(Kind::EtcdMemberDown, &name, &what, reason, &next))
    };
    cluster.lost_members.iter().filter_map(problem).collect()
}
