//! Connects to one specific server: TCP, then TLS, then HTTP/2.

use std::error::Error as StdError;
use std::sync::Arc;
use std::time::Duration;

use muster_common::errors::format_chain;
use muster_consensus::types::{Peer, ServerId};
use muster_proto::Connector;
use muster_trust::{CurrentVerifier, IdentityCell, ServerVerifier, VerifyError, client_config_with};
use rustls::time_provider::TimeProvider;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use super::start_check::StartId;

/// Timeout for dialling, including the handshake. It allows for one lost packet, which is
/// retransmitted after 1 s.
const DIAL_TIMEOUT: Duration = Duration::from_millis(1500);
/// Interval of HTTP/2 keep-alive pings, also on idle connections.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// Timeout of a ping. A busy machine that stalls for 0.5 s must not count as dead.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The HTTP/2 flow-control window of a stream. Responses are small.
const WINDOW_BYTES: u32 = 1024 * 1024;

/// The error message for a connection that is already closed at its first use. This usually means
/// that the peer rejected this server's certificate, which TLS 1.3 reports only after the
/// handshake.
const HUNG_UP: &str =
    "the peer closed the connection immediately: it may have rejected this server's certificate; compare both clocks";

/// This server's identity towards its peers, and how it verifies them.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The fleet's id.
    pub fleet: String,
    /// This server's id.
    pub id: ServerId,
    /// Identifies this run of the server process.
    pub start: StartId,
    /// The advertised address of this server's peer listener.
    pub advertised: Peer,
    /// The verifier for other servers' certificates.
    pub servers: CurrentVerifier,
    /// Signals that open connections must be verified again, because `servers` may have changed.
    pub reverify: watch::Receiver<()>,
    /// This server's certificate and key. They may be replaced while connections are open.
    pub identity: Arc<IdentityCell>,
    /// The clock for checking the validity of other servers' certificates.
    pub clock: Arc<dyn TimeProvider>,
    /// The runtime that drives all peer connections, whichever task dials. It is Raft's runtime.
    pub threads: Handle,
}

impl Credentials {
    /// Waits until a connected peer's certificate `chain` (leaf first) is no longer trusted, for
    /// example at the end of a CA rotation. Certificate expiry is ignored.
    pub fn until_refused(&self, chain: Vec<CertificateDer<'static>>) -> impl Future<Output = ()> + use<> {
        // The clone has seen no signal yet, so one that came during the handshake counts too.
        let (servers, mut reverify) = (self.servers.clone(), self.reverify.clone());
        let then = self.clock.current_time().unwrap_or(UnixTime::since_unix_epoch(Duration::ZERO));
        async move {
            let Some((leaf, rest)) = chain.split_first() else { return };
            while reverify.changed().await.is_ok() {
                if servers.get().at_any_time().check(leaf, rest, then).is_err() {
                    return;
                }
            }
            // This server is stopping, and closes its connections itself.
            std::future::pending().await
        }
    }
}

/// The server to dial, and the credentials to use.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) id: ServerId,
    pub(super) peer: Peer,
    pub(super) credentials: Arc<Credentials>,
}

/// A newly established connection.
pub(super) struct Dialled {
    /// The gRPC channel. It never reconnects by itself, so every reconnection is noticed.
    pub(super) channel: Channel,
    /// Whether the server presented a voter's certificate.
    pub(super) to_voter: bool,
    /// The certificate chain that the server presented.
    pub(super) certificates: Vec<CertificateDer<'static>>,
}

/// Opens one connection to `target`.
///
/// # Errors
/// Returns the reason if the server is unreachable or is not the intended one.
pub(super) async fn dial(target: &Target) -> Result<Dialled, String> {
    // Boxed because the future is large.
    Box::pin(connect(target)).await.map_err(|why| format!("{}: {why}", target.peer.address))
}

/// Opens a new connection, verifies the server with `verifier`, and returns its current
/// certificate.
///
/// # Errors
/// Fails for the same reasons as [`dial`].
pub(super) async fn fetch_certificate(target: &Target, verifier: ServerVerifier) -> Result<muster_trust::Peer, String> {
    let seen = connect_tls_to_target(target, verifier).await.and_then(|stream| peer_identity(&stream));
    seen.map_err(|why| format!("{}: {why}", target.peer.address))
}

async fn connect(target: &Target) -> Result<Dialled, String> {
    let stream = connect_tls_to_target(target, target.credentials.servers.get()).await?;
    let to_voter = peer_identity(&stream)?.votes;
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
    // The URI authority of the requests. Nothing depends on it, and a peer address may not be a
    // valid authority.
    let endpoint = Endpoint::from_static("https://server.muster")
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(4 * WINDOW_BYTES)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true);
    let channel = Connector::once(stream, HUNG_UP).connect(endpoint).await.map_err(|error| describe_error(&error))?;
    Ok(Dialled { channel, to_voter, certificates })
}

/// Returns the id of the fleet server that responds at an address.
///
/// # Errors
/// Returns the reason if no server of this fleet responds there.
pub(super) async fn identify(peer: &Peer, credentials: &Credentials) -> Result<ServerId, String> {
    let server = peer_identity(&connect_tls(peer, credentials.servers.get(), credentials).await?)?;
    server.spiffe.id().parse().map_err(|_| format!("its certificate names {}, which is not a server", server.spiffe))
}

fn peer_identity(stream: &TlsStream<TcpStream>) -> Result<muster_trust::Peer, String> {
    let presented = stream.get_ref().1.peer_certificates().unwrap_or_default();
    muster_trust::Peer::from_certificates(presented).map_err(|error| error.to_string())
}

async fn connect_tls_to_target(target: &Target, verifier: ServerVerifier) -> Result<TlsStream<TcpStream>, String> {
    // Check on every connection that the server at this address is the intended one.
    let verifier = verifier.expecting_server(&target.id.to_string());
    connect_tls(&target.peer, verifier, &target.credentials).await
}

async fn connect_tls(
    peer: &Peer,
    verifier: ServerVerifier,
    credentials: &Credentials,
) -> Result<TlsStream<TcpStream>, String> {
    let mut config =
        client_config_with(verifier, Some(credentials.identity.clone())).map_err(|error| describe_error(&error))?;
    config.time_provider = credentials.clock.clone();
    // rustls requires a server name, but the verifier ignores it.
    let name = ServerName::try_from("server.muster").map_err(|error| describe_error(&error))?;
    let secured = muster_dial::tls(&peer.address, name, &TlsConnector::from(Arc::new(config)), DIAL_TIMEOUT).await;
    secured.map_err(|error| describe_error(&error))
}

/// Formats an error and its causes as one line, with advice for known certificate problems.
pub(super) fn describe_error(error: &(dyn StdError + 'static)) -> String {
    if let Some(refused) = VerifyError::find(error) {
        return match refused {
            // This text is also shown on other machines, so it does not say "this machine's clock".
            VerifyError::NotYetValid { now_s, not_before_s } => format!(
                "its certificate is not valid for another {}: its clock is ahead, or the caller's clock is behind",
                muster_model::duration::format(Duration::from_secs(not_before_s.saturating_sub(now_s)))
            ),
            refused => refused.to_string(),
        };
    }
    let text = format_chain(error);
    if text.contains("CertificateExpired") {
        return "the peer rejects this server's certificate as expired or not yet valid: check the peer's clock"
            .to_owned();
    }
    text
}
