//! TCP to TLS to HTTP/2, towards one server and no other.

use std::error::Error as StdError;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use muster_common::errors::in_one_line;
use muster_consensus::types::{Peer, ServerId};
use muster_proto::Connector;
use muster_trust::{CurrentVerifier, IdentityCell, ServerVerifier, VerifyError, client_config_with};
use rustls::time_provider::TimeProvider;
use rustls_pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use super::start_check::Start;

/// Longest that dialling may take, handshake included. A packet that is lost is sent again after a
/// second.
const DIAL_WITHIN: Duration = Duration::from_millis(1500);
/// How often the other end of a connection is asked whether it is there, whether there are calls or
/// not.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// How long its answer may take. Half a second of a busy machine is no death.
const KEEP_ALIVE_WITHIN: Duration = Duration::from_secs(2);
/// What may be under way to us unasked: answers are small.
const WINDOW_BYTES: u32 = 1024 * 1024;

/// The first use of a connection found it ended. A server that refuses a certificate does so after
/// the handshake.
const HUNG_UP: &str =
    "it ended the connection at once: it may not take this server's certificate; compare the clocks of both";

/// Who this server is to its peers, and how it knows them.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The fleet's id.
    pub fleet: String,
    /// This server's id.
    pub id: ServerId,
    /// Its start.
    pub start: Start,
    /// Where its own listener for peers is reached.
    pub place: Peer,
    /// How other servers are known.
    pub servers: CurrentVerifier,
    /// What this server shows; its content may be replaced while connections stand.
    pub identity: Arc<IdentityCell>,
    /// By which the dates of other servers' certificates are judged.
    pub clock: Arc<dyn TimeProvider>,
    /// The runtime whose threads carry its connections, whoever asks for one first: Raft's own.
    pub threads: Handle,
}

/// A server to be reached.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) id: ServerId,
    pub(super) peer: Peer,
    pub(super) credentials: Arc<Credentials>,
}

/// A connection that was made.
pub(super) struct Dialled {
    /// Carries calls. It never dials again by itself: that would be unseen.
    pub(super) channel: Channel,
    /// The server showed a voter's certificate.
    pub(super) to_voter: bool,
}

/// Makes one connection.
///
/// # Errors
/// A sentence, if the server is not reached or is not the one that was meant.
pub(super) async fn dial(target: &Target) -> Result<Dialled, String> {
    // Large, and moved only once.
    Box::pin(in_time(target, connect(target))).await
}

/// Looks at the certificate that a server shows now, on a connection of its own, if `verifier`
/// takes it.
///
/// # Errors
/// As [`dial`].
pub(super) async fn look(target: &Target, verifier: ServerVerifier) -> Result<muster_trust::Peer, String> {
    in_time(target, async { shown(&secured(target, verifier).await?) }).await
}

async fn in_time<T>(target: &Target, dialling: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let address = &target.peer.address;
    match timeout(DIAL_WITHIN, dialling).await {
        Ok(dialled) => dialled.map_err(|why| format!("{address}: {why}")),
        Err(_) => Err(format!("no connection to {address} within {} ms", DIAL_WITHIN.as_millis())),
    }
}

async fn connect(target: &Target) -> Result<Dialled, String> {
    let stream = secured(target, target.credentials.servers.get()).await?;
    let to_voter = shown(&stream)?.votes;
    // The authority of the requests. Nothing is decided by it, and an address need not be a valid
    // one.
    let endpoint = Endpoint::from_static("https://server.muster")
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(4 * WINDOW_BYTES)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_WITHIN)
        .keep_alive_while_idle(true);
    let channel = Connector::once(stream, HUNG_UP).connect(endpoint).await.map_err(|error| chain(&error))?;
    Ok(Dialled { channel, to_voter })
}

/// Which server of this fleet answers at an address.
///
/// # Errors
/// A sentence, if none does.
pub(super) async fn identify(peer: &Peer, credentials: &Credentials) -> Result<ServerId, String> {
    let secured = timeout(DIAL_WITHIN, secure(peer, credentials.servers.get(), credentials))
        .await
        .unwrap_or(Err(io::ErrorKind::TimedOut.into()));
    let server = shown(&secured.map_err(|error| chain(&error))?)?;
    server.spiffe.id().parse().map_err(|_| format!("its certificate names {}, which is no server", server.spiffe))
}

fn shown(stream: &TlsStream<TcpStream>) -> Result<muster_trust::Peer, String> {
    let shown = stream.get_ref().1.peer_certificates().unwrap_or_default();
    muster_trust::Peer::of_certificates(shown).map_err(|error| error.to_string())
}

async fn secured(target: &Target, verifier: ServerVerifier) -> Result<TlsStream<TcpStream>, String> {
    // On each connection: whoever answers at that address must be the server that is meant.
    let verifier = verifier.expecting_server(&target.id.to_string());
    secure(&target.peer, verifier, &target.credentials).await.map_err(|error| chain(&error))
}

async fn secure(peer: &Peer, verifier: ServerVerifier, credentials: &Credentials) -> io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(peer.address.as_str()).await?;
    stream.set_nodelay(true)?;
    let mut config = client_config_with(verifier, Some(credentials.identity.clone())).map_err(io::Error::other)?;
    config.time_provider = credentials.clock.clone();
    // A name must be given and proves nothing.
    let name = ServerName::try_from("server.muster").map_err(io::Error::other)?;
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

/// An error with its causes, in one line, and with what to do where that is known.
pub(super) fn chain(error: &(dyn StdError + 'static)) -> String {
    if let Some(refused) = VerifyError::find(error) {
        return match refused {
            // Read on other machines, too, so neither clock is called this machine's.
            VerifyError::NotYetValid { now_s, not_before_s } => format!(
                "its certificate begins in {} only: the clock of its machine is ahead, or that of the machine which calls it is behind",
                humantime::format_duration(Duration::from_secs(not_before_s.saturating_sub(now_s)))
            ),
            refused => refused.to_string(),
        };
    }
    let words = in_one_line(error);
    if words.contains("CertificateExpired") {
        return "it does not take this server's certificate for its dates: look at the clock of its machine".to_owned();
    }
    words
}
