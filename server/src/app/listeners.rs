//! The server's listeners. Each serves one kind of client and has its own trust anchors, limits and
//! services.

pub mod memory;

use std::{net::IpAddr, sync::Arc, time::Duration};

use muster_proto::{
    admin::services,
    enrolment::v1::{enrolment_service_server::EnrolmentServiceServer, sign_in_service_server::SignInServiceServer},
    join::v1::join_service_server::JoinServiceServer,
};
use muster_trust::{IdentityCell, Role, https_config, server_config_with};
use rustls::server::ResolvesServerCert;
use tokio::net::TcpListener;
use tokio_stream::{Stream, StreamExt as _};
use tokio_util::sync::CancellationToken;
use tonic::{service::Routes, transport::server::Connected as _};

use crate::{
    api::{
        access::Listener,
        admin::Admin,
        fleet_clock::FleetClock,
        in_process_client::InProcessClient,
        limiter::{ADMIN_PORT_CONNECTIONS, Limiter, NODE_POOL, REQUEST_BYTES_MAX},
        listener::{Accepted, Limits, accept},
        middleware::{self, Grpc, Guarded},
        standard_services,
    },
    context::Server,
    dashboard::{self, DashboardSessions},
    discovery,
    enrolment::api::Enrolment,
    join::{api::Join, discovery_file::DiscoveryFiles},
    oidc::api::SignInApi,
    sign_in::SignIn,
    telemetry::grpc::GrpcMetrics,
    web::certificate::WebCertificate,
};

/// Connection limits for the enrolment listener. They are high because many machines may share one
/// IP address and wait hours for approval.
const ENROLMENT: Limits = Limits { connections: 16_000, per_network: 2_048, idle: Some(IDLE_MAX) };
/// Connection limits for the listener that agents use. The per-address limit allows 4,000 nodes
/// behind one IP address, with 2 connections each.
const NODES: Limits = Limits { connections: NODE_POOL.all, per_network: 8_000, idle: Some(IDLE_MAX) };
/// Connection limits for the admin API. They exceed the limiter's pools, so that only the limiter refuses
/// connections: it knows their users, who may share an address.
const USERS: Limits = Limits { connections: USERS_CONNECTIONS, per_network: USERS_CONNECTIONS, idle: Some(IDLE_MAX) };
/// The connections in the limiter's pools, and those that it has yet to see.
const USERS_CONNECTIONS: usize = ADMIN_PORT_CONNECTIONS + 1_024;
/// Connection limits for the listener that serves kubeadm discovery files. Many machines may share
/// one IP address.
const DISCOVERY: Limits = Limits { connections: 4_096, per_network: 512, idle: None };
/// Connection limits for the web dashboard. Each browser opens several connections, and many
/// browsers may share one IP address.
const BROWSERS: Limits = Limits { connections: 512, per_network: 128, idle: None };
/// The time after which a connection with no RPC in progress is closed.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// The maximum size of an enrolment message, in bytes. It allows 24 KiB for the machine's hardware
/// facts and CSR, plus signatures and keys.
const ENROLMENT_MESSAGE_MAX: usize = 32 * 1024;
/// The maximum size of a message from an agent, in bytes. It is far larger than any normal message.
const FROM_AGENTS_MAX: usize = 256 * 1024;
/// The maximum size of a message to an agent. It fits the agent's list of jobs with their payloads.
/// tonic has no default limit.
const TO_AGENTS_MAX: usize = 16 * 1024 * 1024;
/// The maximum size of a message to a user, which matches the CLI's limit. A list of 10,000 nodes
/// with their facts and join steps is about 30 MiB.
const TO_USERS_MAX: usize = 64 * 1024 * 1024;
/// The HTTP/2 ping interval. A peer that disappears silently is noticed within this interval plus
/// the keep-alive timeout.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum concurrent calls per user connection. The CLI needs only a few.
const USERS_CALLS: u32 = 32;
/// The maximum number of concurrent calls per node connection: the agent's long-lived stream and
/// one certificate renewal.
const MACHINES_CALLS: u32 = 2;
/// The maximum concurrent calls per connection of an unapproved machine: one enrolment.
const ENROLMENT_CALLS: u32 = 1;
/// The HTTP/2 flow-control window for connections from machines, in bytes, per stream and per
/// connection. It is small to bound memory use even if 10,000 machines are malicious.
const MACHINES_WINDOW_BYTES: u32 = 64 * 1024;
/// The maximum size of request headers in bytes.
const HEADERS_MAX: u32 = 8 * 1024;
/// The maximum number of streams per connection that the server resets for protocol errors before
/// it closes the connection (RUSTSEC-2024-0003). This is hyper's default, which tonic disables.
const ERROR_RESETS_MAX: usize = 1_024;

/// The sockets of the enrolment and node listeners.
pub(super) struct Machines {
    pub(super) enrolment: TcpListener,
    pub(super) nodes: TcpListener,
}

/// The sockets of all listeners that serve clients, as opposed to other Muster servers.
pub(super) struct Sockets {
    pub(super) machines: Machines,
    pub(super) users: TcpListener,
    pub(super) discovery: Option<Web>,
    pub(super) dashboard: Option<TcpListener>,
}

/// The socket and certificate of the HTTPS listener from which kubeadm fetches discovery files.
pub(super) struct Web {
    pub(super) socket: TcpListener,
    /// The user-supplied web certificate. If absent, the server's fleet certificate is used.
    pub(super) certificate: Option<Arc<WebCertificate>>,
}

/// The state shared by all listeners.
pub(super) struct Listen<'a> {
    pub(super) server: &'a Server,
    pub(super) identity: Arc<IdentityCell>,
    pub(super) limiter: Arc<Limiter>,
    pub(super) shutdown: &'a CancellationToken,
}

