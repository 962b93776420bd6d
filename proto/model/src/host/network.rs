//! `host.network`: the subset of netplan's format that Muster accepts. See docs/provisioning/host-network.md.

mod consistency;
mod keys;

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::ClusterSpec;
use crate::check::Faults;
pub use consistency::check_complete;
pub(super) use keys::check;

/// The keys whose values define devices by their IDs.
pub const SECTIONS: [&str; 4] = ["ethernets", "bonds", "vlans", "bridges"];
const ADDRESS: &str = "{address}";
const ADDRESS6: &str = "{address6}";
/// The priority of the first rule that Muster numbers. Those of network plugins are lower, and the most rules
/// that a network can have fit before that of the main table, 32766.
const FIRST_PRIORITY: u32 = 10_000;

/// Returns the IDs and definitions of the devices in one of the [`SECTIONS`].
pub fn devices<'a>(network: &'a Value, section: &str) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    network[section].as_object().into_iter().flatten()
}

/// Returns the items of a list. Yields nothing if `list` is none.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Checks whether any routing rule has a `priority`.
fn has_priorities(network: &Value) -> bool {
    let all = SECTIONS.into_iter().flat_map(|section| devices(network, section));
    all.flat_map(|(_, device)| items(&device["routing-policy"])).any(|rule| !rule["priority"].is_null())
}

/// Returns a valid `network` with routes instead of `gateway4` and `gateway6`, and with a priority for each rule.
#[must_use]
pub fn normalise(network: &Value) -> Value {
    let (mut normal, mut priorities) = (network.clone(), (!has_priorities(network)).then_some(FIRST_PRIORITY..));
    for section in SECTIONS {
        let all = normal.get_mut(section).and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut);
        for device in all.filter_map(Value::as_object_mut) {
            for gateway in ["gateway4", "gateway6"].map(|key| device.remove(key)).into_iter().flatten() {
                if let Value::Array(routes) = device.entry("routes").or_insert_with(|| json!([])) {
                    routes.push(json!({ "to": "default", "via": gateway }));
                }
            }
            let rules = device.get_mut("routing-policy").and_then(Value::as_array_mut).into_iter().flatten();
            for (rule, priority) in rules.filter_map(Value::as_object_mut).zip(priorities.iter_mut().flatten()) {
                rule.insert("priority".to_owned(), priority.into());
            }
        }
    }
    normal
}

/// Merges a lower level's network into `base`: maps by key, and other values by replacement. A null in a
/// map removes the key.
pub(super) fn merge(base: &mut Value, own: &Value) {
    match (base, own) {
        (_, Value::Null) => {}
        (Value::Object(all), Value::Object(fields)) => {
            for (key, value) in fields {
                merge(all.entry(key.clone()).or_insert(Value::Null), value);
            }
            all.retain(|key, _| !fields.get(key).is_some_and(Value::is_null));
        }
        (base, Value::Object(_)) => {
            *base = Value::Object(Map::new());
            merge(base, own);
        }
        (base, _) => base.clone_from(own),
    }
}

/// Replaces the placeholders with a node's `address`. Leaves those for which it has no address.
pub(super) fn fill(network: &mut Value, address: &str) {
    match network {
        Value::Object(fields) => fields.values_mut().for_each(|value| fill(value, address)),
        Value::Array(all) => all.iter_mut().for_each(|value| fill(value, address)),
        Value::String(text) => {
            let of_family = |is_v6| address.split(',').find(|it| !it.is_empty() && it.contains(':') == is_v6);
            let (v4, v6) = (of_family(false), of_family(true));
            *text = text.replace(ADDRESS, v4.or(v6).unwrap_or(ADDRESS)).replace(ADDRESS6, v6.unwrap_or(ADDRESS6));
        }
        _ => {}
    }
}

/// Returns a placeholder that `network` contains.
#[must_use]
pub fn placeholder(network: &Value) -> Option<&'static str> {
    match network {
        Value::Object(fields) => fields.values().find_map(placeholder),
        Value::Array(all) => all.iter().find_map(placeholder),
        Value::String(text) => [ADDRESS, ADDRESS6].into_iter().find(|it| text.contains(it)),
        _ => None,
    }
}

impl ClusterSpec {
    /// Returns the network of a node in `pool` with its placeholders, or null if it has none.
    #[must_use]
    pub fn network_of(&self, pool: &crate::Pool, node: Option<&crate::NamedNode>) -> Value {
        let mut network = Value::Null;
        for own in [Some(&self.host), Some(&pool.host), node.map(|it| &it.host)].into_iter().flatten() {
            merge(&mut network, &own.network);
        }
        network
    }

    /// Validates each node's network. A fault names the lowest level that has any.
    pub(super) fn check_networks(&self, faults: &mut Faults) {
        let mut found = Faults::default();
        for (at, pool) in self.pools.iter().enumerate() {
            let of_pool = format!("spec.pools[{at}]");
            let inherited = format!("{}.host.network", if pool.host.network.is_null() { "spec" } else { &of_pool });
            if pool.nodes.is_empty() || pool.nodes.iter().any(|node| node.host.network.is_null()) {
                check_complete(&inherited, &self.network_of(pool, None), &mut found);
            }
            for (index, node) in pool.nodes.iter().enumerate() {
                let mut network = self.network_of(pool, Some(node));
                let has_placeholder = placeholder(&network).is_some();
                fill(&mut network, &node.address);
                if !node.host.network.is_null() {
                    check_complete(&format!("{of_pool}.nodes[{index}].host.network"), &network, &mut found);
                } else if has_placeholder {
                    // The address may be of another family than its route.
                    check_complete(&inherited, &network, &mut found);
                }
                if let Some(name) = placeholder(&network) {
                    let problem = format!("must have an address for {name} in host.network");
                    found.add(&format!("{of_pool}.nodes[{index}].address"), problem);
                }
            }
        }
        // Each pool repeats the faults of the cluster's network.
        let mut seen = BTreeSet::new();
        faults.0.extend(found.0.into_iter().filter(|fault| seen.insert(fault.to_string())));
    }
}
