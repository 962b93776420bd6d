//! Finds the changes to kube-proxy and CoreDNS that an upgrade discards, because kubeadm replaces
//! their objects as a whole (kubeadm `phases/addons`).
//!
//! The API server records who has last set each field, so this needs no copy of kubeadm's templates.
//! It cannot see a field that was deleted.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Client, core::PartialObjectMeta};
use muster_cluster::{claim::word, drift::Addon, maintenance::upgrade::AddonChange};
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
/// The fields that need no warning: kubeadm keeps the first, and the others only restart the Pods.
const HARMLESS: [&str; 3] = ["replicas", "kubectl.kubernetes.io/restartedAt", MARKER];

/// Returns the changed fields of each add-on that has any.
pub(super) async fn find(api: &Client) -> Result<Vec<AddonChange>, LinkError> {
    let mut changes = Vec::new();
    for (addon, resource) in [(Addon::Proxy, "daemonsets"), (Addon::Dns, "deployments")] {
        let path = format!("/apis/apps/v1/namespaces/kube-system/{resource}/{}", addon.name());
        let object = get::<PartialObjectMeta>(api, &path).await?;
        let fields = object.map(|it| changed_fields(&it.metadata)).unwrap_or_default();
        changes.extend((!fields.is_empty()).then_some(AddonChange { addon, fields }));
    }
    Ok(changes)
}

/// Returns the paths in `spec` that a field manager other than kubeadm owns.
fn changed_fields(object: &ObjectMeta) -> Vec<String> {
    // The manager is the name of the binary, which installers may extend with a version.
    let others = object.managed_fields.iter().flatten().filter(|it| !or_empty(&it.manager).starts_with("kubeadm"));
    let mut paths = BTreeSet::new();
    for fields in others.filter_map(|it| it.fields_v1.as_ref()) {
        add_paths(&fields.0["f:spec"], "spec", &mut paths);
    }
    paths.into_iter().take(FIELDS_MAX).collect()
}

/// Adds the paths below `parent`. In the `FieldsV1` format, `f:NAME` is a field, `k:JSON` is a list
/// item with its keys, and `.` is the parent itself.
fn add_paths(fields: &Value, parent: &str, paths: &mut BTreeSet<String>) {
    for (key, children) in fields.as_object().into_iter().flatten() {
        match key.split_once(':') {
            Some(("f", name)) if HARMLESS.contains(&name) => {}
            Some(("f", name)) if EXPANDED.contains(&name) => add_paths(children, &format!("{parent}.{name}"), paths),
            Some(("f", name)) => _ = paths.insert(format!("{parent}.{}", word(name))),
            Some(("k", keys)) => {
                let keys: Value = serde_json::from_str(keys).unwrap_or_default();
                let item = format!("{parent}[{}]", word(keys["name"].as_str().unwrap_or_default()));
                // Whoever has added the item owns it as a whole.
                if children.get(".").is_some() {
                    paths.insert(item);
                } else {
                    add_paths(children, &item, paths);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn changed(manager: &str, spec: &Value) -> Vec<String> {
        let fields = json!({ "f:metadata": { "f:labels": { "f:team": {} } }, "f:spec": spec, "f:status": {} });
        changed_fields(&parse(json!({ "managedFields": [{ "manager": manager, "fieldsV1": fields }] })).unwrap())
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
    fn scaling_and_restarts_are_not_changes() {
        let metadata = json!({
            "f:annotations": { ".": {}, "f:kubectl.kubernetes.io/restartedAt": {} },
            "f:labels": { "f:muster/rollout": {} },
        });
        assert!(changed("kubectl", &json!({ "f:replicas": {}, "f:template": { "f:metadata": metadata } })).is_empty());
    }
}
