//! Finds the addresses of this machine's API server and etcd in its own files.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::api;
use crate::host::Host;
use crate::host::manifests::flag_values;
use crate::host::static_pods::{API, ETCD, Pod};

/// Reads a static Pod's manifest without its comment lines.
pub(super) fn manifest(host: &dyn Host, pod: Pod) -> Option<String> {
    let content = host.read(&pod.manifest()).ok()?;
    let content = String::from_utf8_lossy(&content);
    Some(content.lines().filter(|line| !line.trim_start().starts_with('#')).collect::<Vec<_>>().join("\n"))
}

/// Returns the address to connect to for `listener`, replacing a wildcard IP with loopback.
fn dial_address(mut listener: SocketAddr) -> SocketAddr {
    if listener.ip().is_unspecified() {
        listener.set_ip(if listener.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    listener
}

/// Returns `HOST:PORT` of the local API server, from its manifest or the controller manager's
/// kubeconfig.
pub(crate) fn api_server_address(host: &dyn Host) -> Option<String> {
    let Some(manifest) = manifest(host, API) else {
        // The process may outlive its manifest. A custom kubeconfig may point to a load balancer,
        // so accept only a local address.
        let address = api::server_address(host, api::CONTROLLER_MANAGER).ok()?;
        return host.has_address(address.parse::<SocketAddr>().ok()?.ip()).then_some(address);
    };
    // `--advertise-address` does not affect the listener, and may belong to a NAT gateway.
    let flag = |name| flag_values(&manifest, name).last();
    let ip: IpAddr = flag("bind-address").and_then(|ip| ip.parse().ok()).unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let port = flag("secure-port").and_then(|port| port.parse().ok()).unwrap_or(API.port);
    Some(dial_address(SocketAddr::new(ip, port)).to_string())
}

/// Returns `HOST:PORT` of the local etcd member's client listener, preferring loopback.
pub(crate) fn etcd_address(host: &dyn Host) -> String {
    let manifest = manifest(host, ETCD).unwrap_or_default();
    let parse = |url: &str| url.strip_prefix("https://")?.replace("localhost:", "127.0.0.1:").parse().ok();
    let listeners = flag_values(&manifest, "listen-client-urls").filter_map(parse).map(dial_address);
    let address = listeners.min_by_key(|address| !address.ip().is_loopback());
    address.unwrap_or((Ipv4Addr::LOCALHOST, ETCD.port).into()).to_string()
}
