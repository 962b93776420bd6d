//! Human-readable diff of two cluster specs, shown before a spec is applied.
//!
//! Audit records store these lines, so their format is part of the replicated state.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::{ClusterSpec, document::item_key};

/// The number of lines after which further changes to listed nodes are only counted. Such changes
/// restart nothing, and a pool can have 50,000 of them.
const LINES_MAX: usize = 2_000;

type FieldChange = (String, Option<(String, String)>);

fn line((path, values): FieldChange) -> String {
    values.map_or_else(|| format!("{path}: order changed"), |(old, new)| format!("{path}: {old} → {new}"))
}

impl ClusterSpec {
    /// Returns one line per difference, such as `spec.pools[worker].count: 3 → 5`. The result is
    /// empty only if the specs are equal.
    #[must_use]
    pub fn changes(&self, new: &Self) -> Vec<String> {
        self.changed_fields(new).into_iter().map(line).collect()
    }

    /// Returns the path of each field that differs, with its old and new value. The values are `None` if
    /// only the order of a list differs.
    #[must_use]
    pub fn changed_fields(&self, new: &Self) -> Vec<FieldChange> {
        let mut lines = Vec::new();
        compare("metadata.labels", Some(&json!(self.labels)), Some(&json!(new.labels)), &mut lines);
        compare("spec", Some(&self.to_compact_json()), Some(&new.to_compact_json()), &mut lines);
        lines
    }

    /// Converts the spec to JSON in which each listed node is a string of JSON. As objects, 5,000 nodes
    /// would take 9 MiB. Omits the labels, which a cluster file has under `metadata`.
    fn to_compact_json(&self) -> Value {
        let mut spec = self.clone();
        spec.labels.clear();
        let lists: Vec<_> = spec.pools.iter_mut().map(|pool| std::mem::take(&mut pool.nodes)).collect();
        let mut json = spec.to_json();
        let pools = json.get_mut("pools").and_then(Value::as_array_mut).into_iter().flatten();
        for (pool, nodes) in pools.zip(lists).filter(|(_, nodes)| !nodes.is_empty()) {
            pool["nodes"] = nodes.iter().map(|node| serde_json::to_string(node).ok()).collect();
        }
        json
    }
}

/// Parses a node of [`ClusterSpec::to_compact_json`].
fn expand(node: &Value) -> Option<Value> {
    serde_json::from_str(node.as_str()?).ok()
}

/// Returns the nodes of a list in [`ClusterSpec::to_compact_json`], keyed as by [`parts`].
fn node_parts(list: Option<&Value>) -> Option<BTreeMap<String, &Value>> {
    let nodes = list.and_then(Value::as_array).into_iter().flatten();
    nodes.map(|node| Some((format!("[{}]", item_key(&expand(node)?)?), node))).collect()
}

/// Recursively compares the values at `path` and appends a line for each leaf that differs.
fn compare(path: &str, old: Option<&Value>, new: Option<&Value>, lines: &mut Vec<FieldChange>) {
    if old == new {
        return;
    }
    let before = lines.len();
    let is_node_list =
        path.strip_prefix("spec.pools[").and_then(|it| it.split_once(']')).is_some_and(|it| it.1 == ".nodes");
    let parts = if is_node_list { node_parts } else { parts };
    let (Some(old_parts), Some(new_parts)) = (parts(old), parts(new)) else {
        return lines.push((path.to_owned(), Some((text(old), text(new)))));
    };
    let names: BTreeSet<&String> = old_parts.keys().chain(new_parts.keys()).collect();
    // The path already shows the field that identifies a list item.
    let is_redundant = |part: &String| {
        let value = old_parts.get(part).or(new_parts.get(part)).and_then(|value| value.as_str());
        names.len() > 1
            && matches!(part.as_str(), ".name" | ".path")
            && value.is_some_and(|value| path.ends_with(&format!("[{value}]")))
    };
    let mut omitted = 0;
    for part in names.iter().copied().filter(|part| !is_redundant(part)) {
        let (old, new) = (old_parts.get(part).copied(), new_parts.get(part).copied());
        if !is_node_list {
            compare(&format!("{path}{part}"), old, new, lines);
        } else if lines.len() < LINES_MAX {
            compare(&format!("{path}{part}"), old.and_then(expand).as_ref(), new.and_then(expand).as_ref(), lines);
        } else {
            omitted += usize::from(old != new);
        }
    }
    if omitted > 0 {
        lines.push((format!("{path}[{omitted} more]"), Some(("…".to_owned(), "…".to_owned()))));
    }
    if lines.len() == before {
        lines.push((path.to_owned(), None));
    }
}

/// Returns the children of a JSON value, keyed by path segment: `.field` for an object's field, and
/// `[name]` for a list item with a `name` or a `path`. Returns an empty map if `value` is `None`. Returns `None` for a
/// scalar, or for a list with an item that has neither.
fn parts(value: Option<&Value>) -> Option<BTreeMap<String, &Value>> {
    match value {
        None => Some(BTreeMap::new()),
        Some(Value::Object(fields)) => Some(fields.iter().map(|(name, value)| (format!(".{name}"), value)).collect()),
        Some(Value::Array(items)) => items.iter().map(|item| Some((format!("[{}]", item_key(item)?), item))).collect(),
        Some(_) => None,
    }
}

