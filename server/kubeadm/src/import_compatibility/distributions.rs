//! Detects which installer created a cluster by looking for known strings in its version and on its
//! Nodes.
//!
//! The strings come from each installer's documentation and were not verified against real
//! clusters.

use serde_json::Value;

use super::{CompatibilityReport, Survey};

/// Kubernetes distributions that do not use kubeadm. Each entry holds a string to search for in the
/// cluster's version and Nodes, the distribution's name, and advice on adding nodes.
const NON_KUBEADM_DISTRIBUTIONS: [(&str, &str, &str); 12] = [
    ("+k3s", "k3s", "use `k3s agent`"),
    ("+rke2", "RKE2", "use `rke2 agent`"),
    ("+k0s", "k0s", "use `k0s worker`"),
    ("-eks-", "Amazon EKS", "use its node groups or hybrid nodes"),
    ("-gke.", "Google GKE", "use its node pools"),
    ("kubernetes.azure.com/", "Azure AKS", "use its node pools"),
    ("kops.k8s.io/", "kOps", "use its instance groups"),
    ("Talos", "Talos", "use `talosctl apply-config`"),
    ("node.openshift.io/", "OpenShift", "use its own installer"),
    ("microk8s.io/", "MicroK8s", "use `microk8s add-node`"),
    ("rke.cattle.io/", "RKE", "use `rke up`"),
    ("doks.digitalocean.com/", "DigitalOcean Kubernetes", "use its node pools"),
];

/// Tools that run a kubeadm cluster in containers or virtual machines on a single host.
const LOCAL: [(&str, &str); 2] = [("kind://", "kind"), ("minikube.k8s.io/", "minikube")];

/// Cluster API's annotation on the Nodes of its Machines.
const CLUSTER_API: &str = "cluster.x-k8s.io/machine";

fn has_mark(survey: &Survey, mark: &str) -> bool {
    let has = |node: &Value| {
        let maps = ["labels", "annotations"].into_iter().filter_map(|map| node["metadata"][map].as_object());
        let texts = [&node["spec"]["providerID"], &node["status"]["nodeInfo"]["osImage"]];
        let texts = texts.into_iter().filter_map(Value::as_str);
        maps.flat_map(serde_json::Map::keys).map(String::as_str).chain(texts).any(|text| text.starts_with(mark))
    };
    survey.version.contains(mark) || survey.nodes.iter().any(has)
}

/// Detects a distribution that does not use kubeadm, such as k3s. Returns its name and advice on
/// adding nodes to it.
pub(super) fn detect_non_kubeadm_distribution(survey: &Survey) -> Option<(&'static str, &'static str)> {
    NON_KUBEADM_DISTRIBUTIONS
        .into_iter()
        .find(|(mark, ..)| has_mark(survey, mark))
        .map(|(_, name, instead)| (name, instead))
}

/// Reports the limitations of a kubeadm cluster that kind, minikube or Cluster API created.
pub(super) fn check_installer(survey: &Survey, verdict: &mut CompatibilityReport) {
    if let Some((_, name)) = LOCAL.into_iter().find(|(mark, _)| has_mark(survey, mark)) {
        let note = format!(
            "the cluster was created by {name}: usually only machines in {name}'s own network can reach its endpoint"
        );
        verdict.notes.push(note);
    }
    if has_mark(survey, CLUSTER_API) {
        let why = "Cluster API manages its control planes, and removes etcd members that have no Machine";
        verdict.workers_only.push(why.to_owned());
    }
}
