//! Reserves a separate loopback address for each server, so that every server can use the default
//! ports and keep them across restarts.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::{Result, bail};

/// A port that no server uses. Binding it reserves the address.
const RESERVATION_PORT: u16 = 9440;
/// Maximum number of addresses to try. Other tests may hold some of them.
const TRIES_MAX: u16 = 4096;

static NEXT: AtomicU16 = AtomicU16::new(0);

/// An address in 127.0.0.0/8 that is reserved until this value is dropped.
#[derive(Debug)]
pub(crate) struct Loopback {
    pub(crate) address: Ipv4Addr,
    _reserved: TcpListener,
}

impl Loopback {
    pub(crate) fn reserve() -> Result<Self> {
        let [.., third, fourth] = std::process::id().to_be_bytes();
        let first_try = u16::from_be_bytes([third, fourth]);
        for _ in 0..TRIES_MAX {
            // An odd stride visits every address. The second octet avoids 127.0.0.1, which client
            // sockets use.
            let number = first_try.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed).wrapping_mul(257));
            let [third, fourth] = number.to_be_bytes();
            let address = Ipv4Addr::new(127, 77, third, fourth);
            if let Ok(reserved) = TcpListener::bind((address, RESERVATION_PORT)) {
                return Ok(Self { address, _reserved: reserved });
            }
        }
        bail!("no free loopback address; does this system have all of 127.0.0.0/8?")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_address_cannot_be_reserved_twice() {
        let (one, other) = (Loopback::reserve().unwrap(), Loopback::reserve().unwrap());
        assert_ne!(one.address, other.address);
        assert!(TcpListener::bind((one.address, RESERVATION_PORT)).is_err());
    }
}
