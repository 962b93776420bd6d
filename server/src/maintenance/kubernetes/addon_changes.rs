//! Finds the changes to kube-proxy and CoreDNS that an upgrade discards, because kubeadm replaces
//! their objects as a whole (kubeadm `phases/addons`).
//!
//! The API server records who has last set each field, so this needs no copy of kubeadm's templates.
//! It cannot see a field that was deleted.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Client, core::PartialObjectMeta};
use muster_kubeadm::addons::object::APPLIED;
use muster_model::{
    addon::{KUBEADM_OBJECTS, ObjectId},
    claim::word,
    drift::foreign_installer,
    maintenance::upgrade::AddonChange,
};
use serde_json::Value;

use super::publish::MARKER;
use crate::kubernetes::{
    error::LinkError,
    http_calls::{get, or_empty},
};

/// The maximum number of fields that are listed for one add-on.
const FIELDS_MAX: usize = 20;
/// The fields whose children are listed instead of themselves.
const EXPANDED: [&str; 6] = ["spec", "template", "metadata", "labels", "annotations", "containers"];
/// The fields that need no warning: kubeadm keeps the first, and the others only restart the Pods or
/// record how the object was written.
const HARMLESS: [&str; 8] = [
    "replicas",
    "kubectl.kubernetes.io/restartedAt",
    MARKER,
    APPLIED,
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
    "kubectl.kubernetes.io/last-applied-configuration",
    "kubernetes.io/change-cause",
];

/// Returns each add-on that has changed fields, or that kubeadm has not installed. Muster's own fields in the objects
/// `extended` are declared by an add-on.
pub(super) async fn find(api: &Client, extended: &[ObjectId]) -> Result<Vec<AddonChange>, LinkError> {
    let mut changes: Vec<AddonChange> = Vec::new();
    for (addon, key @ [group, kind, namespace, name]) in KUBEADM_OBJECTS {
        let base = if group.is_empty() { "/api/v1".to_owned() } else { format!("/apis/{group}/v1") };
        let namespace = if namespace.is_empty() { String::new() } else { format!("/namespaces/{namespace}") };
        let path = format!("{base}{namespace}/{}s/{name}", kind.to_lowercase());
        let Some(object) = get::<PartialObjectMeta>(api, &path).await? else { continue };
        if changes.last().is_some_and(|it| it.addon == addon && it.installer.is_some()) {
            continue;
        }
        let managers = Vec::from_iter(object.metadata.managed_fields.iter().flatten().map(|it| or_empty(&it.manager)));
        if let Some(installer) = foreign_installer(&managers).filter(|_| group == "apps") {
            changes.retain(|it| it.addon != addon);
            changes.push(AddonChange { addon, fields: Vec::new(), installer: Some(word(installer)) });
            continue;
        }
        let owner = if extended.iter().any(|id| id.key() == key) { Owner::Addon } else { Owner::Kubeadm };
        let prefix = if group == "apps" { String::new() } else { format!("{kind}/{name}.") };
        let fields = changed_fields(&object.metadata, owner).into_iter().map(|field| format!("{prefix}{field}"));
        match changes.last_mut().filter(|it| it.addon == addon) {
            Some(change) => change.fields.extend(fields),
            None => changes.push(AddonChange { addon, fields: fields.collect(), installer: None }),
        }
    }
    changes.iter_mut().for_each(|change| change.fields.truncate(FIELDS_MAX));
    changes.retain(|change| !change.fields.is_empty() || change.installer.is_some());
    Ok(changes)
}

/// Who writes an object last in an upgrade.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Kubeadm,
    Addon,
}

/// Returns the paths that a field manager other than kubeadm owns, and that no add-on declares.
fn changed_fields(object: &ObjectMeta, owner: Owner) -> Vec<String> {
    // The manager is the name of the binary, which installers may extend with a version.
    let others = object.managed_fields.iter().flatten().filter(|it| !or_empty(&it.manager).starts_with("kubeadm"));
    let (own, others): (Vec<_>, Vec<_>) = others.partition(|it| {
        owner == Owner::Addon && or_empty(&it.manager) == "muster" && or_empty(&it.operation) == "Apply"
    });
    let declared = own.first().and_then(|it| it.fields_v1.as_ref()).map_or(&Value::Null, |it| &it.0);
    let mut paths = BTreeSet::new();
    for fields in others.iter().filter_map(|it| it.fields_v1.as_ref()) {
        add_paths(&fields.0, declared, "", &mut paths);
    }
    paths.into_iter().map(|path| path.trim_start_matches('.').to_owned()).filter(|path| path != "status").collect()
}

