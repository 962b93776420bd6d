//! Opens a TLS connection to an API server or an etcd member, directly or through a tunnel.
//!
//! The route is chosen for each connection: the direct addresses get a head start, and the first
//! successful handshake wins. No address is trusted. On either route, the peer must present a
//! certificate from the cluster's CA, so neither an agent nor a forwarding server can read the
//! traffic.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{FutureExt as _, StreamExt as _, future::select_ok, stream::FuturesUnordered};
use muster_common::errors::causes;
use muster_kubeadm::endpoint::Endpoint;
use muster_model::claim;
use muster_proto::{
    join::v1::TunnelTarget,
    tunnel::{OpenError, Tunnel},
};
use muster_state::{
    NodeId,
    record::{Cluster, Node},
};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite, DuplexStream},
    time::{sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::context::Server;

/// The timeout of a direct connection, including TLS.
const DIRECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for acquiring and opening a tunnel through an agent. The TLS handshake through the
/// tunnel has its own timeout of the same length.
const TUNNEL_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for which only direct addresses are tried before a tunnel is also tried.
const HEAD_START: Duration = Duration::from_millis(300);
/// The size in bytes of the buffer between a TLS connection and the agent tunnel that carries it,
/// in each direction.
const BUFFER_BYTES: usize = 32 * 1024;
/// The maximum number of addresses to try per machine. A machine may report hundreds, and its
/// advertised address is among the first.
const ADDRESSES_MAX: usize = 3;

/// An address of an API server or an etcd member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    /// The DNS name or IP address, without brackets. The peer's certificate must be valid for it.
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Target {
    /// Returns the address of an endpoint.
    pub(super) fn from_endpoint(endpoint: &Endpoint) -> Self {
        Self { host: endpoint.host(), port: endpoint.port() }
    }

    /// Parses `HOST:PORT`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        text.parse().ok().as_ref().map(Self::from_endpoint)
    }

    /// Formats the address as `HOST:PORT`.
    pub(super) fn authority(&self) -> String {
        muster_dial::authority(&self.host, self.port)
    }
}

/// The ways to connect to one API server, etcd member or control plane endpoint: directly, or
/// through a node's agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Destination {
    /// The name of the node that hosts the destination, or empty if unknown.
    pub(crate) node_name: String,
    pub(crate) direct: Vec<Target>,
    /// The name for which a directly connected peer's certificate must be valid, if not its host.
    pub(super) certificate_name: Option<&'static str>,
    pub(super) tunnel: Option<TunnelRoute>,
}

/// A way to reach a service by having a node's agent relay the connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TunnelRoute {
    pub(crate) node: NodeId,
    pub(crate) target: TunnelTarget,
    /// The name for which the peer's certificate must be valid.
    pub(super) server_name: String,
}

impl Destination {
    /// Creates a destination that only has a direct route.
    pub(crate) fn at(target: Target) -> Self {
        Self { direct: vec![target], ..Self::default() }
    }

    /// Creates the destination for a service on a control-plane node. Direct connections go to
    /// `port`. Connections that the node's agent relays go to `target`, and expect a certificate
    /// for `server_name`.
    pub(crate) fn on(cluster: &Cluster, node: &Node, port: u16, target: TunnelTarget, server_name: &str) -> Self {
        let declared = node.placement().and_then(|location| cluster.spec.named_node(&location.name));
        let declared = declared.into_iter().flat_map(|(_, named)| named.addresses());
        let mut direct = Vec::new();
        for address in declared.chain(node.facts.addresses.iter().filter_map(|address| address.parse().ok())) {
            let target = Target { host: address.to_string(), port };
            if !direct.contains(&target) && direct.len() < ADDRESSES_MAX {
                direct.push(target);
            }
        }
        let route = || TunnelRoute { node: node.id.clone(), target, server_name: server_name.to_owned() };
        Self { node_name: node.label(), direct, certificate_name: None, tunnel: node.offers_tunnel().then(route) }
    }
}

/// What a failed connection reveals about the peer. The variants are ordered from least to most
/// informative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// The connection failure says nothing about the peer, because the network path may be at
    /// fault.
    None,
    /// The peer presented a certificate that was rejected.
    Untrusted,
    /// The peer is down: even the agent on its machine could not connect.
    Down,
}

/// The error returned when a connection cannot be established.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct ConnectError {
    pub(super) evidence: Evidence,
    pub(crate) message: String,
}

impl ConnectError {
    pub(super) fn unreachable(message: String) -> Self {
        Self { evidence: Evidence::None, message }
    }

