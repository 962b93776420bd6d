//! Probes that need no client certificate: TCP port checks and plain HTTP requests.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use muster_dial::{Fault, authority};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

/// Timeout for checking whether a server's port is reachable. It expires if, for example, a
/// firewall drops the packets.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of a health or metrics page, in bytes.
const PAGE_MAX: u64 = 8 << 20;

/// Error message for an HTTP request that times out after connecting.
const STALLED: &str = "connected, but no response: the server process hangs, or large packets are dropped (MTU)";

/// The outcome of a TCP connection attempt.
#[derive(Debug, Clone, PartialEq, Eq, strum::Display)]
pub(crate) enum Connection {
    /// A process is listening on the port.
    #[strum(to_string = "the port is open")]
    Accepted,
    /// The host is up, but no process is listening on the port.
    #[strum(to_string = "the host is up, but nothing listens on the port")]
    Refused,
    /// The host is down, or a firewall drops the packets.
    #[strum(to_string = "the host is down, or a firewall drops the connection")]
    NoAnswer,
    /// There is no route to the host. Contains the error message.
    #[strum(to_string = "{0}")]
    NoRoute(String),
    /// The host name does not resolve. Contains the error message.
    #[strum(to_string = "its name does not resolve ({0})")]
    NoAddress(String),
}

/// The resolved addresses of a host and the outcome of connecting to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reachability {
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) connection: Connection,
}

/// Resolves `host` to its distinct IP addresses.
///
/// # Errors
/// Returns the resolver's error message.
pub(crate) async fn addresses(host: &str) -> Result<Vec<IpAddr>, String> {
    let found = muster_dial::resolve(&authority(host, 0), PROBE_TIMEOUT).await?;
    Ok(found.iter().map(SocketAddr::ip).collect())
}

/// Probes a TCP port by opening a connection and closing it again.
pub(crate) async fn reach(host: &str, port: u16) -> Reachability {
    let addresses = match addresses(host).await {
        Ok(addresses) => addresses,
        Err(why) => return Reachability { addresses: Vec::new(), connection: Connection::NoAddress(why) },
    };
    let connection = match muster_dial::tcp(&authority(host, port), PROBE_TIMEOUT).await {
        Ok(_) => Connection::Accepted,
        Err(error) if error.faults.iter().any(|(_, fault)| matches!(fault, Fault::Refused)) => Connection::Refused,
        Err(error) if error.faults.iter().any(|(_, fault)| matches!(fault, Fault::Silent)) => Connection::NoAnswer,
        Err(error) => Connection::NoRoute(error.to_string()),
    };
    Reachability { addresses, connection }
}

/// Fetches a page over plain HTTP, reading at most `bytes_max`. No credentials are sent.
///
/// # Errors
/// Fails if the connection fails or times out, or the response is not HTTP.
pub(crate) async fn http_get(host: &str, port: u16, path: &str, bytes_max: u64) -> std::io::Result<String> {
    let mut stream = muster_dial::tcp(&authority(host, port), PROBE_TIMEOUT).await.map_err(std::io::Error::other)?;
    let response = timeout(PROBE_TIMEOUT, async {
        let request = format!("GET {path} HTTP/1.1\r\nhost: muster\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = Vec::new();
        stream.take(bytes_max).read_to_end(&mut answer).await?;
        Ok::<_, std::io::Error>(String::from_utf8_lossy(&answer).into_owned())
    });
    let answer = response.await.map_err(|_| std::io::Error::new(ErrorKind::TimedOut, STALLED))??;
    let body = answer.split_once("\r\n\r\n").filter(|(head, _)| head.starts_with("HTTP/1."));
    body.map(|(_, body)| body.to_owned()).ok_or_else(|| std::io::Error::other("the response is not HTTP"))
}

/// Fetches `/readyz?verbose` and `/metrics` from a server's HTTP listener.
///
/// # Errors
/// See [`http_get`].
pub(crate) async fn health_and_metrics(host: &str, port: u16) -> std::io::Result<(String, String)> {
    let get = |path| http_get(host, port, path, PAGE_MAX);
    tokio::try_join!(get("/readyz?verbose"), get("/metrics"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn probe_distinguishes_open_port_closed_port_and_unresolvable_host() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        assert_eq!(reach("127.0.0.1", port).await.connection, Connection::Accepted);
        drop(listener);
        let refused = reach("127.0.0.1", port).await;
        assert_eq!((refused.connection, refused.addresses), (Connection::Refused, vec!["127.0.0.1".parse().unwrap()]));
        assert!(matches!(reach("224.0.0.1", port).await.connection, Connection::NoRoute(_)));
        // DNS labels are limited to 63 characters.
        assert!(matches!(reach(&"x".repeat(64), port).await.connection, Connection::NoAddress(_)));
    }
}
