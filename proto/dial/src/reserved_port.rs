//! Reserves a loopback port for a server that runs as a child process.

use std::io;
use std::net::Ipv4Addr;

use tokio::net::TcpSocket;

/// A TCP port on 127.0.0.1 that the kernel assigns to no other socket until this value is dropped.
///
/// The port stays bound with `SO_REUSEADDR`, without listening. Linux then skips it when it selects
/// an ephemeral port, but lets a server that also sets `SO_REUSEADDR` listen on it (socket(7)).
#[derive(Debug)]
pub struct ReservedPort {
    number: u16,
    _socket: TcpSocket,
}

impl ReservedPort {
    /// Reserves an unused port.
    ///
    /// # Errors
    /// Fails if no port or file descriptor is available.
    pub fn new() -> io::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(Self { number: socket.local_addr()?.port(), _socket: socket })
    }

    /// Returns the port number.
    #[must_use]
    pub const fn number(&self) -> u16 {
        self.number
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn reserved_port_accepts_a_listener_but_is_never_assigned_as_an_ephemeral_port() {
        let reserved: Vec<ReservedPort> = (0..200).map(|_| ReservedPort::new().unwrap()).collect();
        let numbers: BTreeSet<u16> = reserved.iter().map(ReservedPort::number).collect();
        assert_eq!(numbers.len(), reserved.len());
        for _ in 0..2_000 {
            let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap().local_addr().unwrap().port();
            assert!(!numbers.contains(&port));
        }
        TcpListener::bind((Ipv4Addr::LOCALHOST, reserved[0].number())).unwrap();
    }
}
