//! rustls configuration for all Muster connections: TLS 1.3, HTTP/2 (HTTP/1.1 for third-party
//! clients), no session resumption and the aws-lc-rs provider.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::server::{NoServerSessionStorage, ResolvesServerCert};
use rustls::version::TLS13;
use rustls::{CipherSuite, ClientConfig, ServerConfig};

use crate::identity::{IdentityCell, IdentityError, TlsIdentity};
use crate::verify::{Anchor, CallerVerifier, ServerVerifier};

/// The ALPN protocol ID of HTTP/1.1, used by the HTTPS listeners for browsers and kubeadm. Agents
/// and the CLI accept only HTTP/2, so they cannot be redirected to those listeners.
pub const ALPN_HTTP1: &[u8] = b"http/1.1";

/// The ALPN protocol of Muster's gRPC listeners.
pub const ALPN_H2: &[u8] = b"h2";

/// Returns the crypto provider for all Muster connections. It is always passed explicitly, so that
/// nothing depends on the process-wide default provider.
pub fn provider() -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    // Prefer the suite that RFC 8446 makes mandatory. It is as strong as X25519 and P-256, and CPUs
    // accelerate SHA-256 but not SHA-384.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

/// Builds the TLS configuration for connecting to a Muster server. The server's certificate must
/// chain to `anchor`, and must have the fleet ID `fleet` if one is given. `client` is the client
/// certificate, which every listener except the enrolment listener requires.
///
/// # Errors
/// Fails if the client's key does not match its certificate, or the certificate has no SPIFFE ID.
pub fn client_config(
    anchor: Anchor,
    fleet: Option<&str>,
    client: Option<TlsIdentity>,
) -> Result<ClientConfig, IdentityError> {
    let mut verifier = ServerVerifier::new(anchor);
    if let Some(fleet) = fleet {
        verifier = verifier.expecting_fleet(fleet);
    }
    let client = client.map(IdentityCell::new).transpose()?.map(Arc::new);
    client_config_with(verifier, client)
}

/// Builds a client configuration like [`client_config`], but with a custom verifier and a
/// replaceable client certificate.
///
/// # Errors
/// Fails if rustls rejects the crypto provider, which is not expected in practice.
pub fn client_config_with(
    verifier: ServerVerifier,
    client: Option<Arc<IdentityCell>>,
) -> Result<ClientConfig, IdentityError> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::Key)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match client {
        Some(cell) => builder.with_client_cert_resolver(cell),
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![ALPN_H2.to_vec()];
    // A resumed session would outlive the revocation or expiry of its certificate.
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Builds the TLS configuration for a listener that presents `identity`. The chain in `identity`
/// must include the fleet's root CA. If `client_auth` is `None`, clients need no certificate.
///
/// # Errors
/// Fails if the key does not match the certificate, or the certificate has no SPIFFE ID.
pub fn server_config(
    identity: TlsIdentity,
    client_auth: Option<CallerVerifier>,
) -> Result<ServerConfig, IdentityError> {
    server_config_with(Arc::new(IdentityCell::new(identity)?), client_auth)
}

/// Builds a server configuration like [`server_config`], but with a certificate and key that can be
/// replaced at run time. Several listeners may share one [`IdentityCell`].
///
/// # Errors
/// Fails if rustls rejects the crypto provider, which is not expected in practice.
pub fn server_config_with(
    identity: Arc<IdentityCell>,
    client_auth: Option<CallerVerifier>,
) -> Result<ServerConfig, IdentityError> {
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::Key)?;
    let builder = match client_auth {
        Some(verifier) => builder.with_client_cert_verifier(Arc::new(verifier)),
        None => builder.with_no_client_auth(),
    };
    Ok(sessionless(builder.with_cert_resolver(identity), ALPN_H2))
}

/// Builds the TLS configuration for an HTTPS listener that serves browsers or kubeadm. The listener
/// presents `certificate` and does not request a client certificate.
///
/// # Errors
/// Fails if rustls rejects the crypto provider, which is not expected in practice.
pub fn https_config(certificate: Arc<dyn ResolvesServerCert>) -> Result<ServerConfig, IdentityError> {
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::Key)?;
    Ok(sessionless(builder.with_no_client_auth().with_cert_resolver(certificate), ALPN_HTTP1))
}

/// Sets the ALPN protocol and disables TLS session resumption. Resumption could let a client
/// reconnect after its certificate has expired.
fn sessionless(mut config: ServerConfig, protocol: &[u8]) -> ServerConfig {
    config.alpn_protocols = vec![protocol.to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.max_early_data_size = 0;
    config
}
