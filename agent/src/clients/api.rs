//! Requests from the agent to the Kubernetes API. They check API server readiness, access this
//! machine's Node, and read the objects needed for an upgrade.

mod https;
mod kubeconfig;
mod kubelet;
#[cfg(test)]
mod tests;

use muster_model::Cause;
use muster_model::claim::clip_to;
use serde_json::{Value, json};
use tonic::codegen::http::Method;

use super::ClusterHost;
use crate::report::{Failure, NodeObservation, Tristate};

pub(crate) use https::send;
pub(crate) use kubeconfig::{certificates, server_address, with_server};
pub use kubelet::KubeletListener;
pub(crate) use kubelet::kubelet_configuration;

/// Path of the admin kubeconfig on a control-plane node. It points to the control plane endpoint.
pub const ADMIN: &str = "/etc/kubernetes/admin.conf";
/// Path of the kubelet's kubeconfig, which exists on every node.
pub const KUBELET: &str = "/etc/kubernetes/kubelet.conf";
/// Path of the controller manager's kubeconfig. It points to the local API server.
pub const CONTROLLER_MANAGER: &str = "/etc/kubernetes/controller-manager.conf";
/// The maximum reported length of an API server error message, in bytes.
const MESSAGE_BYTES_MAX: usize = 500;

/// One request to the API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// `GET`, `DELETE` or `PATCH`.
    pub method: Method,
    /// The path and query, percent-encoded.
    pub path: String,
    /// A JSON merge patch for `PATCH`; otherwise empty.
    pub body: String,
}

impl Request {
    pub(crate) fn get(path: impl Into<String>) -> Self {
        Self { method: Method::GET, path: path.into(), body: String::new() }
    }

    pub(crate) fn delete(path: impl Into<String>) -> Self {
        Self { method: Method::DELETE, ..Self::get(path) }
    }

    pub(crate) fn patch(path: impl Into<String>, merge_patch: &Value) -> Self {
        Self { method: Method::PATCH, body: merge_patch.to_string(), ..Self::get(path) }
    }

    pub(crate) fn get_node(name: &str) -> Self {
        Self::get(format!("/api/v1/nodes/{name}"))
    }

    /// Watches a Node for changes after `version`, for at most 10 seconds.
    pub(crate) fn watch_node(name: &str, version: &str) -> Self {
        Self::get(format!(
            "/api/v1/nodes?watch=1&fieldSelector=metadata.name%3D{name}&resourceVersion={version}&timeoutSeconds=10"
        ))
    }

    /// Checks whether this is a watch. Its response ends with the first event.
    pub fn is_watch(&self) -> bool {
        self.path.contains("?watch=1&")
    }

    pub(crate) fn annotate_node(name: &str, key: &str, value: &str) -> Self {
        Self::patch(Self::get_node(name).path, &json!({ "metadata": { "annotations": { key: value } } }))
    }

    /// Lists kubeadm's static Pods on all Nodes.
    pub(crate) fn list_static_pods() -> Self {
        Self::get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")
    }
}

/// The API server's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The response body.
    pub body: Vec<u8>,
}

/// Sends a request and parses the JSON response. Returns `None` if the object does not exist.
///
/// # Errors
/// If there is no response, or it is an error other than `NotFound`.
pub(crate) async fn call(
    host: &dyn ClusterHost,
    kubeconfig: &str,
    request: &Request,
) -> Result<Option<Value>, Failure> {
    let Response { status, body } = host.api_request(kubeconfig, request).await?;
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let cause = match status {
        200..300 if body.is_object() => return Ok(Some(body)),
        // A 404 without a Status does not come from an API server, and proves nothing.
        404 if body["reason"] == "NotFound" => return Ok(None),
        401 | 403 => Cause::Forbidden,
        _ => Cause::ApiServerUnreachable,
    };
    let message = clip_to(body["message"].as_str().unwrap_or("unexpected response"), MESSAGE_BYTES_MAX);
    Err(Failure::untouched(cause, format!("{} {} returned {status}: {message}", request.method, request.path)))
}

/// Returns the elements of a JSON array, or an empty slice for any other value.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the content of a JSON string, or an empty string for any other value.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Returns the Ready condition of a Node or Pod; `null` if it has none.
pub(crate) fn ready_condition(object: &Value) -> &Value {
    items(&object["status"]["conditions"]).iter().find(|it| it["type"] == "Ready").unwrap_or(&Value::Null)
}

async fn passes_readyz(host: &dyn ClusterHost, kubeconfig: &str) -> bool {
    host.api_request(kubeconfig, &Request::get("/readyz")).await.is_ok_and(|response| response.status == 200)
}

/// Checks whether the control plane endpoint leads to a ready API server.
pub(crate) async fn api_ready(host: &dyn ClusterHost) -> Tristate {
    if passes_readyz(host, ADMIN).await { Tristate::Yes } else { Tristate::Unknown }
}

/// Checks whether this node's own API server passes `/readyz`. Authenticates with the controller
/// manager's client certificate, so the check also fails if that certificate is invalid.
pub(crate) async fn own_api_ready(host: &dyn ClusterHost) -> bool {
    passes_readyz(host, CONTROLLER_MANAGER).await
}

/// Checks whether this machine's Node exists.
pub(crate) async fn node_exists(host: &dyn ClusterHost, name: &str) -> Tristate {
    match call(host, KUBELET, &Request::get_node(name)).await {
        Ok(Some(_)) => Tristate::Yes,
        Ok(None) => Tristate::No,
        Err(_) => Tristate::Unknown,
    }
}

/// Reads the status of this machine's Node.
///
/// # Errors
/// See [`call`].
pub(crate) async fn observe_node(host: &dyn ClusterHost, name: &str) -> Result<NodeObservation, Failure> {
    Ok(observation(name, call(host, KUBELET, &Request::get_node(name)).await?.as_ref()))
}

pub(crate) fn observation(name: &str, node: Option<&Value>) -> NodeObservation {
    let Some(node) = node else {
        return NodeObservation { message: format!("there is no Node {name} yet"), ..NodeObservation::default() };
    };
    let ready = ready_condition(node);
    NodeObservation {
        found: true,
        ready: ready["status"] == "True",
        reason: text(&ready["reason"]),
        message: text(&ready["message"]),
        kubelet_version: text(&node["status"]["nodeInfo"]["kubeletVersion"]),
        uid: text(&node["metadata"]["uid"]),
    }
}

/// Checks whether the Node `name` is Ready and reports `boot_id` as its boot ID. A Ready status
/// from before a reboot therefore does not count.
pub(crate) async fn is_ready_in_boot(host: &dyn ClusterHost, name: &str, boot_id: &str) -> bool {
    let Ok(Some(node)) = call(host, KUBELET, &Request::get_node(name)).await else { return false };
    node["status"]["nodeInfo"]["bootID"] == boot_id && ready_condition(&node)["status"] == "True"
}
