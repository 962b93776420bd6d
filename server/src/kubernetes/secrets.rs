//! Creates, replaces and deletes Secrets by name. The only field ever read is the UID of a Secret
//! that was just written.

use http::Method;
use kube::Client;
use muster_kubeadm::token_secret::NAMESPACE;
use serde::Deserialize;
use zeroize::Zeroizing;

use super::{
    error::{LinkError, optional},
    http_calls::raw,
};

#[derive(Deserialize)]
struct CreatedObject {
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    uid: String,
}

/// Creates or replaces the named Secret, and returns its UID.
pub(super) async fn put(client: &Client, name: &str, body: Zeroizing<Vec<u8>>) -> Result<String, LinkError> {
    let created = match call(client, Method::PUT, &secret_path(name), body.clone()).await {
        Err(LinkError::Absent) => call(client, Method::POST, &collection_path(), body).await,
        other => other,
    };
    let created: Result<CreatedObject, _> = serde_json::from_str(&created?);
    // Do not propagate the parse error: it may quote the response.
    created
        .map(|created| created.metadata.uid)
        .map_err(|_| LinkError::failing(format!("cannot parse the API server's response for Secret {name}")))
}

/// Deletes the named Secret. Succeeds if it does not exist.
pub(super) async fn delete(client: &Client, name: &str) -> Result<(), LinkError> {
    optional(call(client, Method::DELETE, &secret_path(name), Zeroizing::default()).await).map(drop)
}

/// Returns the API path of the Secrets collection.
pub(super) fn collection_path() -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/secrets")
}

/// Returns the API path of the named Secret.
pub(super) fn secret_path(name: &str) -> String {
    format!("{}/{name}", collection_path())
}

/// Sends a request to the Secrets API. The response may contain secret data.
pub(super) async fn call(
    client: &Client,
    method: Method,
    path: &str,
    body: Zeroizing<Vec<u8>>,
) -> Result<Zeroizing<String>, LinkError> {
    raw(client, method, path, Some(("application/json", body))).await
}
