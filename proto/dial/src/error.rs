//! Connection errors. Each failure mode has its own message, because each needs a different fix.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::{error, fmt};

use muster_trust::VerifyError;
use rustls::AlertDescription as Alert;

/// The reason why a connection attempt to one address failed.
#[derive(Debug)]
pub enum Fault {
    /// The TCP connection attempt timed out.
    Silent,
    /// The host or a firewall refused the connection.
    Refused,
    /// There is no route to the host or network.
    NoRoute(io::Error),
    /// TCP connected, but the TLS handshake timed out.
    Stalled,
    /// The peer closed the connection during the TLS handshake.
    HungUp,
    /// The peer's response is not TLS.
    NotTls,
    /// The peer supports TLS, but no common version or application protocol was found.
    OtherTls(rustls::Error),
    /// The TLS handshake failed, usually because a certificate was rejected.
    Tls(io::Error),
    /// Any other operating system error.
    System(io::Error),
}

impl Fault {
    pub(crate) fn from_tcp_error(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::TimedOut => Self::Silent,
            ErrorKind::ConnectionRefused => Self::Refused,
            ErrorKind::HostUnreachable
            | ErrorKind::NetworkUnreachable
            | ErrorKind::NetworkDown
            | ErrorKind::AddrNotAvailable => Self::NoRoute(error),
            _ => Self::System(error),
        }
    }

    pub(crate) fn from_tls_error(error: io::Error) -> Self {
        use rustls::Error::{AlertReceived, InvalidMessage, NoApplicationProtocol, PeerIncompatible};
        match (error.kind(), error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>())) {
            (_, Some(InvalidMessage(_))) => Self::NotTls,
            (
                _,
                Some(
                    other @ (PeerIncompatible(_)
                    | NoApplicationProtocol
                    | AlertReceived(
                        Alert::ProtocolVersion
                        | Alert::NoApplicationProtocol
                        | Alert::HandshakeFailure
                        | Alert::UnrecognisedName,
                    )),
                ),
            ) => Self::OtherTls(other.clone()),
            (ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe, None) => Self::HungUp,
            (ErrorKind::TimedOut, None) => Self::Stalled,
            _ => Self::Tls(error),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => out.write_str("connection timed out: the host is down, or a firewall drops the packets"),
            Self::Refused => {
                out.write_str("connection refused: nothing listens on this port, or a firewall rejects it")
            }
            Self::NoRoute(error) if error.kind() == ErrorKind::HostUnreachable => {
                out.write_str("no route to the host: it is down, or a firewall rejects this port")
            }
            Self::NoRoute(_) => {
                out.write_str("no route to the network: check this machine's addresses and routes (`ip route`)")
            }
            Self::Stalled => out.write_str(
                "connected, but the TLS handshake timed out. The usual reason is the MTU: a switch or tunnel on \
                 the path drops large packets (compare `ip link` at both ends). The remote process may also be hung",
            ),
            Self::HungUp => out.write_str(
                "connected, but the peer closed the connection during the TLS handshake. Possible causes: a load \
                 balancer without a backend, a firewall that inspects TLS, or a server that is overloaded or \
                 shutting down",
            ),
            Self::NotTls => {
                out.write_str("the response is not TLS: another service or a proxy listens there. Check the port")
            }
            Self::OtherTls(error) => write!(
                out,
                "the peer is another service, or a proxy that terminates TLS instead of passing it through \
                 ({error}). Check the port"
            ),
            Self::Tls(error) => match VerifyError::find(error) {
                Some(rejected) => write!(out, "{rejected}"),
                None => write!(out, "{error}"),
            },
            Self::System(error) if error.kind() == ErrorKind::PermissionDenied => {
                write!(out, "this machine's own firewall or security policy forbids the connection: {error}")
            }
            Self::System(error) => write!(out, "{error}"),
        }
    }
}

/// The error returned when connecting fails at every address of a host. The message omits the host
/// name, so the caller should prepend it.
#[derive(Debug)]
pub struct Error {
    /// Whether the target was a DNS name instead of an IP address.
    pub(crate) is_name: bool,
    /// The DNS error, if name resolution failed. In that case, only previously cached addresses
    /// were tried.
    pub unresolved: Option<String>,
    /// The failure at each address, in the order of the attempts.
    pub faults: Vec<(SocketAddr, Fault)>,
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Group the addresses that failed with the same message.
        let mut groups: Vec<(String, Vec<String>)> = Vec::new();
        for (address, fault) in &self.faults {
            let (message, address) = (fault.to_string(), address.ip().to_string());
            match groups.iter_mut().find(|(known, _)| *known == message) {
                Some((_, addresses)) => addresses.push(address),
                None => groups.push((message, vec![address])),
            }
        }
        let faults = groups.into_iter().map(|(message, addresses)| {
            if self.is_name { format!("at {}: {message}", addresses.join(", ")) } else { message }
        });
        let unresolved = self.unresolved.iter().map(|why| format!("the name does not resolve ({why})"));
        out.write_str(&unresolved.chain(faults).collect::<Vec<_>>().join("; "))
    }
}

impl error::Error for Error {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        self.faults.iter().find_map(|(_, fault)| match fault {
            Fault::Tls(error) => Some(error as _),
            _ => None,
        })
    }
}
