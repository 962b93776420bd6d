//! One listener per role, each with its own anchors, limits and services.

pub mod memory;

use std::{net::IpAddr, sync::Arc, time::Duration};

use hyper_util::rt::{TokioExecutor, TokioTimer};
use muster_proto::{
    admin::v1::admin_service_server::AdminServiceServer,
    enrolment::v1::enrolment_service_server::EnrolmentServiceServer, join::v1::join_service_server::JoinServiceServer,
};
use muster_state::Digest;
use muster_trust::{IdentityCell, Pin, Role, https_config, server_config_with};
use rustls::server::ResolvesServerCert;
use tokio::net::TcpListener;
use tokio_stream::{Stream, StreamExt as _};
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected as _;
use tower::Layer as _;

use crate::{
    api::{
        access::Listener,
        admin::Admin,
        enrolment::Enrolment,
        fleet_clock::FleetClock,
        http2,
        inside::{Inside, Operators},
        join::Join,
        listener::{Accepted, Limits, accept},
        middleware::{self, Grpc, Guarded},
    },
    dashboard::{self, Desk},
    discovery,
    operations::{Server, discovery_file::DiscoveryFiles},
    sign_in::SignIn,
    web::{certificate::WebCertificate, grpc::GrpcMetrics},
};

/// Limits for unknown machines. A whole rack behind one address may boot at once, and wait hours
/// for an operator.
const ENROLMENT: Limits = Limits { connections: 16_000, per_network: 2_048, idle: Some(IDLE_MAX) };
/// Limits for nodes. Each holds one connection, or two during a renewal. A site of 4,000 may share
/// one address, but no single address can take all slots.
const NODES: Limits = Limits { connections: 24_000, per_network: 8_000, idle: Some(IDLE_MAX) };
/// People and pipelines.
const OPERATORS: Limits = Limits { connections: 512, per_network: 256, idle: Some(IDLE_MAX) };
/// Machines without an agent, which fetch one file each, within seconds. A rack may stand behind
/// one address.
const DISCOVERY: Limits = Limits { connections: 4_096, per_network: 512, idle: None };
/// Operators' browsers, each with a handful of connections; a site may stand behind one address.
const BROWSERS: Limits = Limits { connections: 512, per_network: 128, idle: None };
/// How long a connection may be open without an active call. Clients connect only when they have a
/// request; agents and watches keep a call open.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// Messages from unknown machines: the largest facts and CSR that the state takes are 24 KiB,
/// signatures and keys less than one.
const FROM_STRANGERS_MAX: usize = 32 * 1024;
/// Messages from agents: a CSR, facts and a page of log lines fit many times.
const FROM_AGENTS_MAX: usize = 256 * 1024;
/// Messages from operators: an imported PKI and a cluster file with thousands of named nodes.
const FROM_OPERATORS_MAX: usize = 4 * 1024 * 1024;
/// Messages to agents: an instruction with its payloads; tonic's own default is no limit.
const TO_AGENTS_MAX: usize = 16 * 1024 * 1024;
/// Messages to operators: a list of ten thousand nodes with their facts and steps is about 30 MiB,
/// and the command line takes as much as this.
const TO_OPERATORS_MAX: usize = 64 * 1024 * 1024;
/// A peer that disappears silently is noticed within the keep-alive interval plus its timeout.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Concurrent calls per operator connection. The command line needs only a few.
const OPERATORS_CALLS: u32 = 32;
/// Concurrent calls per node connection: its stream, and a renewal.
const MACHINES_CALLS: u32 = 2;
/// Concurrent calls per connection of an unknown machine: one enrolment.
const STRANGERS_CALLS: u32 = 1;
/// The HTTP/2 flow-control window for machines, per stream and per connection. It is small because
/// ten thousand of them may all be hostile.
const MACHINES_WINDOW_BYTES: u32 = 64 * 1024;
/// Bytes of headers: ours are small.
const HEADERS_MAX: u32 = 8 * 1024;

/// The sockets for machines.
pub(super) struct Machines {
    pub(super) enrolment: TcpListener,
    pub(super) nodes: TcpListener,
}

/// All sockets except the one for other servers.
pub(super) struct Sockets {
    pub(super) machines: Machines,
    pub(super) operators: TcpListener,
    pub(super) discovery: Option<Web>,
    pub(super) dashboard: Option<TcpListener>,
}

/// The socket from which stock kubeadm fetches discovery files.
pub(super) struct Web {
    pub(super) socket: TcpListener,
    /// The operator's own certificate. Without it, the server's fleet certificate is used.
    pub(super) certificate: Option<Arc<WebCertificate>>,
}

/// What listeners have in common.
pub(super) struct Listen<'a> {
    pub(super) server: &'a Server,
    pub(super) identity: Arc<IdentityCell>,
    pub(super) shutdown: &'a CancellationToken,
}

