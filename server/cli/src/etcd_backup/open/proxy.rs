//! Serves the copy of a snapshot to kubectl on a loopback port. Each GET request becomes one call of the admin API.
//!
//! The port's key and token are generated here and sent nowhere, so the kubeconfig contains nothing from the
//! cluster's machines. Of their responses, only the status code, the content type and the body reach kubectl.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::serve::Listener;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::{StreamExt as _, stream};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, StatusCode};
use muster_model::open_snapshot::READS_MAX;
use muster_proto::admin::v1::{GetSnapshotResourceRequest, SnapshotResourcePart};
use rcgen::{CertificateParams, KeyPair};
use rustls::ServerConfig;
use rustls_pki_types::PrivatePkcs8KeyDer;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Duration, timeout};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tonic::Streaming;
use zeroize::Zeroizing;

use crate::client::Session;
use crate::exit::{Exit, Failure};

/// The number of requests that are forwarded at once. The copy's other places are for those that keep it open.
const FORWARDED_MAX: usize = READS_MAX - 2;
/// The number of those places that no watch may take, because a watch keeps its place.
const RESERVED_FROM_WATCHES: usize = 2;
/// The number of TLS handshakes in progress, and the time for each.
const HANDSHAKES_MAX: usize = 64;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A loopback port with its own TLS certificate and bearer token.
pub(super) struct Proxy {
    listener: TlsListener,
    address: SocketAddr,
    certificate_pem: String,
    token: Zeroizing<String>,
}

/// A GET request that waits for the session, which cannot leave the command's thread.
struct Get {
    path: String,
    accept: String,
    reply: oneshot::Sender<Result<Streaming<SnapshotResourcePart>, Failure>>,
}

/// What the handlers of all requests share.
struct Shared {
    authorization: Zeroizing<String>,
    places: Arc<Semaphore>,
    gets: mpsc::Sender<Get>,
}

impl Proxy {
    /// Binds a free port, and generates its credentials.
    pub(super) async fn bind() -> Result<Self, Failure> {
        Self::try_bind().await.map_err(|error| Failure::new(Exit::Failed, format!("cannot open a local port: {error}")))
    }

    async fn try_bind() -> anyhow::Result<Self> {
        let tcp = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = tcp.local_addr()?;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = CertificateParams::new([address.ip().to_string()])?.self_signed(&key)?;
        let config = ServerConfig::builder_with_provider(muster_trust::provider())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
        let mut secret = Zeroizing::new([0_u8; 32]);
        aws_lc_rs::rand::fill(secret.as_mut_slice()).map_err(|_| anyhow::anyhow!("no random numbers"))?;
        let listener = TlsListener { tcp, acceptor: Arc::new(config).into(), handshakes: JoinSet::new() };
        let token = Zeroizing::new(hex::encode(secret.as_slice()));
        Ok(Self { listener, address, certificate_pem: certificate.pem(), token })
    }

    /// Returns a kubeconfig for the port, with one cluster, user and context that are all named `name`.
    pub(super) fn kubeconfig(&self, name: &str) -> Value {
        let (server, authority) = (format!("https://{}", self.address), STANDARD.encode(&self.certificate_pem));
        json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{ "name": name, "cluster": { "server": server, "certificate-authority-data": authority } }],
            "users": [{ "name": name, "user": { "token": self.token.as_str() } }],
            "contexts": [{ "name": name, "context": { "cluster": name, "user": name } }],
            "current-context": name,
        })
    }

    /// Forwards requests to the copy of `operation` until the future is dropped.
    pub(super) async fn forward(self, operation: &str, session: &Session) {
        let (gets, mut queue) = mpsc::channel(FORWARDED_MAX);
        let authorization = Zeroizing::new(format!("Bearer {}", self.token.as_str()));
        let shared = Arc::new(Shared { authorization, places: Arc::new(Semaphore::new(FORWARDED_MAX)), gets });
        let calls = stream::poll_fn(move |context| queue.poll_recv(context))
            .for_each_concurrent(None, |get| Box::pin(call(get, operation, session)));
        tokio::select! {
            _ = axum::serve(self.listener, Router::new().fallback(handle).with_state(shared)).into_future() => {}
            () = calls => {}
        }
    }
}

async fn call(get: Get, operation: &str, session: &Session) {
    let request = GetSnapshotResourceRequest { operation: operation.to_owned(), path: get.path, accept: get.accept };
    let parts = session.call(async |client| client.clusters().get_snapshot_resource(request.clone()).await).await;
    // An error means that kubectl has gone.
    let _ = get.reply.send(parts);
}

