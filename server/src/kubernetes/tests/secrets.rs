//! The fake API server's handlers for Secrets and `cluster-info`, including the link's admission
//! policy, dry runs and the bootstrap signer.

use axum::{
    http::Method,
    response::{IntoResponse as _, Response},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_kubeadm::{certs_secret::NAME as CERTIFICATES, jws, token::BootstrapToken};
use serde_json::{Value, json};

use super::fake_api_server::{FakeApiServer, SECRETS, json_response, status};

pub(super) const CLUSTER_INFO: &str = "/api/v1/namespaces/kube-public/configmaps/cluster-info";
const GROUP_PREFIX: &str = "system:bootstrappers:muster:prod:";
const CONTENT: &str = "apiVersion: v1\nkind: Config\n";

/// The behaviour of the simulated bootstrap signer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Signer {
    /// Signs tokens correctly.
    #[default]
    On,
    /// Does not sign tokens.
    Off,
    /// Produces signatures over the wrong content.
    Wrong,
    /// Signs tokens, but the link is not allowed to read `cluster-info`.
    Hidden,
}

pub(super) fn answer(fake_api: &FakeApiServer, method: &Method, path: &str, query: &str, body: &[u8]) -> Response {
    let sent: Value = serde_json::from_slice(body).unwrap_or_default();
    let name = match *method {
        Method::POST => sent["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
        _ => path.strip_prefix(SECRETS).unwrap_or_default().trim_start_matches('/').to_owned(),
    };
    let before = fake_api.get(SECRETS, &name);
    let denied = || status(422, "Muster may change only bootstrap tokens of its own groups");
    match (method, before) {
        (&Method::POST, Some(_)) => status(409, "already exists"),
        (&Method::PUT | &Method::DELETE, None) => status(404, "not found"),
        (&Method::PUT | &Method::DELETE, Some(before)) if !is_own(&before) => denied(),
        (&Method::POST | &Method::PUT, _) if !is_own(&sent) || !has_expiration(&sent) => denied(),
        (&Method::POST | &Method::PUT, _) => {
            fake_api.put(SECRETS, sent);
            json_response(&fake_api.get(SECRETS, &name).unwrap())
        }
        (&Method::DELETE, Some(before)) => {
            if !query.contains("dryRun=All") {
                fake_api.remove(SECRETS, &name);
            }
            json_response(&before)
        }
        _ => status(403, "secrets can't be seen"),
    }
}

fn text(secret: &Value, field: &str) -> String {
    let encoded = secret["data"][field].as_str().unwrap_or_default();
    String::from_utf8(STANDARD.decode(encoded).unwrap_or_default()).unwrap_or_default()
}

fn has_expiration(secret: &Value) -> bool {
    secret["metadata"]["name"] == CERTIFICATES || !secret["data"]["expiration"].is_null()
}

fn is_own(secret: &Value) -> bool {
    let name = secret["metadata"]["name"].as_str().unwrap_or_default();
    let groups = text(secret, "auth-extra-groups");
    let is_useless = || {
        let fields = secret["data"].as_object();
        groups.is_empty() && fields.is_some_and(|all| all.keys().all(|key| !key.starts_with("usage-bootstrap-")))
    };
    let is_token = secret["type"] == "bootstrap.kubernetes.io/token" && name.starts_with("bootstrap-token-");
    name == CERTIFICATES || (is_token && (groups.starts_with(GROUP_PREFIX) || is_useless()))
}

/// Returns `cluster-info` with a signature for each current token that has the signing usage.
pub(super) fn cluster_info(fake_api: &FakeApiServer, signer: Signer) -> Response {
    if signer == Signer::Hidden {
        return status(403, "forbidden").into_response();
    }
    let mut data = json!({ "kubeconfig": CONTENT });
    for name in fake_api.names(SECRETS) {
        let Some(secret) = fake_api.get(SECRETS, &name) else { continue };
        let token = BootstrapToken::parse(&format!("{}.{}", text(&secret, "token-id"), text(&secret, "token-secret")));
        if let Ok(token) = token
            && text(&secret, "usage-bootstrap-signing") == "true"
        {
            let content = if signer == Signer::Wrong { "something else" } else { CONTENT };
            data[jws::data_key(token.id())] = jws::sign_detached(content, &token).into();
        }
    }
    if signer == Signer::Off {
        data = json!({ "kubeconfig": CONTENT });
    }
    let metadata = json!({ "name": "cluster-info", "namespace": "kube-public" });
    json_response(&json!({ "kind": "ConfigMap", "apiVersion": "v1", "metadata": metadata, "data": data }))
}
