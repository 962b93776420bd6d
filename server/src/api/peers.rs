//! The listener for other Muster servers, on port 9446.

mod backend;

use std::sync::Arc;
use std::time::Duration;

use muster_proto::internal::raft::v1::peer_service_server::{PeerService, PeerServiceServer};
use muster_trust::{CallerVerifier, CurrentVerifier, IdentityError, server_config_with};
use tokio::net::TcpListener;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::transport::{Server, server::Connected};
use tower::ServiceExt as _;

use super::access::Listener;
use super::listener::{Connection, Limits, accept};
use super::middleware::guard;
use crate::peers::{Credentials, ServerId, service::Caller};
use crate::telemetry::grpc::GrpcMetrics;

/// The connection limits of the peer listener.
///
/// They are sized for a few servers with 2 connections each. The servers may share an address, and
/// may reconnect before an old connection is detected as dead. Idle connections stay open for
/// reuse.
pub(crate) const PEERS: Limits = Limits { connections: 256, per_network: 128, idle: None };
/// The maximum number of concurrent calls per connection, such as heartbeats, forwarded commands
/// and reads.
const STREAMS_PER_CONNECTION: u32 = 256;
/// The HTTP/2 flow-control window per stream, in bytes. It is large enough for a whole batch of
/// Raft log entries.
const WINDOW_BYTES: u32 = 2 * 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 8 * 1024 * 1024;
/// The maximum number of HTTP/2 streams that a peer may reset before this server has accepted them.
///
/// If this process is suspended, peers keep starting and cancelling calls. The limit covers 10 such
/// calls per second for 1 minute.
const RESETS_MAX: usize = 600;
/// The maximum size of a request's headers, in bytes. Peer requests have small headers.
const HEADERS_MAX: u32 = 8 * 1024;
/// The HTTP/2 ping interval. An unreachable peer is detected within this interval plus the
/// keepalive timeout.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the peer gRPC `service` (see [`crate::peers::service::service`]) on `socket`. The
/// returned future completes after a graceful shutdown.
///
/// `own` supplies this server's TLS identity and clock. `servers` verifies client certificates.
/// `disconnected` is called when a peer's connection ends.
///
/// A connection is closed when its peer's certificate is no longer trusted (see
/// [`Credentials::until_refused`]).
///
/// # Errors
/// Returns an error if no TLS configuration can be built from this server's identity.
pub fn serve<S, D>(
    service: PeerServiceServer<S>,
    socket: TcpListener,
    own: Credentials,
    servers: CallerVerifier,
    disconnected: D,
    shutdown: CancellationToken,
) -> Result<impl Future<Output = ()> + Send + use<S, D>, IdentityError>
where
    S: PeerService,
    D: Fn(ServerId) + Clone + Send + 'static,
{
    let mut tls = server_config_with(own.identity.clone(), Some(servers))?;
    tls.time_provider = own.clock.clone();
    let verifier = own.servers.clone();
    let incoming = accept(socket, Arc::new(tls), PEERS, shutdown.clone())
        .filter(move |accepted| accepted.as_ref().map_or(true, |it| has_recorded_key(&it.connect_info(), &verifier)));
    let incoming = incoming.map(move |accepted| {
        accepted.inspect(|accepted| {
            let (connection, refused) = (accepted.connect_info(), own.until_refused(accepted.certificates().to_vec()));
            let remote = connection.remote;
            connection.close_when(|| async move {
                refused.await;
                tracing::info!(%remote, "closing a server's connection: its CA or key is no longer trusted");
            });
            if let Some(watch) = watch(connection, disconnected.clone()) {
                tokio::spawn(watch);
            }
        })
    });
    let service = guard(service.map_request(attach_caller), Listener::Peers);
    let served = Server::builder()
        .max_concurrent_streams(STREAMS_PER_CONNECTION)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .http2_max_pending_accept_reset_streams(Some(RESETS_MAX))
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .http2_max_header_list_size(HEADERS_MAX)
        .layer(GrpcMetrics::from_descriptors())
        .serve_with_incoming_shutdown(service, incoming, shutdown.cancelled_owned());
    Ok(async move {
        if let Err(err) = served.await {
            tracing::error!(err = %err, "the peer listener failed");
        }
    })
}

/// Checks that the public key in the calling server's certificate matches the key registered for
/// that server. Logs an error if it does not.
fn has_recorded_key(connection: &Connection, verifier: &CurrentVerifier) -> bool {
    let checked = connection.peer.as_ref().map_or(Ok(()), |peer| verifier.get().check_key(peer));
    checked.inspect_err(|err| tracing::error!(remote = %connection.remote, %err, "refused a peer")).is_ok()
}

/// Calls `on_disconnect` with the peer's id once its connection has ended.
fn watch(connection: Connection, on_disconnect: impl Fn(ServerId)) -> Option<impl Future<Output = ()>> {
    let server: ServerId = connection.peer.as_ref()?.spiffe.id().parse().ok()?;
    Some(async move {
        connection.closed().await;
        on_disconnect(server);
    })
}

/// Adds the caller's TLS identity to the request as a `Caller` extension.
fn attach_caller(mut request: http::Request<Body>) -> http::Request<Body> {
    let peer = request.extensions().get::<Connection>().and_then(|connection| connection.peer.clone());
    if let Some(peer) = peer {
        request.extensions_mut().insert(Caller(peer));
    }
    request
}
