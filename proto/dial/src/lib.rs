//! Opens outbound TCP and TLS connections for all Muster binaries. A test enforces that no other
//! code opens connections directly.
//!
//! Use [`tcp`] or [`tls`] to connect. If a name has several addresses, they are raced as in RFC
//! 8305 (Happy Eyeballs): IPv6 and IPv4 alternate, and each attempt starts after a short delay
//! while earlier attempts continue. The first to succeed is used. For TLS, success includes the
//! handshake. A failed address is logged and tried last for the next 10 minutes.
//!
//! If all attempts fail, the [`Error`] reports a [`Fault`] for each address.
//!
//! Connections within a fleet never use a proxy. Those to other services go through [`Egress`].
//! The crate has no custom resolver or retries. Callers implement their own backoff.
//!
//! # Examples
//!
//! Connect to a local listener, with a timeout:
//!
//! ```
//! use std::time::Duration;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! let address = listener.local_addr()?;
//!
//! let stream = muster_dial::tcp(&address.to_string(), Duration::from_secs(5)).await.unwrap();
//! assert_eq!(stream.peer_addr()?, address);
//! # Ok(())
//! # }
//! ```

mod address_cache;
mod egress;
mod error;
#[cfg(feature = "http")]
pub mod http;
mod proxy;
mod race;
mod reserved_port;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

use std::future::ready;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::FutureExt as _;
use rustls_pki_types::ServerName;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub use address_cache::deprioritise_last_address;
pub use egress::Egress;
pub use error::{Error, Fault};
pub use proxy::Proxy;
use race::{Handshake, Race};
pub use reserved_port::ReservedPort;

/// Formats `HOST:PORT`, putting an IPv6 address in brackets.
#[must_use]
pub fn authority(host: &str, port: u16) -> String {
    if host.contains(':') && !host.starts_with('[') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Opens a TCP connection to `HOST:PORT` with `TCP_NODELAY`. The timeout `within` includes DNS
/// resolution.
///
/// # Errors
/// Fails if no address accepts a connection in time.
pub async fn tcp(authority: &str, within: Duration) -> Result<TcpStream, Error> {
    connect(authority, within, &|stream| ready(Ok(stream)).boxed()).boxed().await
}

/// Opens a TLS connection to `HOST:PORT`. `connector` verifies the certificate for `name`. The
/// timeout `within` includes DNS resolution and the handshake.
///
/// # Errors
/// Fails if no address completes a handshake in time.
pub async fn tls(
    authority: &str,
    name: ServerName<'static>,
    connector: &TlsConnector,
    within: Duration,
) -> Result<TlsStream<TcpStream>, Error> {
    connect(authority, within, &|stream| connector.connect(name.clone(), stream).boxed()).boxed().await
}

/// Resolves `HOST:PORT` to a non-empty list of unique addresses. The list follows the system
/// resolver's order, with the IP families interleaved.
///
/// # Errors
/// Returns a message if resolution fails or times out.
pub async fn resolve(authority: &str, within: Duration) -> Result<Vec<SocketAddr>, String> {
    if let Ok(address) = authority.parse() {
        return Ok(vec![address]);
    }
    // Resolve in a separate task, so that a late response is still cached for the next attempt.
    match timeout(within, tokio::spawn(look_up(authority.to_owned()))).await {
        Ok(Ok(found)) => found,
        Ok(Err(join_error)) => Err(join_error.to_string()),
        Err(_) => Err(format!("no name server answered within {within:.1?}: check /etc/resolv.conf")),
    }
}

async fn look_up(authority: String) -> Result<Vec<SocketAddr>, String> {
    #[cfg(any(test, feature = "testing"))]
    if let Some(given) = testing::addresses_of(&authority) {
        return Ok(address_cache::resolved(&authority, given));
    }
    let found = lookup_host(authority.as_str()).await.map_err(|error| error.to_string());
    let found = found.map_err(|why| why.trim_start_matches("failed to lookup address information: ").to_owned())?;
    let addresses = address_cache::resolved(&authority, found.collect());
    if addresses.is_empty() { Err("no IP address was found".to_owned()) } else { Ok(addresses) }
}

async fn connect<S: Send>(authority: &str, within: Duration, handshake: Handshake<'_, S>) -> Result<S, Error> {
    let deadline = Instant::now() + within;
    let earlier = address_cache::addresses(authority);
    // If DNS is down, fall back to the cached addresses. TLS still authenticates the peer.
    let attempt_timeout = if earlier.is_empty() { within } else { within / 2 };
    let (addresses, unresolved) = match resolve(authority, attempt_timeout).await {
        Ok(addresses) => (addresses, None),
        Err(why) => (earlier, Some(why)),
    };
    let (won, faults) = Race::new(address_cache::in_order(authority, addresses), handshake).run(deadline).await;
    let newly_failed = address_cache::note(authority, won.as_ref().map(|(address, _)| *address), &faults);
    let Some((used, stream)) = won else {
        return Err(Error { is_name: authority.parse::<SocketAddr>().is_err(), unresolved, faults });
    };
    for (address, fault) in faults.iter().filter(|(address, _)| newly_failed.contains(address)) {
        tracing::warn!(name = %authority, %address, %used, "{address} failed, using another address: {fault}");
    }
    Ok(stream)
}
