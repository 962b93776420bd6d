//! Splits a document into *leaves*, the units that are compared and merged.
//!
//! A leaf is a scalar or a whole list. The exception is a [`List`], which has one leaf per name.
//! That leaf is an array of the entries with the name.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{
    equivalence::{equivalent, is_blank},
    flags,
};

/// The individual values (leaves) of a configuration document, by path.
pub(crate) type Leaves = BTreeMap<Vec<String>, Value>;

/// A list in kubeadm's configuration whose entries are identified by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum List {
    /// Command-line flags. An entry is the flag's value.
    Flags,
    /// Environment variables. An entry is the whole object.
    Envs,
    /// Host path volumes. An entry is the whole object.
    Volumes,
    /// The SANs of a certificate. An entry is its own name.
    Sans,
}

impl List {
    fn of_field(field: &str) -> Option<Self> {
        match field {
            "extraArgs" => Some(Self::Flags),
            "extraEnvs" => Some(Self::Envs),
            "extraVolumes" => Some(Self::Volumes),
            "certSANs" | "serverCertSANs" | "peerCertSANs" => Some(Self::Sans),
            _ => None,
        }
    }

    /// Returns the list that the leaf at `path` belongs to, if any.
    pub(crate) fn containing(path: &[String]) -> Option<Self> {
        let [.., field, _] = path else { return None };
        Self::of_field(field)
    }

    /// Returns the name and the canonical form of each entry in `list`.
    pub(crate) fn entries(self, list: &Value) -> Vec<(String, Value)> {
        let items = list.as_array().into_iter().flatten();
        match self {
            Self::Flags => flags(list).into_iter().map(|flag| (flag.name, Value::String(flag.value))).collect(),
            Self::Envs | Self::Volumes => {
                items.map(|it| (it["name"].as_str().unwrap_or_default().to_owned(), without_defaults(it))).collect()
            }
            // kubeadm converts SANs to lower case.
            Self::Sans => items
                .filter_map(Value::as_str)
                .map(str::to_ascii_lowercase)
                .map(|name| (name.clone(), Value::String(name)))
                .collect(),
        }
    }

    /// Returns `list` with the entries called `name` replaced by `leaf`, or null if none are left.
    fn replace(self, list: &Value, name: &str, leaf: Option<&Value>, flags_as_map: bool) -> Value {
        let mut entries = self.entries(list);
        let position = entries.iter().position(|(other, _)| other == name).unwrap_or(entries.len());
        let mut rest = entries.split_off(position);
        rest.retain(|(other, _)| other != name);
        entries.extend(leaf.and_then(Value::as_array).into_iter().flatten().map(|it| (name.to_owned(), it.clone())));
        entries.extend(rest);
        match self {
            _ if entries.is_empty() => Value::Null,
            Self::Flags if flags_as_map => Value::Object(entries.into_iter().collect()),
            Self::Flags => entries.into_iter().map(|(name, value)| json!({ "name": name, "value": value })).collect(),
            Self::Envs | Self::Volumes | Self::Sans => entries.into_iter().map(|(_, entry)| entry).collect(),
        }
    }
}

/// Removes the fields of a volume or environment variable that kubeadm adds or omits by default.
fn without_defaults(entry: &Value) -> Value {
    let Some(fields) = entry.as_object() else { return entry.clone() };
    let is_default = |name: &str, value: &Value| match (name, value.as_str()) {
        (_, Some("")) | ("apiVersion", Some("v1")) | ("divisor", Some("0")) => true,
        (_, Some(_)) => false,
        (_, None) => is_blank(value) || value.as_bool() == Some(false),
    };
    let kept = fields.iter().filter(|(name, value)| !is_default(name, value));
    Value::Object(kept.map(|(name, value)| (name.clone(), without_defaults(value))).collect())
}

/// Flattens `document` into its individual values (leaves), by path. Omits nulls and empty objects.
pub(crate) fn leaves(document: &Value) -> Leaves {
    let mut all = Leaves::new();
    collect(document, &[], &mut all);
    all
}

fn collect(object: &Value, parent: &[String], all: &mut Leaves) {
    for (field, value) in object.as_object().into_iter().flatten() {
        let path = [parent, std::slice::from_ref(field)].concat();
        if let Some(list) = List::of_field(field) {
            for (name, entry) in list.entries(value) {
                let leaf = all.entry([&path[..], &[name][..]].concat()).or_default();
                if list != List::Sans || leaf.is_null() {
                    push(leaf, entry);
                }
            }
        } else if value.is_object() {
            collect(value, &path, all);
        } else if !value.is_null() {
            all.insert(path, value.clone());
        }
    }
}

/// Appends `entry` to the array `leaf`. Null counts as an empty array.
pub(crate) fn push(leaf: &mut Value, entry: Value) {
    match leaf {
        Value::Array(entries) => entries.push(entry),
        _ => *leaf = Value::Array(vec![entry]),
    }
}

/// Checks whether 2 versions of the leaf at `path` mean the same. `None` is an absent leaf.
pub(crate) fn is_same(path: &[String], one: Option<&Value>, other: Option<&Value>) -> bool {
    match (one, other) {
        // kubeadm passes the entries of a `List` to the component unchanged.
        (Some(one), Some(other)) if List::containing(path).is_none() => equivalent(one, other),
        _ => one == other,
    }
}

/// Sets the leaf at `path`, or removes it and the parents that become empty. `flags_as_map` selects
/// the form in which `extraArgs` is written.
pub(crate) fn set(document: &mut Value, path: &[String], leaf: Option<&Value>, flags_as_map: bool) {
    let Some((field, rest)) = path.split_first() else { return };
    let mut fields = match document.take() {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    let mut child = fields.remove(field).unwrap_or_default();
    match (List::of_field(field), rest) {
        (_, []) => child = leaf.cloned().unwrap_or_default(),
        (Some(list), [name]) => child = list.replace(&child, name, leaf, flags_as_map),
        _ => set(&mut child, rest, leaf, flags_as_map),
    }
    if !child.is_null() && !child.as_object().is_some_and(Map::is_empty) {
        fields.insert(field.clone(), child);
    }
    *document = Value::Object(fields);
}
