//! Opens connections to services such as the local API server or etcd on behalf of a Muster server,
//! which tunnels its requests through the agent. The agent reads the addresses from this machine's
//! files, so a Muster server cannot use it to reach anything else.

use std::io::Cursor;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use muster_proto::join::v1::TunnelTarget;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::either::Either;

use super::control_plane::{API, ETCD, Pod};
use super::manifests::flag_values;
use super::{Kubeadm, logs};
use crate::api;
use crate::etcd::EtcdError;
use crate::host::Host;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

impl Kubeadm {
    /// Opens a connection to `target` on behalf of a Muster server.
    ///
    /// # Errors
    /// Returns a message that explains why `target` is unreachable. Muster servers recognise
    /// messages that start with `NAME is crash-looping` or `NAME is not running`.
    pub(crate) async fn connect_tunnel(&self, target: TunnelTarget) -> Result<impl AsyncRead + AsyncWrite, String> {
        let host = self.host.as_ref();
        let (pod, address) = match target {
            TunnelTarget::ApiServer => (Some(API), api_server_address(host).ok_or_else(|| missing_manifest(API))?),
            TunnelTarget::Etcd => (Some(ETCD), etcd_address(host)),
            TunnelTarget::Endpoint => (None, api::server_address(host, api::ADMIN)?),
            TunnelTarget::EtcdReport => {
                let report = match host.etcd_report().await {
                    Ok(report) => serde_json::to_vec(&report).map_err(|error| error.to_string())?,
                    Err(EtcdError::Unreachable(why)) => return Err(self.explain_outage(ETCD, &why).await),
                    Err(error) => return Err(error.to_string()),
                };
                return Ok(Either::Right(tokio::io::join(Cursor::new(report), tokio::io::sink())));
            }
            TunnelTarget::Unspecified => return Err("this agent does not know the tunnel's target".to_owned()),
        };
        match (muster_dial::tcp(&address, CONNECT_TIMEOUT).await, pod) {
            (Ok(stream), _) => Ok(Either::Left(stream)),
            (Err(error), Some(pod)) => Err(self.explain_outage(pod, &format!("{address}: {error}")).await),
            (Err(error), None) => Err(format!("cannot connect to {address}: {error}")),
        }
    }

    /// Describes why a static Pod is unreachable. `error` is the connection error.
    async fn explain_outage(&self, pod: Pod, error: &str) -> String {
        let (host, name) = (self.host.as_ref(), pod.name);
        if !host.exists(&pod.manifest()) {
            return missing_manifest(pod);
        }
        if self.is_kubelet_down().await {
            return format!("{name} is not running, and neither is the kubelet");
        }
        // The kubelet restarts a container immediately unless it keeps failing. A missing process
        // is therefore in backoff, even if it logged no error, as after an OOM kill.
        match logs::restarts(host, name).filter(|restarts| restarts.is_fatal || pod.process(host).is_none()) {
            Some(logs::Restarts { error: Some(line), .. }) => format!("{name} is crash-looping: {line}"),
            Some(_) => format!("{name} is crash-looping, and logs no error"),
            None => format!("{name} is not running: {error}"),
        }
    }
}

fn missing_manifest(pod: Pod) -> String {
    format!("{} is not running: its manifest {} is missing", pod.name, pod.manifest())
}

/// Reads a static Pod's manifest without its comment lines.
fn manifest(host: &dyn Host, pod: Pod) -> Option<String> {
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

#[cfg(test)]
mod tests;
