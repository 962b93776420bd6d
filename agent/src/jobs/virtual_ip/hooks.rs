//! The commands that keepalived's unit runs: the health check and the boot gate.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use muster_dial::Fault;
use tokio::time::{Instant, sleep, timeout};

use super::files::{CONFIG, CONFIRMED, LOADED};
use super::network;
use crate::clients::addresses::api_server_address;
use crate::clients::api::{self, Request};
use crate::host::{Host, virtual_ips};

/// How long keepalived waits after a boot for a server to confirm that no restore has superseded
/// this node. It then starts anyway, because the cluster must work without Muster.
const GATE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for `/readyz`. The API server gives each of its etcd checks 2 seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout for a TCP connection on the local subnet. It allows for one lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);

/// The state of an API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    /// It passes `/readyz`.
    Ready,
    /// It accepts connections, but fails `/readyz`, is too slow or rejects the client certificate.
    Unready,
    /// A connection timed out. It is down or overloaded, or this machine is overloaded or cut off.
    Unknown,
    /// It refuses connections, or there is no route to it.
    Down,
}

/// Probes an API server with the kubelet's client certificate. That certificate has the fewest
/// rights of those on a control plane, and the kubelet renews it.
async fn probe(host: &dyn Host, address: SocketAddr) -> Health {
    let address = address.to_string();
    let request = Request::get("/readyz");
    match timeout(REQUEST_TIMEOUT, Box::pin(api::send(host, api::KUBELET, Some(&address), &request))).await {
        Ok(Ok(response)) if response.status == 200 => Health::Ready,
        Ok(Ok(_)) => Health::Unready,
        _ => match muster_dial::tcp(&address, CONNECT_TIMEOUT).await {
            Ok(_) => Health::Unready,
            Err(error) if error.faults.iter().all(|(_, fault)| matches!(fault, Fault::Silent)) => Health::Unknown,
            Err(_) => Health::Down,
        },
    }
}

/// Decides whether a node whose API server is `own`, and not ready, may hold the address. It may if the
/// others are no better, as when etcd or all machines are overloaded: a move would then only break
/// connections. A node that gets answers only from itself is cut off.
fn is_as_good_as(own: Health, peers: &[Health]) -> bool {
    (own == Health::Unknown || peers.contains(&Health::Unready)) && !peers.contains(&Health::Ready)
}

/// Checks whether this node may hold the virtual IP. Takes at most 11 seconds.
///
/// A node without peers always may, because `kubeadm init` needs the endpoint before `/readyz`
/// passes.
pub(crate) async fn check(host: &dyn Host) -> bool {
    let peers: Vec<_> = virtual_ips::load(host).into_iter().flat_map(|entry| entry.instance.peers).collect();
    if peers.is_empty() {
        return true;
    }
    let Some(own) = api_server_address(host).and_then(|own| own.parse::<SocketAddr>().ok()) else { return false };
    match probe(host, own).await {
        Health::Ready => true,
        Health::Down => false,
        health @ (Health::Unready | Health::Unknown) => is_as_good_as(
            health,
            &join_all(peers.iter().map(|peer| probe(host, SocketAddr::new(*peer, own.port())))).await,
        ),
    }
}

/// Waits until the agent has heard from a server in this boot, or the timeout has passed.
///
/// # Errors
/// Returns a message if a file in `/run/muster` cannot be written.
pub(crate) async fn wait(host: &dyn Host) -> Result<(), String> {
    let deadline = Instant::now() + GATE_TIMEOUT;
    while !host.exists(CONFIRMED) {
        if Instant::now() >= deadline {
            tracing::warn!("no Muster server has confirmed that this control plane is current; starting keepalived");
            // A later restart of keepalived must not wait again.
            super::write(host, CONFIRMED, 0o600, "")?;
        }
        sleep(network::POLL_INTERVAL).await;
    }
    record_loaded(host)
}

/// Records that keepalived reads the configuration that is now on disk.
pub(super) fn record_loaded(host: &dyn Host) -> Result<(), String> {
    let config = host.read(CONFIG).map_err(|error| format!("cannot read {CONFIG}: {error}"))?;
    super::write(host, LOADED, 0o600, &String::from_utf8_lossy(&config))
}

#[cfg(test)]
mod tests {
    use super::Health::{Down, Ready, Unknown, Unready};
    use super::*;

    #[test]
    fn unready_node_keeps_the_address_only_if_it_reaches_peers_and_none_of_them_is_ready() {
        let cases = [[Unready, Unready], [Unready, Down], [Unready, Ready], [Down, Down]];
        assert_eq!(cases.map(|peers| is_as_good_as(Unready, &peers)), [true, true, false, false]);
        assert!(!is_as_good_as(Unready, &[Unknown, Unknown]));
    }

    #[test]
    fn node_that_cannot_even_reach_itself_gives_the_address_only_to_a_ready_peer() {
        let cases = [[Unknown, Unknown], [Down, Unready], [Unknown, Ready]];
        assert_eq!(cases.map(|peers| is_as_good_as(Unknown, &peers)), [true, true, false]);
    }
}