impl Listen<'_> {
    /// Starts the admin API listener. The returned future completes when the listener has drained.
    ///
    /// Most RPCs block until the server is ready. The caller signals readiness by cancelling
    /// `serves`.
    pub(super) fn to_users(
        &self,
        socket: TcpListener,
        serves: &CancellationToken,
    ) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let routes = standard_services::add(self.admin_routes(), self.server.clone(), serves.clone())?;
        self.listen(Listener::Users, socket, USERS, self.for_users(routes, serves))
    }

    fn admin_routes(&self) -> Routes {
        services::routes(Admin { server: self.server.clone() }, REQUEST_BYTES_MAX, TO_USERS_MAX)
    }

    fn for_users(&self, routes: Routes, serves: &CancellationToken) -> Guarded<Routes> {
        middleware::guard_users(routes.prepare(), self.server.clone(), self.limiter.clone(), serves.clone())
    }

    /// Starts the dashboard listener. As with [`Listen::to_users`], calls wait until the server is
    /// ready. The returned future completes when the listener has drained.
    pub(super) fn to_browsers(
        &self,
        socket: TcpListener,
        sign_in: Arc<SignIn>,
        serves: &CancellationToken,
    ) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let certificate = sign_in.certificate().clone();
        let tls = Arc::new(https_config(certificate.clone())?);
        let incoming = with_address(accept(socket, tls, BROWSERS, self.shutdown.clone()));
        let dashboard_sessions = DashboardSessions::new(
            self.server.clone(),
            sign_in,
            InProcessClient::new(self.for_users(self.admin_routes(), serves)),
        );
        let (stop, served) =
            (self.shutdown.clone(), dashboard::serve(incoming, dashboard_sessions, self.shutdown.clone()));
        Ok(async {
            tokio::join!(served, certificate.reload_periodically(stop));
        })
    }

    /// Starts the enrolment and node listeners. The returned future completes when both have
    /// drained.
    pub(super) fn to_machines(&self, sockets: Machines) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let enrolment = EnrolmentServiceServer::new(Enrolment::new(self.server.clone()))
            .max_decoding_message_size(ENROLMENT_MESSAGE_MAX)
            .max_encoding_message_size(TO_AGENTS_MAX);
        let join = JoinServiceServer::new(Join { server: Arc::new(self.server.clone()) })
            .max_decoding_message_size(FROM_AGENTS_MAX)
            .max_encoding_message_size(TO_AGENTS_MAX);
        let sign_in =
            SignInServiceServer::new(SignInApi(self.server.clone())).max_decoding_message_size(ENROLMENT_MESSAGE_MAX);
        let enrolment = middleware::guard(Routes::new(enrolment).add_service(sign_in).prepare(), Listener::Enrolment);
        let join = middleware::guard(join, Listener::Nodes);
        let enrolment = self.listen(Listener::Enrolment, sockets.enrolment, ENROLMENT, enrolment)?;
        let nodes = self.listen(Listener::Nodes, sockets.nodes, NODES, join)?;
        Ok(async move {
            tokio::join!(enrolment, nodes);
        })
    }

    /// Starts the discovery listener for agentless machines. The returned future completes when it
    /// has drained.
    pub(super) fn to_kubeadm(&self, web: Web) -> anyhow::Result<impl Future<Output = ()> + use<>> {
        let resolver: Arc<dyn ResolvesServerCert> = match &web.certificate {
            Some(certificate) => certificate.clone(),
            None => self.identity.clone(),
        };
        let tls = Arc::new(https_config(resolver)?);
        let incoming = with_address(accept(web.socket, tls, DISCOVERY, self.shutdown.clone()));
        let served = discovery::serve(incoming, DiscoveryFiles::new(self.server.clone()), self.shutdown.clone());
        let stop = self.shutdown.clone();
        let followed = async {
            if let Some(certificate) = web.certificate {
                certificate.reload_periodically(stop).await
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
            Listener::Users => Some(Role::User),
            Listener::Peers => Some(Role::Server),
        };
        let verifier = role.map(|role| self.server.anchors.caller_verifier(role));
        let mut tls = server_config_with(self.identity.clone(), verifier)?;
        tls.time_provider = Arc::new(FleetClock(self.server.store.clone()));
        // Re-register the socket with the work runtime. It was created on the main runtime, and
        // would wake that one.
        let socket = TcpListener::from_std(socket.into_std()?)?;
        let (guarded, limiter) = (service.clone(), self.limiter.clone());
        let incoming = accept(socket, Arc::new(tls), limits, self.shutdown.clone())
            .filter_map(move |accepted| accepted.map(|it| guarded.admit(&limiter, it)).transpose());
        let (stop, is_machines) = (self.shutdown.clone(), listener != Listener::Users);
        let calls = match listener {
            Listener::Enrolment => ENROLMENT_CALLS,
            Listener::Nodes | Listener::Peers => MACHINES_CALLS,
            Listener::Users => USERS_CALLS,
        };
        let window = is_machines.then_some(MACHINES_WINDOW_BYTES);
        // tonic applies `grpc-timeout` until the response headers are sent. On expiry it drops the
        // handler's future, as it does when the client disconnects.
        let served = tonic::transport::Server::builder()
            .max_concurrent_streams(calls)
            .initial_stream_window_size(window)
            .initial_connection_window_size(window)
            .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
            .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
            .http2_max_header_list_size(HEADERS_MAX)
            .http2_max_local_error_reset_streams(Some(ERROR_RESETS_MAX))
            .layer(GrpcMetrics::from_descriptors())
            .serve_with_incoming_shutdown(service, incoming, stop.cancelled_owned());
        Ok(async move {
            if let Err(err) = served.await {
                tracing::error!(?listener, %err, "gRPC listener failed");
            }
        })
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
