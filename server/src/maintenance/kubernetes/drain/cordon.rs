//! Determines who owns a Node's cordon, and builds the patch that sets or removes Muster's cordon.
//! Performs no I/O.

use k8s_openapi::{
    api::core::v1::Node,
    apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta, Time},
};
use muster_model::maintenance::drain::CORDONED_BY;
use serde_json::{Value, json};

use crate::kubernetes::http_calls::or_empty;

/// The field manager name under which Muster's cordon appears in `managedFields`.
pub(super) const MANAGER: &str = "muster-drain";

/// Who has cordoned a Node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    Muster,
    Other,
}

pub(crate) fn is_cordoned(node: &Node) -> bool {
    node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true))
}

fn is_marked(node: &ObjectMeta) -> bool {
    node.annotations.as_ref().is_some_and(|all| all.contains_key(CORDONED_BY))
}

/// Returns the `managedFields` entries that own `spec.unschedulable`.
fn setters(node: &ObjectMeta) -> impl Iterator<Item = &ManagedFieldsEntry> {
    let entries = node.managed_fields.iter().flatten();
    entries.filter(|entry| entry.fields_v1.as_ref().is_some_and(|it| it.0["f:spec"]["f:unschedulable"].is_object()))
}

/// Checks whether Muster set a Node's cordon. The annotation alone is not enough, because it
/// remains if someone else uncordons the Node and cordons it again.
pub(super) fn is_owned_by_muster(node: &ObjectMeta) -> bool {
    is_marked(node) && setters(node).all(|entry| or_empty(&entry.manager) == MANAGER)
}

/// Returns the owner of a cordoned Node's cordon.
pub(crate) fn owner(node: &ObjectMeta) -> Owner {
    if is_owned_by_muster(node) { Owner::Muster } else { Owner::Other }
}

/// Returns the time at which the Node was cordoned, if it is known.
pub(super) fn since(node: &Node) -> Option<&Time> {
    setters(&node.metadata).filter_map(|entry| entry.time.as_ref()).max()
}

/// Builds the merge patch that cordons a Node with the reason `why`, or removes Muster's cordon if
/// `why` is `None`. Returns `None` if no change is needed. The patch is conditional on the Node's
/// resourceVersion.
pub(super) fn patch(node: &Node, why: Option<&str>) -> Option<Value> {
    let is_ours = is_cordoned(node) && is_owned_by_muster(&node.metadata);
    let (mark, spec) = match why {
        Some(why) if !is_cordoned(node) => (json!(why), json!({ "unschedulable": true })),
        Some(_) if is_ours => return None,
        None if is_ours => (Value::Null, json!({ "unschedulable": null })),
        _ if is_marked(&node.metadata) => (Value::Null, json!({})),
        _ => return None,
    };
    let version = &node.metadata.resource_version;
    Some(json!({ "metadata": { "resourceVersion": version, "annotations": { CORDONED_BY: mark } }, "spec": spec }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn mk_node(cordoned_by: Option<&str>, is_marked: bool) -> Node {
        let mut node = json!({ "metadata": { "resourceVersion": "7" } });
        if let Some(manager) = cordoned_by {
            node["spec"]["unschedulable"] = true.into();
            let fields = json!({ "f:spec": { "f:unschedulable": {} } });
            node["metadata"]["managedFields"] = json!([{ "manager": manager, "fieldsV1": fields }]);
        }
        if is_marked {
            node["metadata"]["annotations"][CORDONED_BY] = "earlier".into();
        }
        parse(node).unwrap()
    }

    fn mk_patch(mark: Value, spec: Value) -> Option<Value> {
        Some(json!({ "metadata": { "resourceVersion": "7", "annotations": { CORDONED_BY: mark } }, "spec": spec }))
    }

    #[test]
    fn node_is_cordoned_and_annotated_in_a_single_patch() {
        let (free, ours) = (mk_node(None, false), mk_node(Some(MANAGER), true));
        assert_eq!(patch(&free, Some("reboot")), mk_patch("reboot".into(), json!({ "unschedulable": true })));
        assert_eq!(patch(&ours, None), mk_patch(Value::Null, json!({ "unschedulable": null })));
        assert_eq!((patch(&ours, Some("reboot")), patch(&free, None)), (None, None));
    }

    #[test]
    fn cordon_set_by_someone_else_is_not_annotated_or_removed() {
        for why in [Some("reboot"), None] {
            assert_eq!(patch(&mk_node(Some("kubectl"), false), why), None);
            assert_eq!(patch(&mk_node(Some(MANAGER), false), why), None, "somebody has taken it over");
            assert_eq!(patch(&mk_node(Some("kubectl"), true), why), mk_patch(Value::Null, json!({})));
        }
    }
}
