//! Validates the hosts and addresses in the settings, and finds defaults for missing ones.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Validates a bare DNS name or IP address, for use in certificates and address lists.
pub(super) fn check_host(host: &str) -> Result<(), &'static str> {
    if let Ok(address) = host.parse::<IpAddr>() {
        let nowhere = "must be an address at which others can reach this host, not a wildcard address";
        return if address.is_unspecified() { Err(nowhere) } else { Ok(()) };
    }
    muster_model::names::check_subdomain(host)
        .map_err(|_| "must be an IP address or a lower-case DNS name, without scheme and port")
}

/// Validates `HOST:PORT`, with an IPv6 address in brackets.
pub(super) fn check_authority(text: &str) -> Result<(), &'static str> {
    const WRONG: &str = "must be HOST:PORT (IPv6 in brackets), without a scheme";
    if muster_model::names::is_host_and_port(text) { Ok(()) } else { Err(WRONG) }
}

pub(super) fn loopback(listen: IpAddr) -> IpAddr {
    if listen.is_ipv4() { IpAddr::V4(Ipv4Addr::LOCALHOST) } else { IpAddr::V6(std::net::Ipv6Addr::LOCALHOST) }
}

/// Returns the source address of the default route. The kernel selects it when a UDP socket is
/// connected; no packet is sent.
pub(super) fn outward_address(listen: IpAddr) -> Option<IpAddr> {
    let target = if listen.is_ipv4() { "192.0.2.1:9" } else { "[2001:db8::1]:9" };
    let socket = std::net::UdpSocket::bind(SocketAddr::new(listen, 0)).ok()?;
    socket.connect(target).ok()?;
    socket.local_addr().ok().map(|address| address.ip()).filter(|address| !address.is_unspecified())
}
