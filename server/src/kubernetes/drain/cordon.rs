//! Whose a cordon is, and the patch that sets or lifts Muster's. Pure.

use muster_cluster::drain::CORDONED_BY;
use serde_json::{Value, json};

use crate::kubernetes::call::{items, text};

/// The name under which the API server notes in `managedFields` that Muster has set the cordon.
pub(super) const MANAGER: &str = "muster-drain";

pub(super) fn is_cordoned(node: &Value) -> bool {
    node["spec"]["unschedulable"] == true
}

fn is_marked(node: &Value) -> bool {
    node["metadata"]["annotations"][CORDONED_BY].is_string()
}

/// The entries of `managedFields` of those who have set the cordon.
fn setters(node: &Value) -> impl Iterator<Item = &Value> {
    let entries = items(&node["metadata"]["managedFields"]).iter();
    entries.filter(|entry| entry["fieldsV1"]["f:spec"]["f:unschedulable"].is_object())
}

/// Whether the cordon of a Node is Muster's. The annotation alone does not say that: it stays when
/// somebody lifts the cordon and sets one of their own.
pub(super) fn is_musters(node: &Value) -> bool {
    is_marked(node) && setters(node).all(|entry| entry["manager"] == MANAGER)
}

/// When the cordon was set, as the API server writes times; empty if that is not known.
pub(super) fn since(node: &Value) -> &str {
    setters(node).map(|entry| text(&entry["time"])).max().unwrap_or_default()
}

/// The merge patch that sets Muster's cordon with that reason, or without one lifts it; `None` if
/// the Node needs none. It applies only to the version that was read.
pub(super) fn patch(node: &Value, why: Option<&str>) -> Option<Value> {
    let is_ours = is_cordoned(node) && is_musters(node);
    let (mark, spec) = match why {
        Some(why) if !is_cordoned(node) => (json!(why), json!({ "unschedulable": true })),
        Some(_) if is_ours => return None,
        None if is_ours => (Value::Null, json!({ "unschedulable": null })),
        _ if is_marked(node) => (Value::Null, json!({})),
        _ => return None,
    };
    let version = &node["metadata"]["resourceVersion"];
    Some(json!({ "metadata": { "resourceVersion": version, "annotations": { CORDONED_BY: mark } }, "spec": spec }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_node(cordoned_by: Option<&str>, is_marked: bool) -> Value {
        let mut node = json!({ "metadata": { "resourceVersion": "7" } });
        if let Some(manager) = cordoned_by {
            node["spec"]["unschedulable"] = true.into();
            let fields = json!({ "f:spec": { "f:unschedulable": {} } });
            node["metadata"]["managedFields"] = json!([{ "manager": manager, "fieldsV1": fields }]);
        }
        if is_marked {
            node["metadata"]["annotations"][CORDONED_BY] = "earlier".into();
        }
        node
    }

    fn mk_patch(mark: Value, spec: Value) -> Option<Value> {
        Some(json!({ "metadata": { "resourceVersion": "7", "annotations": { CORDONED_BY: mark } }, "spec": spec }))
    }

    #[test]
    fn cordon_and_annotation_come_and_go_in_one_patch_of_the_version_that_was_read() {
        let (free, ours) = (mk_node(None, false), mk_node(Some(MANAGER), true));
        assert_eq!(patch(&free, Some("reboot")), mk_patch("reboot".into(), json!({ "unschedulable": true })));
        assert_eq!(patch(&ours, None), mk_patch(Value::Null, json!({ "unschedulable": null })));
        assert_eq!((patch(&ours, Some("reboot")), patch(&free, None)), (None, None));
    }

    #[test]
    fn a_cordon_of_somebody_else_is_neither_marked_nor_lifted_even_beside_an_old_annotation() {
        for why in [Some("reboot"), None] {
            assert_eq!(patch(&mk_node(Some("kubectl"), false), why), None);
            assert_eq!(patch(&mk_node(Some(MANAGER), false), why), None, "somebody has taken it over");
            assert_eq!(patch(&mk_node(Some("kubectl"), true), why), mk_patch(Value::Null, json!({})));
        }
    }
}
