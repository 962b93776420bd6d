//! The fields of a kubelet's configuration that a flag or another file overrides on one node.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::config_map::{
    equivalence::{equivalent, is_blank},
    leaves::leaves,
};

/// The overridden fields as JSON pointers (RFC 6901), each with the flag or file that overrides it.
pub type Overrides = BTreeMap<String, String>;

/// The pointer to the whole configuration, which is overridden if the kubelet reads another file.
pub const WHOLE: &str = "";
/// What a user must do about an override.
pub const FIX: &str = "remove the override and restart the kubelet, or leave that setting out of the cluster file";
/// The maximum number of overrides in one description.
const LISTED_MAX: usize = 5;
/// The fields that `/configz` omits, masks or prints in another form, and the one that kubeadm sets for each node.
const UNCOMPARABLE: [&[&str]; 7] = [
    &["apiVersion"],
    &["kind"],
    &["containerRuntimeEndpoint"],
    &["staticPodURLHeader"],
    &["logging", "flushFrequency"],
    &["logging", "options"],
    &["logging", "vmodule"],
];

/// Describes the overrides that would keep the change of a `KubeletConfiguration` from `before` to `after` from
/// taking effect. Returns `None` if there are none. A field that the change only removes does not count.
#[must_use]
pub fn conflicts(overrides: &Overrides, before: &Value, after: &Value) -> Option<String> {
    let is_changed = |field: &str| after.pointer(field).is_some_and(|new| sets_other_value(before.pointer(field), new));
    let describe = |(field, source): (&String, &String)| match field.strip_prefix('/') {
        Some(path) => format!("{} is overridden by {source}", path.replace('/', ".")),
        None => format!("the whole file is overridden by {source}"),
    };
    let all: Vec<String> =
        overrides.iter().filter(|(field, _)| is_changed(field)).take(LISTED_MAX).map(describe).collect();
    (!all.is_empty()).then(|| all.join("; "))
}

/// Returns the fields, such as `evictionHard.memory.available`, to which the change of a `KubeletConfiguration` from
/// `before` to `after` gives a value that the kubelet does not have. `running` is the object `kubeletconfig` of its
/// `/configz`.
#[must_use]
pub fn missing_fields(before: &Value, after: &Value, running: &Value) -> Vec<String> {
    let field = |document: &Value, path: &[String]| path.iter().fold(document, |parent, name| &parent[name]).clone();
    let is_missing = |(path, value): &(Vec<String>, Value)| {
        let is_comparable =
            !UNCOMPARABLE.iter().any(|prefix| path.iter().zip(*prefix).all(|(one, other)| one == other));
        is_comparable && !equivalent(&field(before, path), value) && !is_loaded(value, &field(running, path))
    };
    leaves(after).into_iter().filter(is_missing).map(|(path, _)| path.join(".")).collect()
}

/// Checks whether a kubelet whose file has the value `written` for a field would report `reported`.
fn is_loaded(written: &Value, reported: &Value) -> bool {
    match (written, reported) {
        // The kubelet replaces most zeros with defaults.
        _ if is_blank(written) || *written == json!(0) => true,
        (Value::Bool(false), Value::Null) => true,
        // It resolves a relative path against the file's directory.
        (Value::String(path), Value::String(resolved)) if resolved.ends_with(&format!("/{path}")) => true,
        // It adds and omits fields in the objects of a list, such as a taint's empty value.
        (Value::Array(items), Value::Array(others)) if items.iter().all(Value::is_object) => {
            items.len() == others.len()
        }
        _ => equivalent(written, reported),
    }
}

/// Checks whether `new` has a value that `old` lacks.
fn sets_other_value(old: Option<&Value>, new: &Value) -> bool {
    match new {
        Value::Null => false,
        Value::Object(fields) => {
            fields.iter().any(|(name, new)| sets_other_value(old.and_then(|it| it.get(name)), new))
        }
        _ => old != Some(new),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_field_is_missing_unless_the_kubelet_reports_an_equivalent_value() {
        let before = json!({ "maxPods": 110, "port": 1 });
        let missing = |after: Value, running: Value| missing_fields(&before, &after, &running);
        assert_eq!(missing(json!({ "maxPods": 200, "port": 1 }), json!({ "maxPods": 110, "port": 2 })), ["maxPods"]);
        assert_eq!(missing(json!({ "a": { "b": true } }), json!({})), ["a.b"]);
        assert_eq!(missing(json!({ "a": false }), json!({ "a": true })), ["a"]);
        let written = json!({ "kind": "K", "a": "90s", "b": false, "c": "0s", "d": "dns", "e": [{ "key": "k" }] });
        let reported = json!({ "a": "1m30s", "c": "2m0s", "d": "/var/lib/kubelet/dns", "e": [{ "key": "k", "x": 1 }] });
        assert_eq!(missing(written, reported), [""; 0]);
    }

    #[test]
    fn only_an_override_of_a_field_that_gets_a_new_value_is_a_conflict() {
        let before = json!({ "maxPods": 110, "evictionHard": { "a": "1" } });
        let conflict = |field: &str, after: Value| conflicts(&[(field.into(), "it".into())].into(), &before, &after);
        assert_eq!(conflict("/maxPods", json!({ "maxPods": 200 })).unwrap(), "maxPods is overridden by it");
        assert!(conflict("/evictionHard", json!({ "evictionHard": { "a": "1", "b": "2" } })).is_some());
        assert!(conflict(WHOLE, json!({ "port": 1 })).is_some());
        assert_eq!(conflict("/evictionHard/a", json!({ "evictionHard": { "a": "1", "b": "2" } })), None);
        assert_eq!(conflict("/maxPods", json!({ "maxPods": 110, "port": 1 })), None);
        assert_eq!([conflict("/maxPods", json!({})), conflict(WHOLE, Value::Null)], [None, None]);
    }
}
