//! Creates, replaces and deletes Secrets by name. Nothing is read from them except the uid of one
//! just written.

use http::Method;
use kube::Client;
use muster_kubeadm::token_secret::NAMESPACE;
use muster_state::record::LinkCondition;
use serde::Deserialize;
use zeroize::Zeroizing;

use super::{call::raw, trouble::Trouble};

#[derive(Deserialize)]
struct CreatedObject {
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    uid: String,
}

/// Makes the Secret, or replaces the one of that name; gives its uid.
pub(super) async fn put(client: &Client, name: &str, body: Zeroizing<Vec<u8>>) -> Result<String, Trouble> {
    let made = match call(client, Method::PUT, &one(name), body.clone()).await {
        Err(Trouble::Absent) => call(client, Method::POST, &all(), body).await,
        other => other,
    };
    let made: Result<CreatedObject, _> = serde_json::from_str(&made?);
    // Do not pass the parse error on: it may quote the response.
    made.map(|made| made.metadata.uid)
        .map_err(|_| Trouble::down(LinkCondition::Failing, format!("the answer on Secret {name} can't be read")))
}

/// Deletes the Secret; one that is not there is fine.
pub(super) async fn delete(client: &Client, name: &str) -> Result<(), Trouble> {
    match call(client, Method::DELETE, &one(name), Zeroizing::default()).await {
        Ok(_) | Err(Trouble::Absent) => Ok(()),
        Err(other) => Err(other),
    }
}

/// Where Secrets are.
pub(super) fn all() -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/secrets")
}

/// Where the Secret of that name is.
pub(super) fn one(name: &str) -> String {
    format!("{}/{name}", all())
}

/// Makes a call on Secrets. The response may contain one.
pub(super) async fn call(
    client: &Client,
    method: Method,
    path: &str,
    body: Zeroizing<Vec<u8>>,
) -> Result<Zeroizing<String>, Trouble> {
    raw(client, method, path, Some(("application/json", body))).await
}
