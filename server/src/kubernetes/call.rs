//! Calls to an API server, each with a limit of time.

use std::{future::Future, time::Duration};

use http::{Method, Request};
use kube::Client;
use muster_state::record::LinkCondition;
use serde_json::Value;
use zeroize::Zeroizing;

use super::trouble::Trouble;

/// How long any one answer may take.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// Awaits a call to the API server, with a timeout.
pub(super) async fn answer<T>(what: &str, asked: impl Future<Output = kube::Result<T>>) -> Result<T, Trouble> {
    match tokio::time::timeout(ANSWER_WITHIN, asked).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(Trouble::silence(what)),
    }
}

/// Makes a raw call with an optional content type and body, and returns the response text. Both may
/// hold secrets, so they are wiped and never quoted in errors.
pub(super) async fn raw(
    client: &Client,
    method: Method,
    path: &str,
    body: Option<(&str, Zeroizing<Vec<u8>>)>,
) -> Result<Zeroizing<String>, Trouble> {
    let what = format!("{method} {path}");
    let mut request = Request::builder().method(method).uri(path);
    let mut bytes = Vec::new();
    if let Some((kind, body)) = body {
        request = request.header("content-type", kind);
        bytes = body.to_vec();
    }
    let request = request.body(bytes).map_err(|err| Trouble::down(LinkCondition::Failing, err.to_string()))?;
    Ok(Zeroizing::new(answer(&what, client.request_text(request)).await?))
}

/// Gets the object at `path`. Only for objects without secrets.
pub(super) async fn object(client: &Client, path: &str) -> Result<Value, Trouble> {
    let text = raw(client, Method::GET, path, None).await?;
    serde_json::from_str(&text).map_err(|err| kube::Error::SerdeError(err).into())
}
