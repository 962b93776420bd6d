//! A node's labels and taints, and the patches that apply them to existing Nodes.
//!
//! The NodeRestriction admission plugin limits the labels that a kubelet may set on its own Node.
//! This module follows the same rules (kubernetes
//! `staging/src/k8s.io/kubelet/pkg/apis/well_known_labels.go`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{ClusterSpec, NamedNode, NodeName, Pool};

/// The labels under `kubernetes.io` that a kubelet may set on its own Node, besides [`RESET_BY_KUBELET`].
const WELL_KNOWN: [&str; 5] = [
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
];
/// The labels that a kubelet resets to the values of its `--node-labels` whenever it starts
/// (`reconcileDefaultLabels` in kubernetes `pkg/kubelet/kubelet_node_status.go`), and that can change.
const RESET_BY_KUBELET: [&str; 6] = [
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
    "beta.kubernetes.io/instance-type",
    "node.kubernetes.io/instance-type",
];
const KUBELETS_NAMESPACES: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];
const KUBERNETES_NAMESPACES: [&str; 2] = ["kubernetes.io", "k8s.io"];

/// The key of kubeadm's control plane label and taint. Muster never removes them from a Node, even
/// if the key is deleted from the pool's labels or taints.
const CONTROL_PLANE_ROLE_KEY: &str = "node-role.kubernetes.io/control-plane";

/// Returns whether a kubelet may set this label when it registers its Node.
#[must_use]
pub fn kubelet_may_set(key: &str) -> bool {
    let Some((namespace, _)) = key.split_once('/') else { return true };
    let is_in = |of: &str| namespace == of || namespace.ends_with(&format!(".{of}"));
    !KUBERNETES_NAMESPACES.iter().any(|of| is_in(of))
        || WELL_KNOWN.contains(&key)
        || RESET_BY_KUBELET.contains(&key)
        || KUBELETS_NAMESPACES.iter().any(|of| is_in(of))
}

/// Returns whether the leader sets this label on the Nodes that Muster manages, because a kubelet may
/// not, or would undo a later change.
#[must_use]
pub fn is_set_by_leader(key: &str) -> bool {
    !kubelet_may_set(key) || RESET_BY_KUBELET.contains(&key)
}

/// The labels and taints that Muster applies to a Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Labelling {
    /// The label values by key.
    pub labels: BTreeMap<String, String>,
    /// The taints, each written as `key=value:Effect` or `key:Effect`.
    pub taints: Vec<String>,
}

impl Labelling {
    /// Returns all labels and taints of a node in `pool`. `named` is its entry in the cluster file.
    pub fn of(pool: &Pool, named: Option<&NamedNode>) -> Self {
        let mut labels = pool.labels.clone();
        labels.extend(named.into_iter().flat_map(|node| node.labels.clone()));
        Self { labels, taints: pool.taints.clone() }
    }

    /// Returns the part that the kubelet of a managed node sets when it registers its Node.
    #[must_use]
    pub fn at_registration(mut self) -> Self {
        self.labels.retain(|key, _| !is_set_by_leader(key));
        self
    }
}

impl ClusterSpec {
    /// Returns all labels and taints of the node `name` while it is in `pool`. This scans the named nodes.
    #[must_use]
    pub fn labelling(&self, pool: &Pool, name: &NodeName) -> Labelling {
        Labelling::of(pool, self.named_node(name).map(|(_, node)| node))
    }
}

/// A change of labels and taints for a set of Nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Relabel {
    /// The Nodes to update.
    pub nodes: Vec<NodeName>,
    /// The labels and taints that Muster applied previously.
    pub from: Labelling,
    /// The desired labels and taints.
    pub to: Labelling,
}

impl Relabel {
    /// Returns a JSON merge patch that updates the Node's labels and taints, or `None` if the Node
    /// is up to date. The patch changes only the labels and taints that differ between `self.from`
    /// and `self.to`.
    pub fn patch(&self, node: &Value) -> Option<Value> {
        let (from, to) = (&self.from.labels, &self.to.labels);
        let changed = from.keys().chain(to.keys()).filter(|key| from.get(*key) != to.get(*key));
        let labels: BTreeMap<&String, Option<&str>> = changed
            .map(|key| (key, to.get(key).map(String::as_str)))
            .filter(|(key, value)| value.is_some() || *key != CONTROL_PLANE_ROLE_KEY)
            .filter(|(key, value)| node["metadata"]["labels"][key.as_str()].as_str() != *value)
            .collect();
        let present = node["spec"]["taints"].as_array().map(Vec::as_slice).unwrap_or_default();
        let taints = self.taints(present);
        if taints == present {
            return (!labels.is_empty()).then(|| json!({ "metadata": { "labels": labels } }));
        }
        // A merge patch replaces the whole list, so `resourceVersion` guards against concurrent
        // changes.
        let metadata = json!({ "labels": labels, "resourceVersion": node["metadata"]["resourceVersion"] });
        Some(json!({ "metadata": metadata, "spec": { "taints": taints } }))
    }

