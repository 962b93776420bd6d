//! Merges the cluster file's fields into kubeadm's ConfigMaps, and detects drift in them.
//!
//! All functions take the parsed document: a `ClusterConfiguration`, `KubeletConfiguration` or
//! `KubeProxyConfiguration`, or the fields that a cluster file sets in one.

pub(super) mod equivalence;
pub(super) mod leaves;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::difference::{Component, Difference};
use equivalence::is_blank;
use leaves::{Leaves, List, is_same, leaves, set};

/// The kubeadm API versions in which `extraArgs` is a map instead of a list.
const VERSIONS_WITH_FLAG_MAPS: [&str; 2] = ["kubeadm.k8s.io/v1beta2", "kubeadm.k8s.io/v1beta3"];

/// A command-line flag of a Kubernetes component.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Flag {
    /// The name, without leading dashes.
    pub name: String,
    /// The value, which may be empty.
    pub value: String,
}

/// Reads `extraArgs` in list or map form. Numbers and booleans become strings, and entries without
/// a name are skipped.
#[must_use]
pub fn flags(extra_args: &Value) -> Vec<Flag> {
    let flag = |name: &str, value: &Value| {
        let value = match value {
            Value::String(text) => text.clone(),
            Value::Null => String::new(),
            other => other.to_string(),
        };
        Flag { name: name.to_owned(), value }
    };
    match extra_args {
        Value::Object(map) => map.iter().map(|(name, value)| flag(name, value)).collect(),
        Value::Array(list) => list.iter().filter_map(|it| Some(flag(it["name"].as_str()?, &it["value"]))).collect(),
        _ => Vec::new(),
    }
}

/// Converts `ClusterConfiguration` fields to a canonical form. `extraArgs` become lists that are
/// sorted by name. Nulls, empty objects and empty lists are dropped. Returns null if nothing is left.
#[must_use]
pub fn normalize(cluster_fields: Value) -> Value {
    let mut fields = match cluster_fields {
        Value::Object(fields) => fields,
        Value::Array(list) if list.is_empty() => return Value::Null,
        other => return other,
    };
    fields.retain(|name, value| {
        if name == "extraArgs" {
            let mut sorted = flags(value);
            // The sort is stable, because the order of a repeated flag's values matters.
            sorted.sort_by(|one, other| one.name.cmp(&other.name));
            *value = json!(sorted);
        }
        *value = normalize(value.take());
        !value.is_null()
    });
    if fields.is_empty() { Value::Null } else { fields.into() }
}

/// A change to the cluster file's fields for one ConfigMap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConfigMapChange {
    /// The cluster file's fields in each earlier version of the configuration that may have been
    /// written to the ConfigMap.
    pub previous: Vec<Value>,
    /// The fields that the ConfigMap must contain.
    pub desired: Value,
    /// Whether to also revert everything that [`drift`] reports.
    pub overwrite: bool,
}

impl ConfigMapChange {
    /// Applies the change to the document `live` as a three-way merge, and returns whether `live`
    /// changed. Only the fields that differ between `previous` and `desired` are set or removed, so
    /// manual edits of other fields are kept. Applying a change again has no effect.
    pub fn apply(&self, live: &mut Value) -> bool {
        let (desired, current) = (leaves(&self.desired), leaves(live));
        let mut paths: BTreeSet<Vec<String>> = BTreeSet::new();
        for previous in self.previous.iter().map(leaves) {
            let all = previous.keys().chain(desired.keys());
            paths.extend(all.filter(|path| previous.get(*path) != desired.get(*path)).cloned());
        }
        if self.overwrite {
            let component = match live["kind"].as_str() {
                Some("KubeletConfiguration") => Component::KubeletConfig,
                Some("KubeProxyConfiguration") => Component::ProxyConfig,
                _ => Component::KubeadmConfig,
            };
            paths.extend(drifted_paths(component, &current, &desired));
        }
        paths.retain(|path| !is_same(path, current.get(path), desired.get(path)));

        let flags_as_map = VERSIONS_WITH_FLAG_MAPS.iter().any(|version| live["apiVersion"] == *version);
        let before = live.clone();
        // Remove first, because a field may change between a scalar and an object.
        let (written, removed): (Vec<Vec<String>>, Vec<Vec<String>>) =
            paths.into_iter().partition(|path| desired.contains_key(path));
        for path in removed.iter().chain(&written) {
            set(live, path, desired.get(path), flags_as_map);
        }
        *live != before
    }
}

/// Returns the manual edits in the ConfigMap document `live`: the values that differ from the
/// cluster file's `fields` and, in `kubeadm-config`, the flags, environment variables, volumes and
/// SANs that `fields` lacks. Other added fields cannot be told apart from kubeadm's defaults.
#[must_use]
pub fn drift(component: Component, live: &Value, fields: &Value) -> Vec<Difference> {
    let live = leaves(live);
    let paths = drifted_paths(component, &live, &leaves(fields));
    paths.iter().map(|path| Difference::of_leaf(component, path, live.get(path))).collect()
}

fn drifted_paths(component: Component, live: &Leaves, fields: &Leaves) -> BTreeSet<Vec<String>> {
    let changed = fields.iter().filter(|(path, value)| match live.get(*path) {
        // kubeadm omits zero values when it uploads a document.
        None => !(is_blank(value) || value.as_bool() == Some(false) || value.as_f64() == Some(0.0)),
        // kubeadm replaces empty strings and lists with its defaults.
        Some(_) if value.as_str() == Some("") || value.as_array().is_some_and(Vec::is_empty) => false,
        found => !is_same(path, found, Some(*value)),
    });
    let uploaded = uploaded_defaults(fields);
    let added = live.iter().filter(|(path, value)| {
        component == Component::KubeadmConfig
            && List::containing(path).is_some()
            && !fields.contains_key(*path)
            && uploaded.get(*path) != Some(*value)
    });
    changed.chain(added).map(|(path, _)| path).filter(|path| !is_exempt(component, path)).cloned().collect()
}

/// Returns the flags that kubeadm adds to the `ClusterConfiguration` that it uploads, and that have no
/// effect beside `fields`. kubeadm 1.29.4 adds the default authorization modes, and upgrades keep them.
fn uploaded_defaults(fields: &Leaves) -> Leaves {
    if fields.keys().any(|path| path.last().is_some_and(|name| name == "authorization-config")) {
        return Leaves::new();
    }
    leaves(&json!({ "apiServer": { "extraArgs": { "authorization-mode": "Node,RBAC" } } }))
}

/// Checks whether kubeadm or Muster changes a field regardless of the cluster file.
fn is_exempt(component: Component, path: &[String]) -> bool {
    let exempt: &[&[&str]] = match component {
        Component::KubeadmConfig => &[
            // An upgrade drops the feature gates and fields that the new kubeadm lacks.
            &["featureGates"],
            &["apiServer", "timeoutForControlPlane"],
            &["dns", "type"],
            // Muster disables the add-ons that the cluster file skips.
            &["dns", "disabled"],
            &["proxy", "disabled"],
        ],
        // kubeadm sets the first 2 for each node, and always enables certificate rotation.
        Component::KubeletConfig => &[&["resolvConf"], &["containerRuntimeEndpoint"], &["rotateCertificates"]],
        _ => &[],
    };
    exempt.iter().any(|prefix| path.iter().map(String::as_str).take(prefix.len()).eq(prefix.iter().copied()))
}
