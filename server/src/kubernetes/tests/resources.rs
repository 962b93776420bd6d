//! The fake API server's handlers for probes, drains and administrator requests.

use axum::{http::Method, response::Response};
use muster_kubeadm::rbac::KUBEADM_APPROVAL_BINDINGS;
use serde_json::{Value, json};

use super::fake_api_server::{CLUSTER_BINDINGS, FakeApiServer, NODES, json_response, status};

/// The collection for the Pods of all namespaces. A Pod with the annotation `budget` cannot be
/// evicted.
pub(super) const PODS: &str = "/api/v1/pods";

/// The name prefixes of the roles and bindings for joining nodes, which the link may read.
const JOIN_OBJECTS: [&str; 3] = ["muster:worker:", "muster:control-plane:", "kubeadm:kubeadm-certs"];

/// Returns the current time in RFC 3339 format.
pub(super) fn now() -> String {
    jiff::Timestamp::from_millisecond(crate::clock::now_ms().try_into().unwrap()).unwrap().to_string()
}

fn found(object: Option<Value>) -> Response {
    object.map_or_else(|| status(404, "not found"), |object| json_response(&object))
}

/// Serves `system:masters`: discovery, and single objects at any path.
pub(super) fn admin(fake_api: &FakeApiServer, method: &Method, path: &str, body: &[u8]) -> Response {
    let (collection, name) = path.rsplit_once('/').unwrap();
    match *method {
        Method::GET if name == "v1" => {
            let resource = |(kind, name, namespaced)| json!({ "kind": kind, "name": name, "namespaced": namespaced });
            let resources = [
                ("Role", "roles", true),
                ("RoleBinding", "rolebindings", true),
                ("ClusterRole", "clusterroles", false),
                ("ClusterRoleBinding", "clusterrolebindings", false),
                ("ValidatingAdmissionPolicy", "validatingadmissionpolicies", false),
                ("ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", false),
            ];
            json_response(&json!({ "resources": resources.map(resource) }))
        }
        Method::GET => found(fake_api.get(collection, name)),
        Method::DELETE => found(fake_api.remove(collection, name)),
        _ => {
            fake_api.put(collection, serde_json::from_slice(body).unwrap());
            found(fake_api.get(collection, name))
        }
    }
}

/// Serves the link's probes, drains and checks of kubeadm's bindings; `None` for other requests.
pub(super) fn answer(
    fake_api: &FakeApiServer,
    method: &Method,
    path: &str,
    query: &str,
    body: &[u8],
) -> Option<Response> {
    let (collection, name) = path.rsplit_once('/')?;
    let all = || fake_api.names(path).into_iter().filter_map(|name| fake_api.get(path, &name));
    let list = |items: Vec<Value>| json_response(&json!({ "items": items }));
    Some(match name {
        _ if collection.ends_with("/leases") => {
            json_response(&json!({ "spec": { "holderIdentity": "fake", "renewTime": now() } }))
        }
        _ if path.starts_with("/apis/apps/") && method == Method::GET => found(fake_api.get(collection, name)),
        _ if collection.ends_with("/pods") && method == Method::DELETE => found(fake_api.remove(PODS, name)),
        "muster:controller"
        | "muster-controller"
        | "kubeadm:apiserver-kubelet-client"
        | "muster:kubelet-configuration"
            if method == Method::GET =>
        {
            admin(fake_api, method, path, body)
        }
        _ if method == Method::GET && JOIN_OBJECTS.iter().any(|prefix| name.starts_with(prefix)) => {
            admin(fake_api, method, path, body)
        }
        _ if collection == CLUSTER_BINDINGS && KUBEADM_APPROVAL_BINDINGS.contains(&name) => {
            admin(fake_api, method, path, body)
        }
        "endpointslices" => list(vec![json!({ "endpoints": [{ "conditions": { "ready": true } }] })]),
        "events" => list(all().collect()),
        "log" => match fake_api.get(PODS, collection.rsplit('/').next()?)?["metadata"]["annotations"]["log-error"]
            .as_str()?
        {
            "" => json_response(&json!("")),
            error => status(500, error),
        },
        "pods" if query.starts_with("fieldSelector=spec.nodeName") => {
            let is_selected =
                |pod: &Value| query.contains(&format!("%3D{},", pod["spec"]["nodeName"].as_str().unwrap()));
            let is_in_scope =
                |pod: &Value| path == PODS || collection.ends_with(pod["metadata"]["namespace"].as_str().unwrap());
            let pods = fake_api.names(PODS).into_iter().filter_map(|name| fake_api.get(PODS, &name));
            list(pods.filter(is_selected).filter(is_in_scope).collect())
        }
        "pods" if query.starts_with("labelSelector=") => {
            let has_label = |pod: &Value| {
                let mut labels = pod["metadata"]["labels"].as_object().into_iter().flatten();
                labels.any(|(key, value)| {
                    let value = value.as_str().unwrap();
                    query.contains(&format!("={key}%3D{value}&"))
                        || query.contains(&format!("={key}%20in%20%28{value}%2C"))
                })
            };
            list(fake_api.names(PODS).iter().filter_map(|name| fake_api.get(PODS, name)).filter(has_label).collect())
        }
        "pods" => {
            let is_selected =
                |pod: &Value| query.contains(&format!("%3D{},", pod["spec"]["nodeName"].as_str().unwrap()));
            list(all().filter(is_selected).collect())
        }
        "eviction" => evict(fake_api, &serde_json::from_slice(body).unwrap()),
        _ if path == NODES && query.contains("unschedulable") => {
            list(all().filter(|node| node["spec"]["unschedulable"] == true).collect())
        }
        _ if path == NODES && query.contains("includeObject") => {
            let row = |node: Value| {
                let status = if node["status"]["conditions"][0]["status"] == "True" { "Ready" } else { "NotReady" };
                json!({ "cells": [node["metadata"]["name"], status, "<none>", "v1.36.2"] })
            };
            let columns = ["Name", "Status", "Roles", "Version"].map(|name| json!({ "name": name }));
            json_response(&json!({ "columnDefinitions": columns, "rows": all().map(row).collect::<Vec<_>>() }))
        }
        _ => return None,
    })
}

fn evict(fake_api: &FakeApiServer, eviction: &Value) -> Response {
    let name = eviction["metadata"]["name"].as_str().unwrap();
    let Some(pod) = fake_api.get(PODS, name) else { return found(None) };
    if pod["metadata"]["uid"] != eviction["deleteOptions"]["preconditions"]["uid"] {
        return status(409, "the precondition has failed");
    }
    let Some(budget) = pod["metadata"]["annotations"]["budget"].as_str() else {
        return found(fake_api.remove(PODS, name));
    };
    let cause = json!({ "reason": "DisruptionBudget", "message": format!("The disruption budget {budget} needs 1 healthy pods") });
    let mut refusal = json_response(&json!({ "kind": "Status", "details": { "causes": [cause] } }));
    *refusal.status_mut() = http::StatusCode::TOO_MANY_REQUESTS;
    refusal
}
