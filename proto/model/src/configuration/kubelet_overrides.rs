//! The fields of a kubelet's configuration that a flag or another file overrides on one node.

use std::collections::BTreeMap;

use serde_json::Value;

/// The overridden fields as JSON pointers (RFC 6901), each with the flag or file that overrides it.
pub type Overrides = BTreeMap<String, String>;

/// The pointer to the whole configuration, which is overridden if the kubelet reads another file.
pub const WHOLE: &str = "";
/// What a user must do about an override.
pub const FIX: &str = "remove the override and restart the kubelet, or leave that setting out of the cluster file";
/// The maximum number of overrides in one description.
const LISTED_MAX: usize = 5;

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
    use serde_json::json;

    use super::*;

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