async fn handle(State(shared): State<Arc<Shared>>, request: Request) -> Response {
    let (head, _) = request.into_parts();
    let presented = head.headers.get(AUTHORIZATION).map_or(&[][..], HeaderValue::as_bytes);
    if aws_lc_rs::constant_time::verify_slices_are_equal(presented, shared.authorization.as_bytes()).is_err() {
        return refusal(StatusCode::UNAUTHORIZED, "Unauthorized", "use the kubeconfig of the open snapshot");
    }
    if head.method != Method::GET {
        return refusal(StatusCode::FORBIDDEN, "Forbidden", "an open snapshot is read-only");
    }
    let path = head.uri.path_and_query().map_or("/", |it| it.as_str()).to_owned();
    let accept = head.headers.get(ACCEPT).and_then(|it| it.to_str().ok()).unwrap_or("*/*").to_owned();
    let response = shared.get(path, accept).await;
    response.unwrap_or_else(|failure| refusal(StatusCode::BAD_GATEWAY, "", &failure.message))
}

impl Shared {
    async fn get(&self, path: String, accept: String) -> Result<Response, Failure> {
        let closed = || Failure::new(Exit::Failed, "the snapshot is no longer open");
        let place = self.places.clone().acquire_owned().await.map_err(|_| closed())?;
        if is_watch(&path) && self.places.available_permits() < RESERVED_FROM_WATCHES {
            let message = "an open snapshot never changes, and serves only a few watches: list the objects instead";
            return Ok(refusal(StatusCode::TOO_MANY_REQUESTS, "TooManyRequests", message));
        }
        let (reply, replied) = oneshot::channel();
        self.gets.send(Get { path, accept, reply }).await.map_err(|_| closed())?;
        let mut parts = replied.await.map_err(|_| closed())??;
        let head = parts.message().await.map_err(|status| Failure::from_status(&status))?.ok_or_else(closed)?;
        let (status, content_type) = checked_head(&head)?;
        Ok((status, [(CONTENT_TYPE, content_type)], body(parts, place)).into_response())
    }
}

/// Checks whether the query in `path` asks for a watch.
fn is_watch(path: &str) -> bool {
    let mut parameters = path.split_once('?').into_iter().flat_map(|(_, query)| query.split('&'));
    parameters.any(|it| matches!(it, "watch=1" | "watch=true"))
}

/// Returns the status code and content type of a response, unless it would redirect or switch protocols.
fn checked_head(head: &SnapshotResourcePart) -> Result<(StatusCode, HeaderValue), Failure> {
    let status = u16::try_from(head.status).ok().and_then(|code| StatusCode::from_u16(code).ok());
    let status = status.filter(|it| it.is_success() || it.is_client_error() || it.is_server_error());
    let invalid = || Failure::new(Exit::Failed, format!("the copy's response {} cannot be forwarded", head.status));
    status.zip(HeaderValue::from_str(&head.content_type).ok()).ok_or_else(invalid)
}

/// Returns a body that holds `place` until it ends. If the stream breaks, so does kubectl's connection.
fn body(parts: Streaming<SnapshotResourcePart>, place: OwnedSemaphorePermit) -> Body {
    Body::from_stream(parts.map(move |part| {
        let _held = &place;
        part.map(|it| it.data)
    }))
}

/// Returns a Kubernetes `Status`, whose message kubectl prints.
fn refusal(code: StatusCode, reason: &str, message: &str) -> Response {
    let status = json!({
        "apiVersion": "v1", "kind": "Status", "status": "Failure",
        "code": code.as_u16(), "reason": reason, "message": message,
    });
    (code, [(CONTENT_TYPE, "application/json")], status.to_string()).into_response()
}

/// Accepts TLS connections, because kubectl sends no token without TLS. A slow handshake delays no other.
struct TlsListener {
    tcp: TcpListener,
    acceptor: TlsAcceptor,
    handshakes: JoinSet<Option<(TlsStream<TcpStream>, SocketAddr)>>,
}

impl Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            let has_room = self.handshakes.len() < HANDSHAKES_MAX;
            tokio::select! {
                (stream, peer) = Listener::accept(&mut self.tcp), if has_room => {
                    let handshake = timeout(HANDSHAKE_TIMEOUT, self.acceptor.accept(stream));
                    self.handshakes.spawn(async move { Some((handshake.await.ok()?.ok()?, peer)) });
                }
                Some(finished) = self.handshakes.join_next() => {
                    if let Ok(Some(connection)) = finished {
                        return connection;
                    }
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_cannot_redirect_kubectl_or_add_a_header() {
        let is_forwarded = |status, content_type: &str| {
            checked_head(&SnapshotResourcePart { status, content_type: content_type.into(), data: Vec::new() }).is_ok()
        };
        assert!([200, 404, 500].into_iter().all(|status| is_forwarded(status, "application/json")));
        assert!(![0, 101, 302, 307, 65_736].into_iter().any(|status| is_forwarded(status, "application/json")));
        assert!(!is_forwarded(200, "text/plain\r\nLocation: /"));
    }
}
