//! Opens a TLS connection to a single server.

use std::error::Error as StdError;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use http::Uri;
use muster_common::errors::{causes, format_chain};
use muster_dial::Fault;
use muster_proto::Connector;
use muster_trust::{Anchor, IdentityCell, Pin, ServerVerifier, TlsIdentity, client_config_with, successor};
use rustls::ClientConfig;
use rustls_pki_types::pem::{self, PemObject as _};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use super::address::host_and_port;
use super::sealed::{self, Sealed};
use crate::console::plain;
use crate::context::Context;
use crate::exit::{Exit, Failure};

/// Handshake timeout. A running server normally responds within milliseconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for resolving a server's host name before connecting. It allows for 3 unreachable name
/// servers at 5 s each.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long to wait for a server to reject the client certificate. The rejection is normally
/// immediate.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between HTTP/2 keep-alive pings, so that a watch detects a server that lost power.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// Timeout for the response to a keep-alive ping.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// TLS client configuration and root CA pin for the servers of a context.
#[derive(Debug)]
pub(crate) struct Tls {
    config: Arc<ClientConfig>,
    pin: Pin,
    /// Pin of the fleet's new root CA after a CA rotation. Unset until a server presents that CA.
    successor: OnceLock<Pin>,
}

impl Tls {
    /// Returns the pin of the fleet's new root CA, if a server has presented one that replaces the
    /// root CA pinned in the client context.
    pub(super) fn successor(&self) -> Option<Pin> {
        self.successor.get().copied()
    }

    /// Returns the pin of the fleet's current root CA. This is the pin from the client context,
    /// unless a server has presented a new root CA after a rotation.
    pub(crate) fn pin(&self) -> Pin {
        self.successor().unwrap_or(self.pin)
    }

    /// Records the pin of the fleet's new root CA if the verified certificate chain `presented`
    /// shows that the root CA was rotated.
    fn record_successor(&self, presented: &[CertificateDer<'_>]) {
        if let Some(next) = successor(self.pin, presented).and_then(|root| Pin::of_certificate(&root).ok()) {
            self.successor.get_or_init(|| next);
        }
    }
}

/// Builds the TLS configuration for a context.
///
/// # Errors
/// Fails if the pin, certificate or key is missing or invalid, or the key does not match the
/// certificate.
pub(super) fn tls_for_context(context: &Context) -> Result<Arc<Tls>, Failure> {
    let invalid = |message: String| Failure::new(Exit::Invalid, message);
    let pin: Pin = context.ca_hash.parse().map_err(|error| invalid(format!("invalid context ca_hash: {error}")))?;
    let unreadable = |what: &str, path: &Path, error: pem::Error| {
        let path = path.display();
        let failure = invalid(format!("cannot read the client {what}: {path}: {error}"));
        match error {
            pem::Error::Io(error) if error.kind() == ErrorKind::PermissionDenied => {
                failure.with_next(format!("run the command as the file's owner: ls -l {path}"))
            }
            pem::Error::Io(error) if error.kind() == ErrorKind::NotFound => {
                failure.with_next("copy it from the machine that your config.toml came from")
            }
            _ => failure,
        }
    };
    let chain = CertificateDer::pem_file_iter(&context.certificate)
        .and_then(Iterator::collect::<Result<Vec<_>, _>>)
        .map_err(|error| unreadable("certificate", &context.certificate, error))?;
    let key = PrivateKeyDer::from_pem_file(&context.key).map_err(|error| unreadable("key", &context.key, error))?;
    let unusable = |error| invalid(format!("{}: {error}", context.certificate.display()));
    let own = IdentityCell::new(TlsIdentity { chain, key }).map_err(unusable)?;
    let fleet = own.peer().spiffe.fleet().to_owned();
    let verifier = ServerVerifier::for_fleet(Anchor::Pin(pin), &fleet, context.removed_from(&fleet)).voters_only();
    let config = Arc::new(client_config_with(verifier, Some(Arc::new(own))).map_err(unusable)?);
    Ok(Arc::new(Tls { config, pin, successor: OnceLock::new() }))
}

/// Builds the TLS configuration for a sign-in, which has no client certificate. `fleet` is the fleet's ID, if known.
///
/// # Errors
/// Fails if the pin is invalid.
pub(crate) fn tls_for_sign_in(context: &Context, fleet: Option<&str>) -> Result<Arc<Tls>, Failure> {
    let pin: Pin =
        context.ca_hash.parse().map_err(|error| Failure::new(Exit::Invalid, format!("invalid fleet pin: {error}")))?;
    let verifier = match fleet {
        Some(fleet) => ServerVerifier::for_fleet(Anchor::Pin(pin), fleet, context.removed_from(fleet)),
        // A restored fleet has a new ID, but never reuses the ID of a server.
        None => ServerVerifier::new(Anchor::Pin(pin))
            .refusing(context.removed.iter().filter_map(|it| Some(it.split_once('/')?.1.to_owned()))),
    };
    let config = Arc::new(client_config_with(verifier.voters_only(), None).map_err(Failure::invalid)?);
    Ok(Arc::new(Tls { config, pin, successor: OnceLock::new() }))
}

/// Connects to `server` within `limit`. The TLS handshake is also bounded by `CONNECT_TIMEOUT`.
///
/// # Errors
/// Fails if the server is unreachable or not trusted.
pub(crate) async fn connect(server: &Uri, tls: Arc<Tls>, limit: Duration) -> Result<Channel, Failure> {
    let (host, port) = host_and_port(server);
    let authority = muster_dial::authority(host, port);
    // Resolved addresses are cached and used if the lookup in `dial` is too slow. `dial` reports
    // resolution errors.
    let limit = after_lookup(muster_dial::resolve(&authority, LOOKUP_TIMEOUT), limit).await;
    let endpoint = Endpoint::from(server.clone())
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true);
    let connector = Connector::new(move |uri: Uri| {
        let tls = Arc::clone(&tls);
        async move {
            let stream = dial(&uri, tls.config.clone(), CONNECT_TIMEOUT.min(limit)).await?;
            tls.record_successor(stream.get_ref().1.peer_certificates().unwrap_or_default());
            Ok(stream)
        }
    });
    connector.connect(endpoint).await.map_err(|error| connect_failure(server, &error))
}

