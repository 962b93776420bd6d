//! Test helpers for overriding DNS and for creating addresses that drop packets. Neither needs
//! root.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket};

/// The timeout after which a SYN counts as dropped. A loopback connection that is not dropped
/// completes immediately.
const DROPPED_AFTER: Duration = Duration::from_millis(50);

static NAMES: Mutex<BTreeMap<String, Vec<SocketAddr>>> = Mutex::new(BTreeMap::new());

/// Overrides the addresses of `HOST:PORT` in this process. An empty list restores the system
/// resolver.
pub fn name(authority: &str, addresses: &[SocketAddr]) {
    NAMES.lock().insert(authority.to_owned(), addresses.to_vec());
}

pub(crate) fn addresses_of(authority: &str) -> Option<Vec<SocketAddr>> {
    NAMES.lock().get(authority).filter(|addresses| !addresses.is_empty()).cloned()
}

/// An address that drops connection attempts. It relies on Linux dropping SYN packets while a
/// listener's backlog is full.
#[derive(Debug)]
pub struct BlackHole {
    /// The address to which connections hang.
    pub address: SocketAddr,
    _held: (TcpListener, Vec<TcpStream>),
}

impl BlackHole {
    /// Creates a black hole at `address`. Port 0 picks a free port. Requires a Tokio runtime.
    ///
    /// # Errors
    /// Fails if the address cannot be bound.
    pub fn at(address: SocketAddr) -> io::Result<Self> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let listener = socket.listen(1)?;
        let (address, mut queue) = (listener.local_addr()?, Vec::new());
        loop {
            match TcpStream::connect_timeout(&address, DROPPED_AFTER) {
                Ok(stream) => queue.push(stream),
                // Linux queues one connection more than the requested backlog.
                Err(error) if error.kind() == ErrorKind::TimedOut && queue.len() < 2 => {}
                Err(error) if error.kind() == ErrorKind::TimedOut => {
                    return Ok(Self { address, _held: (listener, queue) });
                }
                Err(error) => return Err(error),
            }
        }
    }
}