/// Adds the paths below `parent`. In the `FieldsV1` format, `f:NAME` is a field, `k:JSON` is a list
/// item with its keys, and `.` is the parent itself.
fn add_paths(fields: &Value, declared: &Value, parent: &str, paths: &mut BTreeSet<String>) {
    for (key, children) in fields.as_object().into_iter().flatten() {
        let declared = &declared[key];
        match key.split_once(':') {
            _ if covers(declared, children) => {}
            Some(("f", name)) if HARMLESS.contains(&name) => {}
            Some(("f", name)) if EXPANDED.contains(&name) => {
                add_paths(children, declared, &format!("{parent}.{name}"), paths)
            }
            Some(("f", name)) => _ = paths.insert(format!("{parent}.{}", word(name))),
            Some(("k", keys)) => {
                let keys: Value = serde_json::from_str(keys).unwrap_or_default();
                let item = format!("{parent}[{}]", word(keys["name"].as_str().unwrap_or_default()));
                // Whoever has added the item owns it as a whole.
                if children.get(".").is_some() {
                    paths.insert(item);
                } else {
                    add_paths(children, declared, &item, paths);
                }
            }
            _ => {}
        }
    }
}

/// Checks whether `declared` has all of `fields`.
fn covers(declared: &Value, fields: &Value) -> bool {
    let mut children = fields.as_object().into_iter().flatten().filter(|(key, _)| *key != ".");
    declared.is_object() && children.all(|(key, children)| covers(&declared[key], children))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn changed(manager: &str, spec: &Value) -> Vec<String> {
        let fields = json!({ "f:spec": spec, "f:status": {} });
        changed_fields(
            &parse(json!({ "managedFields": [{ "manager": manager, "fieldsV1": fields }] })).unwrap(),
            Owner::Addon,
        )
    }

    #[test]
    fn fields_that_others_than_kubeadm_have_set_are_listed() {
        let containers = json!({
            r#"k:{"name":"coredns"}"#: { "f:resources": { "f:limits": { "f:memory": {} } } },
            r#"k:{"name":"sidecar"}"#: { ".": {}, "f:image": {}, "f:name": {} },
        });
        let spec = json!({ "f:template": { "f:spec": { "f:containers": containers, "f:nodeSelector": {} } } });
        let expected = ["containers[coredns].resources", "containers[sidecar]", "nodeSelector"];
        assert_eq!(changed("kubectl-edit", &spec), expected.map(|path| format!("spec.template.spec.{path}")));
        assert!(changed("kubeadm", &spec).is_empty());
    }

    #[test]
    fn fields_that_an_addon_declares_are_not_changes() {
        let entry = |manager: &str, operation: &str, pod: Value| json!({ "manager": manager, "operation": operation, "fieldsV1": { "f:spec": { "f:template": { "f:spec": pod } } } });
        let edit = json!({ "f:nodeSelector": {}, "f:dnsConfig": { ".": {}, "f:options": {}, "f:searches": {} } });
        let declared = json!({ "f:nodeSelector": {}, "f:dnsConfig": { "f:options": {} }, "f:priority": {} });
        let entries = [entry("kubectl-edit", "Update", edit), entry("muster", "Apply", declared)];
        let object = parse(json!({ "managedFields": entries })).unwrap();
        assert_eq!(changed_fields(&object, Owner::Addon), ["spec.template.spec.dnsConfig"]);
        assert_eq!(changed_fields(&object, Owner::Kubeadm).len(), 3, "the add-on has been removed");
    }

    #[test]
    fn scaling_and_restarts_are_not_changes() {
        let metadata = json!({
            "f:annotations": { ".": {}, "f:kubectl.kubernetes.io/restartedAt": {} },
            "f:labels": { "f:muster/rollout": {} },
        });
        assert!(changed("kubectl", &json!({ "f:replicas": {}, "f:template": { "f:metadata": metadata } })).is_empty());
    }
}