/// Waits for a DNS `lookup`, using at most three quarters of `limit`. Returns how much of `limit`
/// is left for connecting.
async fn after_lookup(lookup: impl Future, limit: Duration) -> Duration {
    let (started_at, least) = (Instant::now(), limit / 4);
    let _reported_later = tokio::time::timeout(limit - least, lookup).await;
    limit.saturating_sub(started_at.elapsed()).max(least)
}

/// Checks whether the server rejects the client certificate, by connecting and waiting for a TLS
/// alert.
///
/// No request is sent, because a client that is writing may see the connection close without
/// receiving the alert.
pub(super) async fn probe_certificate_rejection(server: &Uri, tls: Arc<Tls>) -> Option<Failure> {
    let listen = async { dial(server, tls.config.clone(), REJECTION_TIMEOUT).await?.read_u8().await };
    let error = tokio::time::timeout(REJECTION_TIMEOUT, listen).await.ok()?.err()?;
    Failure::from_tls_error(&error)
}

async fn dial(server: &Uri, tls: Arc<ClientConfig>, within: Duration) -> Result<TlsStream<TcpStream>, std::io::Error> {
    let (host, port) = host_and_port(server);
    // The host name is not verified: a server is identified by its certificate's SPIFFE ID and the
    // pin.
    let name = ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?;
    let error =
        match muster_dial::tls(&muster_dial::authority(host, port), name, &TlsConnector::from(tls), within).await {
            Ok(stream) => return Ok(stream),
            Err(error) => error,
        };
    let sealed = match error.faults.iter().find(|(_, fault)| matches!(fault, Fault::NotTls)) {
        Some((address, _)) => sealed::fetch_seal_reason(&address.ip().to_string(), port).await,
        None => None,
    };
    Err(sealed.map_or_else(|| std::io::Error::other(error), std::io::Error::other))
}

fn connect_failure(server: &Uri, error: &(dyn StdError + 'static)) -> Failure {
    let authority = server.authority().map(ToString::to_string).unwrap_or_default();
    if let Some(sealed) = causes(error).find_map(|cause| cause.downcast_ref::<Sealed>()) {
        return Failure::sealed(format!("{authority}: {}", plain(&sealed.to_string())));
    }
    let dialled = causes(error).find_map(|cause| cause.downcast_ref::<muster_dial::Error>());
    let why = dialled.map_or_else(|| format_chain(error), ToString::to_string);
    // A dial error without a source is not a certificate problem, even if its text mentions a TLS
    // alert.
    match Failure::from_tls_error(error).filter(|_| dialled.is_none_or(|dialled| dialled.source().is_some())) {
        Some(failure) => Failure { message: format!("{authority}: {}", failure.message), ..failure },
        None => Failure::new(Exit::Unreachable, format!("{authority}: {}", plain(&why))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn slow_dns_lookup_still_leaves_time_for_the_tls_handshake() {
        assert!(after_lookup(std::future::ready(()), Duration::from_secs(600)).await > Duration::from_secs(300));
        let limit = Duration::from_millis(40);
        assert_eq!(after_lookup(std::future::pending::<()>(), limit).await, limit / 4);
    }
}
