//! Labels and taints of a pool, and how a change of them reaches a Node that exists.
//!
//! What a kubelet may set follows its `--node-labels` and the admission plugin NodeRestriction
//! (kubernetes `staging/src/k8s.io/kubelet/pkg/apis/well_known_labels.go`): outside of the
//! namespaces of Kubernetes any label, inside of them the well-known ones and two namespaces.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{NodeName, Pool};

/// Labels in the namespaces of Kubernetes that a kubelet may set.
const WELL_KNOWN: [&str; 11] = [
    "kubernetes.io/hostname",
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
    "beta.kubernetes.io/instance-type",
    "node.kubernetes.io/instance-type",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
];
const KUBELETS_NAMESPACES: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];
const KUBERNETES_NAMESPACES: [&str; 2] = ["kubernetes.io", "k8s.io"];

/// kubeadm's own label and taint of control planes: never taken away, even if a pool had named it.
const KUBEADMS: &str = "node-role.kubernetes.io/control-plane";

/// Whether a kubelet that is given this label starts, and gets its Node with it.
#[must_use]
pub fn kubelet_may_set(key: &str) -> bool {
    let Some((namespace, _)) = key.split_once('/') else { return true };
    let is_in = |of: &str| namespace == of || namespace.ends_with(&format!(".{of}"));
    !KUBERNETES_NAMESPACES.iter().any(|of| is_in(of))
        || WELL_KNOWN.contains(&key)
        || KUBELETS_NAMESPACES.iter().any(|of| is_in(of))
}

/// The labels and taints that Muster gives a Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Labelling {
    /// Values by key.
    pub labels: BTreeMap<String, String>,
    /// Each `key=value:Effect` or `key:Effect`.
    pub taints: Vec<String>,
}

impl Labelling {
    /// All that the pool names.
    pub fn of(pool: &Pool) -> Self {
        Self { labels: pool.labels.clone(), taints: pool.taints.clone() }
    }

    /// What a kubelet of the pool registers its Node with.
    pub fn at_registration(pool: &Pool) -> Self {
        let mut own = Self::of(pool);
        own.labels.retain(|key, _| kubelet_may_set(key));
        own
    }
}

/// A change of labels and taints for some Nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Relabel {
    /// The Nodes.
    pub nodes: Vec<NodeName>,
    /// What Muster gave them before.
    pub from: Labelling,
    /// What they get now.
    pub to: Labelling,
}

impl Relabel {
    /// The JSON merge patch for one Node object; `None` if it needs none. Only what differs between
    /// `from` and `to` is touched: what others have added stays, and a taint that a controller has
    /// taken away does not come back.
    pub fn patch(&self, node: &Value) -> Option<Value> {
        let (from, to) = (&self.from.labels, &self.to.labels);
        let changed = from.keys().chain(to.keys()).filter(|key| from.get(*key) != to.get(*key));
        let labels: BTreeMap<&String, Option<&str>> = changed
            .map(|key| (key, to.get(key).map(String::as_str)))
            .filter(|(key, value)| value.is_some() || *key != KUBEADMS)
            .filter(|(key, value)| node["metadata"]["labels"][key.as_str()].as_str() != *value)
            .collect();
        let present = node["spec"]["taints"].as_array().map(Vec::as_slice).unwrap_or_default();
        let taints = self.taints(present);
        if taints == present {
            return (!labels.is_empty()).then(|| json!({ "metadata": { "labels": labels } }));
        }
        // The list is replaced as a whole, so only if nobody has changed the Node since.
        let metadata = json!({ "labels": labels, "resourceVersion": node["metadata"]["resourceVersion"] });
        Some(json!({ "metadata": metadata, "spec": { "taints": taints } }))
    }

    fn taints(&self, present: &[Value]) -> Vec<Value> {
        let only_in = |one: &Labelling, other: &Labelling| -> Vec<Value> {
            one.taints.iter().filter(|text| !other.taints.contains(text)).filter_map(|text| taint(text)).collect()
        };
        let (gone, new) = (only_in(&self.from, &self.to), only_in(&self.to, &self.from));
        // A Node has at most one taint with one key and effect.
        let is_alike = |a: &Value, b: &Value| a["key"] == b["key"] && a["effect"] == b["effect"];
        let is_in = |all: &[Value], one: &Value| all.iter().any(|other| is_alike(one, other));
        let mut taints = present.to_vec();
        taints.retain(|one| !is_in(&gone, one) || is_in(&new, one) || one["key"] == KUBEADMS);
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

/// A taint as the API has it.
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
    fn only_what_the_pool_has_changed_is_touched_and_a_second_time_nothing() {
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
    fn a_control_plane_keeps_the_label_and_the_taint_of_kubeadm() {
        let text = format!("{KUBEADMS}:NoSchedule");
        let relabel =
            mk_relabel(json!({ "labels": { KUBEADMS: "" }, "taints": [text] }), json!({ "labels": {}, "taints": [] }));
        let node = json!({ "metadata": { "labels": { KUBEADMS: "" } }, "spec": { "taints": [taint(&text)] } });
        assert_eq!(relabel.patch(&node), None);
    }

    #[test]
    fn a_kubelet_sets_its_own_labels_and_not_those_that_roles_rest_on() {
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