impl Listen<'_> {
    /// Starts the listener for operators. Most calls wait until `serves` is cancelled. The future
    /// ends when the listener has drained.
    pub(super) fn to_operators(
        &self,
        socket: TcpListener,
        serves: &CancellationToken,
    ) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        self.listen(Listener::Operators, socket, OPERATORS, self.for_operators(serves))
    }

    fn for_operators(&self, serves: &CancellationToken) -> Operators {
        let admin = AdminServiceServer::new(Admin { server: self.server.clone() })
            .max_decoding_message_size(FROM_OPERATORS_MAX)
            .max_encoding_message_size(TO_OPERATORS_MAX);
        middleware::guard_operators(admin, self.server.clone(), serves.clone())
    }

    /// Starts the listener for operators' browsers, whose calls wait like those of
    /// [`Listen::to_operators`]; the future ends when it has drained.
    pub(super) fn to_browsers(
        &self,
        socket: TcpListener,
        sign_in: Arc<SignIn>,
        serves: &CancellationToken,
    ) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let certificate = sign_in.certificate().clone();
        let tls = Arc::new(https_config(certificate.clone())?);
        let incoming = with_address(accept(socket, tls, BROWSERS, self.shutdown.clone()));
        let desk = Desk::new(self.server.clone(), sign_in, Inside::new(self.for_operators(serves)));
        let (stop, served) = (self.shutdown.clone(), dashboard::serve(incoming, desk, self.shutdown.clone()));
        Ok(async {
            tokio::join!(served, certificate.follow(stop));
        })
    }

    /// Starts the listeners for machines; the future ends when they have drained.
    pub(super) fn to_machines(&self, sockets: Machines) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let enrolment = EnrolmentServiceServer::new(Enrolment::new(self.server.clone()))
            .max_decoding_message_size(FROM_STRANGERS_MAX)
            .max_encoding_message_size(TO_AGENTS_MAX);
        let join = JoinServiceServer::new(Join { server: Arc::new(self.server.clone()) })
            .max_decoding_message_size(FROM_AGENTS_MAX)
            .max_encoding_message_size(TO_AGENTS_MAX);
        let enrolment = middleware::guard(enrolment, Listener::Enrolment);
        let join = middleware::guard(join, Listener::Nodes);
        let enrolment = self.listen(Listener::Enrolment, sockets.enrolment, ENROLMENT, enrolment)?;
        let nodes = self.listen(Listener::Nodes, sockets.nodes, NODES, join)?;
        Ok(async move {
            tokio::join!(enrolment, nodes);
        })
    }

    /// Starts the listener for machines without an agent; the future ends when it has drained.
    pub(super) fn to_kubeadm(&self, web: Web) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let shown: Arc<dyn ResolvesServerCert> = match &web.certificate {
            Some(certificate) => certificate.clone(),
            None => self.identity.clone(),
        };
        let tls = Arc::new(https_config(shown)?);
        let incoming = with_address(accept(web.socket, tls, DISCOVERY, self.shutdown.clone()));
        let served = discovery::serve(incoming, DiscoveryFiles::new(self.server.clone()), self.shutdown.clone());
        let stop = self.shutdown.clone();
        let followed = async {
            if let Some(certificate) = web.certificate {
                certificate.follow(stop).await
            }
        };
        Ok(async {
            tokio::join!(served, followed);
        })
    }

    fn listen<S: Grpc>(
        &self,
        listener: Listener,
        socket: TcpListener,
        limits: Limits,
        service: Guarded<S>,
    ) -> anyhow::Result<impl Future<Output = ()> + use<S>> {
        let role = match listener {
            Listener::Enrolment => None,
            Listener::Nodes => Some(Role::Node),
            Listener::Operators => Some(Role::Operator),
            Listener::Peers => Some(Role::Server),
        };
        let ledger = self.server.ledger.clone();
        // The anchors come from the same state, and only voters can add a certificate to it.
        let is_recorded = move |key: &Pin, chain: [&[u8]; 2]| {
            listener == Listener::Nodes && ledger.read(|state| state.has_issued(&Digest(*key.as_bytes()), chain))
        };
        let verifier = role.map(|role| self.server.anchors.caller_verifier(role, is_recorded));
        let mut tls = server_config_with(self.identity.clone(), verifier)?;
        tls.time_provider = Arc::new(FleetClock(self.server.ledger.clone()));
        // A socket wakes the runtime that has made it, and that was the one of the log.
        let socket = TcpListener::from_std(socket.into_std()?)?;
        let incoming = accept(socket, Arc::new(tls), limits, self.shutdown.clone());
        let (stop, is_machines) = (self.shutdown.clone(), listener != Listener::Operators);
        let calls = match listener {
            Listener::Enrolment => STRANGERS_CALLS,
            Listener::Nodes | Listener::Peers => MACHINES_CALLS,
            Listener::Operators => OPERATORS_CALLS,
        };
        let window = is_machines.then_some(MACHINES_WINDOW_BYTES);
        let mut settings = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        settings
            .timer(TokioTimer::new())
            .max_concurrent_streams(calls)
            .initial_stream_window_size(window)
            .initial_connection_window_size(window)
            .keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .max_header_list_size(HEADERS_MAX)
            // gRPC has no use for it.
            .auto_date_header(false);
        Ok(http2::serve(incoming, settings, GrpcMetrics::of_contracts().layer(service), stop))
    }
}

fn with_address(
    accepted: impl Stream<Item = std::io::Result<Accepted>> + Unpin,
) -> impl Stream<Item = (Accepted, IpAddr)> + Unpin {
    accepted.filter_map(|accepted| {
        let accepted = accepted.ok()?;
        let from = accepted.connect_info().remote.ip();
        Some((accepted, from))
    })
}
