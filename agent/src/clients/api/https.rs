//! A minimal client for the APIs of Kubernetes and the kubelet, with one connection for each request.
//!
//! It speaks HTTP/1.1, because the kubelet does not offer HTTP/2 since Kubernetes 1.36 (the feature gate
//! `ReloadKubeletClientCAFile`).

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use muster_model::Cause;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::time::timeout;
use tonic::codegen::{Bytes, StdError, http};

use super::kubeconfig::CurrentContext;
use super::{Request, Response};
use crate::clients::connection;
use crate::host::Host;
use crate::report::Failure;

/// The timeout of a request, including the connection.
const TIMEOUT: Duration = Duration::from_secs(15);
/// A name that kubeadm puts into the certificate of every API server.
const SERVICE_NAME: &str = "kubernetes";
/// The maximum response size in bytes. By default, etcd stores no object larger than 1.5 MiB.
pub(super) const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// Sends a request to the Kubernetes API at `address` (`HOST:PORT`), or else at the server of
/// `kubeconfig`. Rereads `kubeconfig` on every call, because its certificates may have been renewed.
pub(crate) async fn send(
    host: &dyn Host,
    kubeconfig: &str,
    address: Option<&str>,
    request: &Request,
) -> Result<Response, Failure> {
    let invalid = |why: String| Failure::untouched(Cause::InvalidConfiguration, why);
    let config = CurrentContext::read(host, kubeconfig).map_err(invalid)?;
    let name = ServerName::try_from(address.map_or(config.server_name(), |_| SERVICE_NAME).to_owned());
    let name = name.map_err(|_| invalid(format!("{kubeconfig} has an invalid server name")))?;
    let address = address.map_or_else(|| config.address(), str::to_owned);
    let response = Box::pin(send_to(&address, name, config.tls_config().map_err(invalid)?, request)).await;
    response
        .map_err(|why| Failure::untouched(Cause::ApiServerUnreachable, format!("cannot reach the API server: {why}")))
}

/// Sends a request over a new connection to `address` (`HOST:PORT`).
pub(super) async fn send_to(
    address: &str,
    name: ServerName<'static>,
    mut tls: ClientConfig,
    request: &Request,
) -> Result<Response, String> {
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    let attempt = async {
        let stream = connection::dial(address, name, Arc::new(tls)).await.map_err(|error| error.to_string())?;
        let (sender, connection) =
            handshake(TokioIo::new(stream)).await.map_err(|error| format!("{address}: {error}"))?;
        // The response or its body gets the connection's error.
        let transfer = async {
            drop(connection.await);
            pending().await
        };
        let response = tokio::select! {
            response = exchange(sender, address, request) => response,
            never = transfer => never,
        };
        response.map_err(|error| {
            // hyper's own text is only "connection error".
            let causes = std::iter::successors(Some(&*error as &dyn std::error::Error), |error| error.source());
            format!("{address}: {}", causes.last().map(ToString::to_string).unwrap_or_default())
        })
    };
    let response = timeout(TIMEOUT, Box::pin(attempt)).await;
    response.unwrap_or_else(|_| Err(format!("{address}: no response within {} s", TIMEOUT.as_secs())))
}

async fn exchange(
    mut sender: SendRequest<Full<Bytes>>,
    address: &str,
    request: &Request,
) -> Result<Response, StdError> {
    let is_watch = request.is_watch();
    let mut builder = http::Request::builder()
        .method(request.method.clone())
        .uri(&request.path)
        .header(http::header::HOST, address)
        .header(http::header::ACCEPT, "application/json, */*")
        .header(http::header::USER_AGENT, concat!("muster-agent/", env!("CARGO_PKG_VERSION")));
    if !request.body.is_empty() {
        builder = builder.header(http::header::CONTENT_TYPE, "application/merge-patch+json");
    }
    let request = builder.body(Full::new(Bytes::from(request.body.clone())))?;
    sender.ready().await?;
    let response = sender.send_request(request).await?;
    let status = response.status().as_u16();
    let (mut frames, mut body) = (Limited::new(response.into_body(), RESPONSE_BYTES_MAX), Vec::new());
    while let Some(frame) = frames.frame().await {
        body.extend_from_slice(&frame?.into_data().unwrap_or_default());
        // Each event of a watch is one line of JSON.
        if is_watch && let Some(end) = body.iter().position(|byte| *byte == b'\n') {
            body.truncate(end);
            break;
        }
    }
    Ok(Response { status, body })
}
