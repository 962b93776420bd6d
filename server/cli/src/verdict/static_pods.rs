//! Static Pods of a control plane that its agent reports as stopped or not ready.

use muster_cluster::{Role, claim};
use muster_proto::admin::v1::{Cluster, Node, control_plane_certificates::Renewal};
use muster_proto::enrolment::v1::Phase;

use super::{Kind, Known, Problem, Severity, maintenance, some_of};
use crate::show::cluster_name;

const NEXT: &str = "on the machine: crictl ps -a, then crictl logs ID. If etcd has no quorum, start the other control \
                    planes, and do not reset any of them";

pub(super) fn problems(known: &Known<'_>) -> Vec<Problem> {
    // The report of an agent that is not connected may be out of date.
    let planes = known.nodes.iter().filter(|node| node.connected && node.role == Role::ControlPlane.word());
    planes.filter_map(|node| problem(known, node)).collect()
}

fn problem(known: &Known<'_>, node: &Node) -> Option<Problem> {
    let report = node.preflight.as_ref()?;
    let stopped = report.stopped_pods.iter().map(|pod| format!("{} is stopped", claim::word(pod)));
    let unready = report.unready_pods.iter().filter(|pod| !report.stopped_pods.contains(pod));
    let all: Vec<String> = stopped.chain(unready.map(|pod| format!("{} is not ready", claim::word(pod)))).collect();
    if all.is_empty() {
        return None;
    }
    let what = format!("on {}, {}", node.name, some_of(all.iter().map(String::as_str)));
    let reason = format!("the agent reports that this control plane of {} does not work", node.cluster);
    let cluster = known.clusters.iter().find(|cluster| cluster_name(cluster) == node.cluster);
    // A join that takes too long is a problem of its own.
    let is_expected = matches!(node.phase(), Phase::Initialising | Phase::Joining)
        || cluster.is_some_and(|cluster| is_restarting(known, cluster, node));
    let severity = if is_expected { Severity::Notice } else { Severity::Broken };
    let problem = Problem::new(Kind::ControlPlaneDown, &node.name, &what, &reason, NEXT);
    Some(Problem { severity, nodes: vec![node.id.clone()], ..problem })
}

/// Checks whether Muster itself restarts the node's static Pods now.
fn is_restarting(known: &Known<'_>, cluster: &Cluster, node: &Node) -> bool {
    let mut renewals = cluster.control_plane_certificates.iter();
    renewals.any(|plane| plane.node == node.id && plane.renewal() == Renewal::Running)
        || maintenance::is_stopped_on_purpose(known, cluster, &node.name)
}
