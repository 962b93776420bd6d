//! Detects a Node that is NotReady because it has no network plugin, and suggests a fix.

use muster_model::claim;
use muster_proto::admin::v1::{Node as Wire, node::HealthProblem};
use muster_state::{
    Phase, State,
    record::{AddonPhase, Cluster, Node},
};

use crate::kubernetes::nodes::NO_NETWORK_PLUGIN;

/// Adds an explanation and advice to the rendered node if it has no network plugin.
pub(super) fn explain(state: &State, node: &Node, rendered: Wire) -> Wire {
    // In this phase the message ends with the Node's condition, as observed by the agent or the
    // link.
    let reported = node.message.quoted_text();
    let reported =
        reported.filter(|reported| node.phase == Phase::WaitingForNodeReady && reported.contains(NO_NETWORK_PLUGIN));
    let cluster = node.placement().and_then(|placement| state.clusters.get(&placement.cluster));
    let Some((reported, cluster)) = reported.zip(cluster) else { return rendered };
    let (advice, next) = advice(state, cluster);
    let message = claim::quote(&format!("no network plugin runs on it: {advice}"), reported);
    Wire { health_problem: HealthProblem::NoNetworkPlugin.into(), message, next, ..rendered }
}

/// Returns advice for a node that has no network plugin, and the first command that the user should
/// run.
fn advice(state: &State, cluster: &Cluster) -> (String, String) {
    let name = &cluster.spec.name;
    let describe = format!("muster describe cluster {name}");
    let kubeconfig = if cluster.issues_certificates() { format!("muster kubeconfig {name}") } else { String::new() };
    let first = if kubeconfig.is_empty() { String::new() } else { format!("`{kubeconfig}`, then ") };
    let has_ready_control_plane = state.joined_control_planes(&cluster.id).any(|other| other.phase == Phase::Ready);
    match cluster.addons.iter().map(|addon| cluster.addon_phase(addon)).min() {
        Some(AddonPhase::Pending) => ("the cluster's add-ons are not applied yet".to_owned(), describe),
        Some(AddonPhase::Failed | AddonPhase::Degraded) => {
            (format!("an add-on fails, and `{describe}` shows why"), describe)
        }
        None if !has_ready_control_plane => {
            let advice = format!(
                "if the cluster has none, install one such as Flannel, Calico or Cilium. Run {first}`kubectl apply -f \
                 PLUGIN.yaml`, or name that file under `addons:` in the cluster file"
            );
            (advice, kubeconfig)
        }
        Some(AddonPhase::Progressing | AddonPhase::Ready) | None => {
            let advice =
                format!("its Pod may be starting. If this persists, check with {first}`kubectl get pods -A -o wide`");
            (advice, kubeconfig)
        }
    }
}