    fn taints(&self, present: &[Value]) -> Vec<Value> {
        let only_in = |one: &Labelling, other: &Labelling| -> Vec<Value> {
            one.taints.iter().filter(|text| !other.taints.contains(text)).filter_map(|text| taint(text)).collect()
        };
        let (removed, new) = (only_in(&self.from, &self.to), only_in(&self.to, &self.from));
        // A Node has at most one taint per key and effect.
        let is_alike = |a: &Value, b: &Value| a["key"] == b["key"] && a["effect"] == b["effect"];
        let is_in = |all: &[Value], one: &Value| all.iter().any(|other| is_alike(one, other));
        let mut taints = present.to_vec();
        taints.retain(|one| !is_in(&removed, one) || is_in(&new, one) || one["key"] == CONTROL_PLANE_ROLE_KEY);
        for one in new {
            match taints.iter_mut().find(|other| is_alike(&one, other)) {
                Some(other) if other["value"] == one["value"] => {}
                Some(other) => *other = one,
                None => taints.push(one),
            }
        }
        taints
    }
}

/// Parses a taint into its Kubernetes API representation.
fn taint(text: &str) -> Option<Value> {
    let (what, effect) = text.rsplit_once(':')?;
    Some(match what.split_once('=').unwrap_or((what, "")) {
        (key, "") => json!({ "key": key, "effect": effect }),
        (key, value) => json!({ "key": key, "value": value, "effect": effect }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_relabel(from: Value, to: Value) -> Relabel {
        Relabel {
            nodes: Vec::new(),
            from: serde_json::from_value(from).unwrap(),
            to: serde_json::from_value(to).unwrap(),
        }
    }

    #[test]
    fn node_patch_changes_only_the_labels_and_taints_that_changed_in_the_spec() {
        let relabel = mk_relabel(
            json!({ "labels": { "old": "1", "rack": "6", "same": "x" }, "taints": ["old:NoSchedule", "team=a:NoSchedule", "startup:NoExecute"] }),
            json!({ "labels": { "new": "", "rack": "7", "same": "x" }, "taints": ["new:NoExecute", "team=b:NoSchedule", "startup:NoExecute"] }),
        );
        let taints = |texts: &[&str]| texts.iter().filter_map(|text| taint(text)).collect::<Vec<_>>();
        let node = json!({
            "metadata": { "resourceVersion": "9", "labels": { "old": "1", "rack": "6", "foreign": "y" } },
            "spec": { "taints": taints(&["foreign:NoSchedule", "old:NoSchedule", "team=a:NoSchedule"]) },
        });
        let spec = json!({ "taints": taints(&["foreign:NoSchedule", "team=b:NoSchedule", "new:NoExecute"]) });
        let metadata = json!({ "resourceVersion": "9", "labels": { "new": "", "old": null, "rack": "7" } });
        assert_eq!(relabel.patch(&node), Some(json!({ "metadata": metadata, "spec": spec })));
        let after = json!({ "metadata": { "labels": { "new": "", "rack": "7" } }, "spec": spec });
        assert_eq!(relabel.patch(&after), None);
    }

    #[test]
    fn kubeadm_control_plane_label_and_taint_are_never_removed() {
        let text = format!("{CONTROL_PLANE_ROLE_KEY}:NoSchedule");
        let relabel = mk_relabel(
            json!({ "labels": { CONTROL_PLANE_ROLE_KEY: "" }, "taints": [text] }),
            json!({ "labels": {}, "taints": [] }),
        );
        let node =
            json!({ "metadata": { "labels": { CONTROL_PLANE_ROLE_KEY: "" } }, "spec": { "taints": [taint(&text)] } });
        assert_eq!(relabel.patch(&node), None);
    }

    #[test]
    fn node_labels_override_those_of_the_pool_and_the_zone_is_left_to_the_leader() {
        let labels = json!({ "rack": "1", "team": "a", "topology.kubernetes.io/zone": "z" });
        let nodes = json!([{ "name": "w1", "labels": { "rack": "2" } }]);
        let spec = json!({ "pools": [{ "name": "w", "role": "worker", "labels": labels, "nodes": nodes }] });
        let spec: ClusterSpec = serde_json::from_value(spec).unwrap();
        let of = |name| spec.labelling(&spec.pools[0], &NodeName::parse(name).unwrap());
        assert_eq!(json!(of("w2").labels), labels);
        assert_eq!(json!(of("w1").at_registration().labels), json!({ "rack": "2", "team": "a" }));
    }

    #[test]
    fn kubelet_may_not_set_restricted_labels() {
        for own in [
            "rack",
            "example.com/rack",
            "topology.kubernetes.io/zone",
            "node.kubernetes.io/gpu",
            "a.kubelet.kubernetes.io/b",
        ] {
            assert!(kubelet_may_set(own), "{own}");
        }
        for others in [
            "node-role.kubernetes.io/worker",
            "node-restriction.kubernetes.io/team",
            "kubernetes.io/anything",
            "a.k8s.io/b",
            "topology.kubernetes.io/rack",
        ] {
            assert!(!kubelet_may_set(others), "{others}");
        }
    }
}
