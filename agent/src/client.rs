//! gRPC channels over rustls. The TLS connection is made here and handed to tonic, so that only
//! `muster-trust` verifies the server, with the pin as the only trust anchor.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use muster_proto::Connector;
use muster_trust::VerifyError;
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use crate::url::ServerUrl;

/// The timeout for TCP connect and TLS handshake together. A running server answers within
/// milliseconds, or within seconds over a bad link.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// The interval of HTTP/2 keep-alive pings. A dead server or a lost route is noticed within this
/// plus [`KEEP_ALIVE_LIMIT`].
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// How long the answer to a ping may take.
const KEEP_ALIVE_LIMIT: Duration = Duration::from_secs(10);

/// Why no channel could be opened.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// TCP or TLS.
    #[error("{address}: {}", VerifyError::find(.source).map_or_else(|| .source.to_string(), |refused| refused.to_string()))]
    Io {
        /// The server's address, `host:port`.
        address: String,
        /// What went wrong; for TLS the verifier's own words.
        source: io::Error,
    },
    /// HTTP/2.
    #[error("{address}: {source}")]
    Http {
        /// The server's address, `host:port`.
        address: String,
        /// The error of the HTTP/2 handshake.
        source: tonic::transport::Error,
    },
}

impl ConnectError {
    /// This machine's date, if the server belongs to the fleet but its certificate is not valid on
    /// that date.
    pub(crate) fn day_of_clock(&self) -> Option<String> {
        match self {
            Self::Io { source, .. } => VerifyError::find(source)?.day_of_clock(),
            Self::Http { .. } => None,
        }
    }
}

/// A channel to a Muster server.
///
/// # Errors
/// [`ConnectError`].
pub async fn connect_server(url: &ServerUrl, config: Arc<ClientConfig>) -> Result<Channel, ConnectError> {
    // Boxed, because the future is large and many callers hold one.
    Box::pin(connect_and_identify(url, config)).await.map(|(channel, _)| channel)
}

/// Connects to a Muster server and also returns the certificates that it presented.
///
/// # Errors
/// [`ConnectError`].
pub(crate) async fn connect_and_identify(
    url: &ServerUrl,
    config: Arc<ClientConfig>,
) -> Result<(Channel, Vec<CertificateDer<'static>>), ConnectError> {
    // The host name is not verified: a server is identified by its SPIFFE id.
    let name = ServerName::try_from(url.host().to_owned())
        .unwrap_or_else(|_| ServerName::from(std::net::IpAddr::from([0, 0, 0, 0])));
    let address = url.authority();
    let failed = |source| ConnectError::Io { address: address.clone(), source };
    let stream = dial(&address, name, config).await.map_err(failed)?;
    let shown = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
    Ok((channel(&address, stream).await?, shown))
}

/// A channel to `address` (`host:port`), whose certificate is checked for `name` by `config`'s
/// verifier.
///
/// # Errors
/// [`ConnectError`].
pub async fn connect(
    address: &str,
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
) -> Result<Channel, ConnectError> {
    let stream =
        dial(address, name, config).await.map_err(|source| ConnectError::Io { address: address.to_owned(), source })?;
    channel(address, stream).await
}

async fn channel(address: &str, stream: TlsStream<TcpStream>) -> Result<Channel, ConnectError> {
    let http = |source| ConnectError::Http { address: address.to_owned(), source };
    // "http": tonic must not try TLS a second time.
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(http)?
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_LIMIT)
        .keep_alive_while_idle(true);
    Connector::once(stream, "not connected").connect(endpoint).await.map_err(http)
}

async fn dial(address: &str, name: ServerName<'static>, config: Arc<ClientConfig>) -> io::Result<TlsStream<TcpStream>> {
    let dial = async {
        let tcp = TcpStream::connect(address).await?;
        tcp.set_nodelay(true)?;
        TlsConnector::from(config).connect(name, tcp).await
    };
    timeout(CONNECT_LIMIT, dial).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}
