//! What is wrong with clusters: the leader's link to their API, their manifests, and their etcd.

use muster_proto::admin::v1::{Cluster, EtcdMember, cluster::Link, manifests_status::State as Manifests};

use super::{Kind, Known, Problem, Severity};
use crate::show::cluster_name;

/// A link that is down for less than this needs nobody, in seconds. An API server is away for a
/// moment whenever it restarts.
const LINK_PATIENCE_S: i64 = 60;
/// Manifests that have failed for less than this need nobody, in seconds. The next try may work,
/// for example when a webhook has started.
const MANIFESTS_PATIENCE_S: i64 = 60;

pub(super) fn problems(known: &Known<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for cluster in &known.clusters {
        problems.extend(link(known, cluster));
        problems.extend(manifests(known, cluster));
        let members = cluster.etcd.iter().flat_map(|etcd| &etcd.members);
        problems.extend(members.filter(|it| !it.healthy && !it.removing).map(|member| etcd(cluster, member)));
    }
    problems
}

fn link(known: &Known<'_>, cluster: &Cluster) -> Option<Problem> {
    let name = cluster_name(cluster);
    let next = match cluster.link() {
        Link::Unspecified | Link::Connected => return None,
        Link::Unreachable => {
            format!("open the API's port to all servers; muster cluster describe {name} shows the endpoint")
        }
        Link::Unauthorized | Link::Forbidden => format!(
            "muster cluster rbac {name} --link prints the rights that it needs; muster cluster credentials {name} \
             --kubeconfig FILE exchanges who it is"
        ),
        _ => format!("muster cluster describe {name}"),
    };
    let what = format!("the leader can't work with the API of {name}");
    let reason = format!("joins there wait until it can. {}: {}", cluster.link().as_str_name(), cluster.link_message);
    let is_new = cluster.link_since.is_some() && known.since(cluster.link_since.as_ref()) < LINK_PATIENCE_S;
    let severity = if is_new { Severity::Notice } else { Severity::Broken };
    Some(Problem { severity, ..Problem::new(Kind::LinkDown, &name, &what, &reason, &next) })
}

fn manifests(known: &Known<'_>, cluster: &Cluster) -> Option<Problem> {
    let failed = cluster.manifests.as_ref().filter(|manifests| manifests.state() == Manifests::Failed)?;
    let name = cluster_name(cluster);
    let what = format!("the manifests of {name} could not be applied");
    let next = "correct the files, name them under manifests: in the cluster file, then muster cluster apply -f FILE";
    let is_new = known.since(failed.since.as_ref()) < MANIFESTS_PATIENCE_S;
    let severity = if is_new { Severity::Notice } else { Severity::Broken };
    Some(Problem { severity, ..Problem::new(Kind::ManifestsFailed, &name, &what, &failed.message, next) })
}

fn etcd(cluster: &Cluster, member: &EtcdMember) -> Problem {
    let name = cluster_name(cluster);
    let called = muster_cluster::claim::word(if member.name.is_empty() { &member.id } else { &member.name });
    let what = format!("member {called} of the etcd of {name} does not answer");
    let reason = "etcd stops, and the cluster's API with it, when no majority of members is left";
    let next = format!(
        "start its machine; if that is gone for good: muster etcd remove {name} {}, and let another control plane join",
        member.id
    );
    // A learner has no vote, and does not answer while its control plane joins.
    let severity = if member.role == "learner" { Severity::Notice } else { Severity::Broken };
    Problem { severity, ..Problem::new(Kind::EtcdMemberDown, &name, &what, reason, &next) }
}
