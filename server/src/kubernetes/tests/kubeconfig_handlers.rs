//! The fake API server's handlers for imported clusters, which are accessed with a kubeconfig.

use axum::{
    http::{HeaderMap, Method},
    response::Response,
};
use serde_json::{Value, json};

use super::fake_api_server::{FakeApiServer, json_response, status};

/// The group with full permissions.
pub(super) const ADMINS: &str = "kubeadm:cluster-admins";
/// The group with full permissions, except for granting RBAC permissions.
pub(super) const USERS: &str = "users";
/// The bearer token of an administrator.
pub(super) const TOKEN: &str = "a-token-of-an-administrator";

pub(super) const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/";

/// Authenticates a request by its bearer token, and returns the caller's groups.
pub(super) fn groups_of_token(headers: &HeaderMap) -> Option<Vec<String>> {
    let authorization = headers.get("authorization")?.to_str().ok()?;
    (authorization == format!("Bearer {TOKEN}")).then(|| vec![ADMINS.to_owned()])
}

/// Serves RBAC and ConfigMap requests from `ADMINS` and `USERS`. Returns `None` for other
/// requests.
pub(super) fn answer(
    fake_api: &FakeApiServer,
    groups: &[String],
    method: &Method,
    path: &str,
    body: &[u8],
) -> Option<Response> {
    let is_in = |group: &str| groups.iter().any(|own| own == group);
    if !is_in(ADMINS) && !is_in(USERS) {
        return None;
    }
    let (collection, name) = path.rsplit_once('/')?;
    if *method == Method::GET && (path.starts_with(RBAC) || collection == CONFIG_MAPS) {
        return Some(
            fake_api.get(collection, name).map_or_else(|| status(404, "not found"), |object| json_response(&object)),
        );
    }
    if *method != Method::PATCH || !path.starts_with(RBAC) {
        return None;
    }
    if !is_in(ADMINS) {
        return Some(status(403, "is attempting to grant RBAC permissions not currently held"));
    }
    let sent: Value = serde_json::from_slice(body).unwrap();
    let before = fake_api.get(collection, name);
    if before.is_some_and(|before| before["roleRef"] != sent["roleRef"]) {
        return Some(status(422, "cannot change roleRef"));
    }
    fake_api.put(collection, sent);
    Some(json_response(&fake_api.get(collection, name).unwrap()))
}

/// Returns a `kubeadm-config` ConfigMap with the given endpoint.
pub(super) fn kubeadm_config(endpoint: &str) -> Value {
    let configuration = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.2\n\
         controlPlaneEndpoint: {endpoint}\nnetworking:\n  podSubnet: 198.19.0.0/16\n"
    );
    json!({ "metadata": { "name": "kubeadm-config" }, "data": { "ClusterConfiguration": configuration } })
}
