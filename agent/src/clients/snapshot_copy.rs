//! The client of the etcd and the API server that run on a copy of an etcd snapshot. They listen on the loopback
//! interface of a network namespace of their own.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::codegen::{Bytes, http};

use super::api::Response;
use crate::host::confinement::Network;

/// The port of the copy's API server.
pub(crate) const API_PORT: u16 = 6443;
/// The client port of the copy's etcd.
pub(crate) const ETCD_PORT: u16 = 2379;
/// The name in the certificate of the copy's API server.
pub(crate) const SERVER_NAME: &str = "localhost";
/// The timeout of a request whose response is read whole. An API server gives up after 60 seconds.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The maximum size of a response that is read whole. The annotations of one object may take 256 KiB.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// A client of a copy's API server, with a certificate in `system:masters` that only this copy trusts.
#[derive(Clone)]
pub(crate) struct CopyClient {
    network: Network,
    tls: Arc<ClientConfig>,
}

impl CopyClient {
    pub(crate) fn new(network: Network, mut tls: ClientConfig) -> Self {
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        Self { network, tls: Arc::new(tls) }
    }

    /// Sends a `GET` for `path`, which may have a query, on a new connection. Has no timeout.
    pub(crate) async fn get(&self, path: &str, accept: &str) -> Result<http::Response<Incoming>, String> {
        let stream = self.network.connect(API_PORT).await.map_err(|error| error.to_string())?;
        let name = ServerName::try_from(SERVER_NAME).map_err(|error| error.to_string())?;
        let stream = Box::pin(TlsConnector::from(self.tls.clone()).connect(name, stream)).await;
        let request = http::Request::get(path).header(http::header::ACCEPT, accept);
        Box::pin(send(stream.map_err(|error| error.to_string())?, request, String::new())).await
    }

    /// Sends a `GET` like [`Self::get`], and reads the whole response. HTTP error statuses are returned as responses.
    pub(crate) async fn read(&self, path: &str, accept: &str) -> Result<Response, String> {
        collect(Box::pin(self.get(path, accept))).await
    }
}

/// Calls the JSON gateway of a copy's etcd, and returns its answer.
pub(crate) async fn call_etcd(network: &Network, path: &str, body: &Value) -> Result<Value, String> {
    let stream = network.connect(ETCD_PORT).await.map_err(|error| error.to_string())?;
    let response = collect(Box::pin(send(stream, http::Request::post(path), body.to_string()))).await?;
    match response.status {
        200 => serde_json::from_slice(&response.body).map_err(|error| error.to_string()),
        status => Err(format!("{path} returned {status}")),
    }
}

async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: http::request::Builder,
    body: String,
) -> Result<http::Response<Incoming>, String> {
    let request = request.header(http::header::HOST, SERVER_NAME).body(Full::new(Bytes::from(body)));
    let request = request.map_err(|error| error.to_string())?;
    let (mut sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
    // The connection ends when the response is dropped, and its error reaches the response.
    tokio::spawn(connection);
    sender.ready().await.map_err(|error| error.to_string())?;
    sender.send_request(request).await.map_err(|error| error.to_string())
}

async fn collect(
    response: impl Future<Output = Result<http::Response<Incoming>, String>> + Unpin,
) -> Result<Response, String> {
    let whole = async {
        let response = response.await?;
        let status = response.status().as_u16();
        let (mut frames, mut body) = (Limited::new(response.into_body(), RESPONSE_BYTES_MAX), Vec::new());
        while let Some(frame) = frames.frame().await {
            body.extend_from_slice(&frame.map_err(|error| error.to_string())?.into_data().unwrap_or_default());
        }
        Ok(Response { status, body })
    };
    timeout(TIMEOUT, whole).await.unwrap_or_else(|_| Err(format!("no response within {} s", TIMEOUT.as_secs())))
}