fn text(value: Option<&Value>) -> String {
    match value {
        None => "(none)".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_pool(name: &str, count: u32) -> Value {
        json!({ "name": name, "role": "worker", "count": count })
    }

    fn changes(old: &Value, new: &Value) -> Vec<String> {
        let read = |spec: &Value| ClusterSpec::from_json(&spec.to_string()).unwrap();
        read(old).changes(&read(new))
    }

    #[test]
    fn equal_specs_have_empty_diff() {
        let spec = json!({ "pools": [mk_pool("worker", 3)] });
        assert_eq!(changes(&spec, &spec), Vec::<String>::new());
    }

    #[test]
    fn labels_are_shown_at_their_place_in_the_cluster_file() {
        let (old, new) = (json!({ "labels": { "env": "staging" } }), json!({ "labels": { "site": "ams" } }));
        assert_eq!(
            changes(&old, &new),
            ["metadata.labels.env: staging → (none)", "metadata.labels.site: (none) → ams"]
        );
    }

    #[test]
    fn diff_shows_old_and_new_value_per_field() {
        let old = json!({ "pools": [mk_pool("worker", 3)] });
        let mut new = json!({ "kubernetes": { "podSubnet": "10.244.0.0/16" }, "pools": [mk_pool("worker", 5)] });
        new["pools"][0]["labels"] = json!({ "rack": "7" });
        assert_eq!(
            changes(&old, &new),
            [
                "spec.kubernetes.podSubnet: (none) → 10.244.0.0/16",
                "spec.pools[worker].count: 3 → 5",
                "spec.pools[worker].labels.rack: (none) → 7",
            ]
        );
    }

    #[test]
    fn diff_identifies_nodes_by_name() {
        let old = json!({ "pools": [mk_pool("worker", 0)] });
        let mut new = old.clone();
        new["pools"][0]["nodes"] = json!([{ "name": "w1", "match": { "uuid": "4c4c" } }, { "name": "w2" }]);
        assert_eq!(
            changes(&old, &new),
            [
                "spec.pools[worker].nodes[w1].match.uuid: (none) → 4c4c",
                "spec.pools[worker].nodes[w2].name: (none) → w2",
            ]
        );
    }

    #[test]
    fn diff_shows_changed_and_reordered_nodes() {
        let spec = |nodes: Value| json!({ "pools": [{ "name": "a", "role": "worker", "nodes": nodes }] });
        let (w1, w2) = (json!({ "name": "w1", "labels": { "rack": "7" } }), json!({ "name": "w2" }));
        let old = spec(json!([w1, w2]));
        assert_eq!(changes(&old, &spec(json!([w2, w1]))), ["spec.pools[a].nodes: order changed"]);
        assert_eq!(
            changes(&old, &spec(json!([{ "name": "w1", "labels": { "rack": "8" } }]))),
            ["spec.pools[a].nodes[w1].labels.rack: 7 → 8", "spec.pools[a].nodes[w2].name: w2 → (none)"]
        );
    }

    #[test]
    fn long_diff_counts_further_nodes_and_lists_all_other_changes() {
        let old = json!({ "pools": [mk_pool("a", 0), mk_pool("b", 1)] });
        let mut new = json!({ "pools": [mk_pool("a", 0), mk_pool("b", 2)] });
        new["pools"][0]["nodes"] = (0..LINES_MAX + 5).map(|number| json!({ "name": format!("w{number}") })).collect();
        assert_eq!(
            changes(&old, &new)[LINES_MAX..],
            ["spec.pools[a].nodes[5 more]: … → …", "spec.pools[b].count: 1 → 2"]
        );
    }

    #[test]
    fn diff_compares_kubeadm_fields_recursively() {
        let spec =
            |domain: &str| json!({ "kubeadm": { "cluster": { "networking": { "dnsDomain": domain }, "proxy": {} } } });
        assert_eq!(changes(&spec("a"), &spec("b")), ["spec.kubeadm.cluster.networking.dnsDomain: a → b"]);
    }

    #[test]
    fn diff_reports_a_change_in_list_order() {
        let spec = |names: [&str; 2]| json!({ "pools": names.map(|name| mk_pool(name, 1)) });
        assert_eq!(changes(&spec(["a", "b"]), &spec(["b", "a"])), ["spec.pools: order changed"]);
    }

    #[test]
    fn diff_lists_all_fields_of_removed_pool() {
        let lines = changes(&json!({ "pools": [mk_pool("gpu", 2)] }), &json!({}));
        assert!(lines.contains(&"spec.pools[gpu].count: 2 → (none)".to_owned()), "{lines:?}");
        assert!(lines.contains(&"spec.pools[gpu].role: worker → (none)".to_owned()), "{lines:?}");
    }
}
