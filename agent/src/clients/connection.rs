//! Opens gRPC channels over rustls. The TLS handshake is done here rather than by tonic, so that
//! `muster-trust` can verify each Muster server against the fleet's root CA.

use std::sync::Arc;
use std::time::Duration;

use muster_proto::Connector;
use muster_trust::VerifyError;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::codegen::http::uri::{Scheme, Uri};
use tonic::transport::{Channel, Endpoint};

use crate::url::ServerUrl;

/// The timeout for name lookup, TCP connect and TLS handshake together. A running server answers
/// within milliseconds, or within seconds over a bad link.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval between HTTP/2 keep-alive pings. A dead server or a lost route is detected within
/// this interval plus [`KEEP_ALIVE_TIMEOUT`].
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// The timeout for the response to a keep-alive ping.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// An error while opening a gRPC channel.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The TCP connection or TLS handshake failed.
    #[error("{address}: {source}")]
    Io {
        /// The server's address, `host:port`.
        address: String,
        /// The error for each IP address that was tried.
        source: muster_dial::Error,
    },
    /// The HTTP/2 handshake failed.
    #[error("{address}: {source}")]
    Http {
        /// The server's address, `host:port`.
        address: String,
        /// The error of the HTTP/2 handshake.
        source: tonic::transport::Error,
    },
}

impl ConnectError {
    /// Returns the date on this machine's clock if the connection failed because the server's
    /// certificate appears expired or not yet valid. Such a failure suggests that the clock is
    /// wrong.
    pub(crate) fn skewed_clock_date(&self) -> Option<String> {
        match self {
            Self::Io { source, .. } => VerifyError::find(source)?.day_of_clock(),
            Self::Http { .. } => None,
        }
    }
}

/// Opens a gRPC channel to a Muster server.
///
/// # Errors
/// Returns a [`ConnectError`] if the TCP connection, TLS handshake or HTTP/2 handshake fails.
pub async fn connect_server(url: &ServerUrl, config: Arc<ClientConfig>) -> Result<Channel, ConnectError> {
    // Boxed, because the future is large and many callers hold one.
    Box::pin(connect_and_identify(url, config)).await.map(|(channel, _)| channel)
}

/// Connects to a Muster server and also returns the certificates that it presented.
///
/// # Errors
/// See [`connect_server`].
pub(crate) async fn connect_and_identify(
    url: &ServerUrl,
    config: Arc<ClientConfig>,
) -> Result<(Channel, Vec<CertificateDer<'static>>), ConnectError> {
    // The host name is not verified: a server is identified by its SPIFFE id.
    let name = ServerName::try_from(url.host().to_owned())
        .unwrap_or_else(|_| ServerName::from(std::net::IpAddr::from([0, 0, 0, 0])));
    let address = url.authority();
    let stream = dial(&address, name, config).await?;
    let peer_chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
    // Disable the HPACK dynamic table, which the server would otherwise keep for every agent.
    Ok((channel(&address, stream, |endpoint| endpoint.http2_header_table_size(0)).await?, peer_chain))
}

/// Opens a channel to `address` (`host:port`). The verifier in `config` checks the server's
/// certificate against `name`.
///
/// # Errors
/// Returns a [`ConnectError`] if the TCP connection, TLS handshake or HTTP/2 handshake fails.
pub async fn connect(
    address: &str,
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
) -> Result<Channel, ConnectError> {
    // Go's HTTP/2 server ignores the client certificate unless `:scheme` is https.
    let with_https_scheme = |endpoint: Endpoint| {
        let mut origin = endpoint.uri().clone().into_parts();
        origin.scheme = Some(Scheme::HTTPS);
        endpoint.origin(Uri::from_parts(origin).expect("only the scheme of a valid URI has changed"))
    };
    channel(address, dial(address, name, config).await?, with_https_scheme).await
}

/// Builds the mutual TLS configuration for etcd or an API server from PEM data.
///
/// # Errors
/// Fails if the CA, certificate or key is invalid. The message never contains the key.
pub(crate) fn mutual_tls(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<ClientConfig, String> {
    let mut roots = RootCertStore::empty();
    if roots.add_parsable_certificates(CertificateDer::pem_slice_iter(ca).flatten()).0 == 0 {
        return Err("there is no valid CA certificate".to_owned());
    }
    let chain: Vec<_> = CertificateDer::pem_slice_iter(certificate).flatten().collect();
    if chain.is_empty() {
        return Err("there is no client certificate".to_owned());
    }
    let provider = muster_trust::provider();
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "there is no private key")?;
    let key = provider.key_provider.load_private_key(key).map_err(|error| error.to_string())?;
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        // `with_client_auth_cert` refuses the X.509 v1 certificates that some external CAs issue.
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))));
    config.alpn_protocols = vec![muster_trust::ALPN_H2.to_vec()];
    Ok(config)
}

async fn channel(
    address: &str,
    stream: TlsStream<TcpStream>,
    adjust: fn(Endpoint) -> Endpoint,
) -> Result<Channel, ConnectError> {
    let http = |source| ConnectError::Http { address: address.to_owned(), source };
    // Use the "http" scheme so that tonic does not add a second TLS layer.
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(http)?
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true);
    Connector::once(stream, "not connected").connect(adjust(endpoint)).await.map_err(http)
}

/// Opens a TLS connection to `address` (`host:port`).
pub(super) async fn dial(
    address: &str,
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
) -> Result<TlsStream<TcpStream>, ConnectError> {
    let dialled = muster_dial::tls(address, name, &TlsConnector::from(config), CONNECT_TIMEOUT).await;
    dialled.map_err(|source| ConnectError::Io { address: address.to_owned(), source })
}

/// Deprioritises the IP address last used for `url`, so that the next connection prefers another
/// address of the same host name.
pub(crate) fn deprioritise_address(url: &ServerUrl) {
    muster_dial::deprioritise_last_address(&url.authority());
}

#[cfg(test)]
mod regression_tests {
    use muster_trust::{Anchor, Pin, client_config};
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;

    use super::*;

    async fn failure(address: std::net::SocketAddr) -> String {
        let config = client_config(Anchor::Pin(Pin::from_spki(b"a fleet")), None, None).unwrap();
        connect_server(&address.to_string().parse().unwrap(), Arc::new(config)).await.unwrap_err().to_string()
    }

    /// A stalled TLS handshake suggests an MTU problem: if large packets are dropped, TCP connects
    /// but the server's certificate never arrives.
    #[tokio::test]
    async fn error_for_a_stalled_tls_handshake_suggests_an_mtu_problem() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            tokio::time::pause();
            stream
        };
        let (stalled, _stream) = tokio::join!(failure(listener.local_addr().unwrap()), server);
        assert!(stalled.contains("connected, but the TLS handshake timed out") && stalled.contains("MTU"), "{stalled}");

        let hole = muster_dial::testing::BlackHole::at(([127, 0, 0, 1], 0).into()).unwrap();
        let silent = failure(hole.address).await;
        assert!(silent.contains("connection timed out") && !silent.contains("MTU"), "{silent}");
    }
}