    fn from_tls(location: &str, error: &(dyn std::error::Error + 'static)) -> Self {
        let is_rejected =
            causes(error).any(|it| matches!(it.downcast_ref(), Some(rustls::Error::InvalidCertificate(_))));
        Self {
            evidence: if is_rejected { Evidence::Untrusted } else { Evidence::None },
            message: format!("{location}: {error}"),
        }
    }

    /// Merges the errors that have the most informative [`Evidence`] into one.
    pub(super) fn combine(errors: &[Self]) -> Self {
        let Some(evidence) = errors.iter().map(|error| error.evidence).max() else {
            return Self::unreachable(
                "cannot connect: no address is known, and no agent is connected to provide a \
                tunnel"
                    .to_owned(),
            );
        };
        let best = errors.iter().filter(|error| error.evidence == evidence).map(|error| error.message.as_str());
        let distinct: BTreeSet<_> = best.collect();
        Self { evidence, message: Vec::from_iter(distinct).join("; ") }
    }
}

/// A bidirectional byte stream.
pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// An established TLS connection.
pub(super) struct Stream {
    pub(super) io: Box<dyn Io>,
    pub(super) is_http2: bool,
    /// A description of the route: `directly to HOST:PORT` or `through the agent of NODE`.
    pub(crate) route: String,
}

impl Stream {
    fn new(tls: TlsStream<impl Io + 'static>, route: String) -> Self {
        Self { is_http2: tls.get_ref().1.alpn_protocol() == Some(muster_trust::ALPN_H2), io: Box::new(tls), route }
    }
}

/// Connects to destinations with one TLS configuration.
#[derive(Clone)]
pub(super) struct Dialer {
    pub(super) tls: TlsConnector,
    /// The Muster server that provides tunnels. `None` before a cluster is imported, when only
    /// direct routes exist.
    pub(crate) server: Option<Server>,
}

impl Dialer {
    /// Connects by the first route that works.
    pub(super) async fn dial(&self, destination: &Destination) -> Result<Stream, ConnectError> {
        let directly = |target| self.directly(target, destination.certificate_name).boxed();
        let mut attempts: FuturesUnordered<_> = destination.direct.iter().map(directly).collect();
        let mut tunnel = destination.tunnel.as_ref().zip(self.server.as_ref());
        let (mut head_start, mut errors) = (std::pin::pin!(sleep(HEAD_START)), Vec::new());
        loop {
            if let Some((route, server)) = tunnel.take_if(|_| attempts.is_empty() || head_start.is_elapsed()) {
                attempts.push(self.through(server, route, &destination.node_name).boxed());
            }
            tokio::select! {
                attempt = attempts.next() => match attempt {
                    Some(Ok(stream)) => return Ok(stream),
                    Some(Err(error)) if error.evidence == Evidence::Down => return Err(error),
                    Some(Err(error)) => errors.push(error),
                    None => return Err(ConnectError::combine(&errors)),
                },
                () = &mut head_start, if tunnel.is_some() => {}
            }
        }
    }

    async fn directly(&self, target: &Target, certificate_name: Option<&str>) -> Result<Stream, ConnectError> {
        let (location, address) = (format!("{} port {}", target.host, target.port), target.authority());
        let name = ServerName::try_from(certificate_name.unwrap_or(&target.host).to_owned())
            .map_err(|error| ConnectError::from_tls(&location, &error))?;
        let tls = muster_dial::tls(&address, name, &self.tls, DIRECT_TIMEOUT).await;
        Ok(Stream::new(
            tls.map_err(|error| ConnectError::from_tls(&location, &error))?,
            format!("directly to {address}"),
        ))
    }

    async fn through(&self, server: &Server, route: &TunnelRoute, node_name: &str) -> Result<Stream, ConnectError> {
        let location = format!("through the agent of {node_name}");
        let name =
            ServerName::try_from(route.server_name.clone()).map_err(|it| ConnectError::from_tls(&location, &it))?;
        let io = open_tunnel(server, &route.node, node_name, route.target).await?;
        match timeout(TUNNEL_TIMEOUT, self.tls.connect(name, io)).await {
            Ok(Ok(tls)) => Ok(Stream::new(tls, location)),
            Ok(Err(error)) => Err(ConnectError::from_tls(&location, &error)),
            Err(_) => Err(ConnectError::unreachable(format!("{location}: the TLS handshake timed out"))),
        }
    }
}

/// Opens a tunnel through the agent of `node`. It closes when the returned stream is dropped.
pub(crate) async fn open_tunnel(
    server: &Server,
    node: &NodeId,
    node_name: &str,
    target: TunnelTarget,
) -> Result<DuplexStream, ConnectError> {
    let open = async {
        loop {
            let Some(mut tunnel) = claim_tunnel(server, node).await else { return Err(OpenError::Closed) };
            match tunnel.open(target).await {
                // The agent has replaced this tunnel with a new one, so claim again.
                Err(OpenError::Closed) => {}
                opened => return opened.map(|()| tunnel),
            }
        }
    };
    let mut tunnel = match timeout(TUNNEL_TIMEOUT, open).await {
        Ok(Ok(tunnel)) => tunnel,
        Ok(Err(OpenError::Target(error))) => {
            let evidence =
                if error.starts_with("the etcd tunnel is disabled") { Evidence::None } else { Evidence::Down };
            return Err(ConnectError { evidence, message: claim::quote(&format!("on {node_name}"), &error) });
        }
        Ok(Err(OpenError::Closed)) | Err(_) => {
            return Err(ConnectError::unreachable(format!("no tunnel is available from the agent of {node_name}")));
        }
    };
    // Do not log the other targets: probes open them every few seconds.
    if matches!(target, TunnelTarget::ApiServer | TunnelTarget::Etcd) {
        tracing::info!(%node, to = target.as_str_name(), "opened a tunnel");
    }
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    tokio::spawn(async move { tunnel.copy(far).await });
    Ok(near)
}

/// Acquires a tunnel, a stream over which the node's agent relays a connection. Asks every Raft
/// voter for it, because the agent may just have reconnected to a different server.
async fn claim_tunnel(server: &Server, node: &NodeId) -> Option<Tunnel> {
    let attached = server.store.read(|state| state.nodes.get(node)?.attached).map(|at| at.server);
    let voters = server.store.status().members.into_iter().filter(|(_, member)| member.voter);
    let claims = voters.map(|(id, member)| {
        async move {
            if attached != Some(id) {
                sleep(HEAD_START).await;
            }
            if id == server.id {
                return server.sessions.claim_tunnel(node).await.ok_or(());
            }
            server.peers.claim_tunnel(id, &member.peer, node).await.map_err(|error| {
                tracing::debug!(server = id, %node, %error, "failed to claim a tunnel from a peer server");
            })
        }
        .boxed()
    });
    let claims: Vec<_> = claims.collect();
    if claims.is_empty() {
        return None;
    }
    select_ok(claims).await.ok().map(|(tunnel, _)| tunnel)
}
