//! Queries the fleet and the local server for a diagnosis. A failed query is also recorded as a
//! result.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, ListEventsRequest, Status};

use super::SkippedCheck;
use super::fleet::{Endpoint, Fleet, User};
use super::host::{HostInspection, HostProbes};
use crate::client::address::{self, host_and_port};
use crate::client::reach::{Connection, Reachability, addresses, health_and_metrics, reach};
use crate::client::{Session, renewal};
use crate::common_args::Globals;
use crate::context::{self, Context};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::show;

/// Response timeout per server, capped at a quarter of `--timeout` so that the diagnosis can finish
/// even if servers do not respond.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of cluster endpoints to probe.
const ENDPOINTS_MAX: usize = 32;

/// The data that `muster doctor` collects by querying the local server and the fleet.
pub(crate) struct Measurements {
    pub(crate) host: HostProbes,
    /// The data from the context's fleet, or the reason why it cannot be queried.
    pub(crate) fleet: Result<Fleet, NoContext>,
    /// A session for further requests to the servers that responded.
    pub(crate) session: Option<Session>,
}

/// The reason why no usable context is available.
#[derive(Debug)]
pub(crate) struct NoContext {
    pub(crate) failure: Failure,
    /// Whether the user configured a context, in a file or with a flag. If so, `muster doctor`
    /// reports the context as broken rather than absent.
    pub(crate) is_expected: bool,
}

/// The result of probing one server.
#[derive(Debug, Clone)]
pub(crate) struct ServerProbe {
    /// The server's admin API URL.
    pub(crate) url: String,
    pub(crate) reached: Reachability,
    pub(crate) answer: Result<Status, Failure>,
}

/// Queries the local server and every server of the fleet.
pub(crate) async fn probe_all(
    inspection: &HostInspection,
    globals: &Globals,
    environment: &Environment,
    now: Timestamp,
) -> Measurements {
    let host = probe_host(inspection).await;
    let (fleet, session) = match usable_context(globals, environment, now) {
        Ok(context) => {
            let (fleet, session) = Box::pin(probe_fleet(&context, globals.timeout, now)).await;
            (Ok(fleet), session)
        }
        Err(failure) => {
            let is_expected = context::is_context_expected(globals, environment);
            (Err(NoContext { failure, is_expected }), None)
        }
    };
    Measurements { host, fleet, session }
}

/// Loads the client context and validates its certificate and key, so that bad credentials are not
/// misreported as server failures.
fn usable_context(globals: &Globals, environment: &Environment, now: Timestamp) -> Result<Context, Failure> {
    let context = context::choose(globals, environment)?;
    renewal::reject_expired(&context, now)?;
    Session::from_context(&context, globals.timeout)?;
    Ok(context)
}

async fn probe_host(inspection: &HostInspection) -> HostProbes {
    let HostInspection::Server(host) = inspection else { return HostProbes::default() };
    let pages = health_and_metrics(&connect_address(host.http).to_string(), host.http.port()).await;
    // Another process may be listening on that port.
    let (health, metrics) = pages.ok().filter(|(health, _)| health.contains("readyz check ")).unzip();
    HostProbes { health, metrics, advertised: addresses(&host.advertised).await }
}

/// Returns the address for connecting to a local listener. A wildcard address maps to loopback.
fn connect_address(listens: SocketAddr) -> std::net::IpAddr {
    match listens {
        SocketAddr::V4(address) if address.ip().is_unspecified() => std::net::Ipv4Addr::LOCALHOST.into(),
        SocketAddr::V6(address) if address.ip().is_unspecified() => std::net::Ipv6Addr::LOCALHOST.into(),
        address => address.ip(),
    }
}

async fn probe_fleet(context: &Context, timeout: Option<Duration>, now: Timestamp) -> (Fleet, Option<Session>) {
    let within = timeout.map_or(PROBE_TIMEOUT, |limit| PROBE_TIMEOUT.min(limit / 4));
    let probe_servers =
        async |urls: Vec<String>| join_all(urls.into_iter().map(|url| probe_server(context, url, within))).await;
    let mut probed = probe_servers(context.all_servers()).await;
    let mut fleet = Fleet { now, user: user(context), ..Fleet::default() };
    fleet.status = best_status(&probed);
    // Also probe the servers that are not in the context yet.
    let servers = fleet.status.iter().flat_map(|status| &status.servers);
    let known = |urls: &[String]| urls.iter().any(|url| probed.iter().any(|probed| is_same(&probed.url, url)));
    let unknown = servers.filter(|server| !known(&server.user_urls)).filter_map(|server| server.user_urls.first());
    let unknown: Vec<String> = unknown.cloned().collect();
    probed.extend(probe_servers(unknown).await);
    let answering = probed.iter().filter(|probed| probed.answer.is_ok()).map(|probed| probed.url.clone());
    let answering = Context { servers: answering.collect(), learned: Vec::new(), ..context.clone() };
    fleet.probed = probed;
    let session = Session::from_context(&answering, timeout).ok().filter(|_| !answering.servers.is_empty());
    if let Some(session) = &session {
        fetch_lists(&mut fleet, session).await;
        if fleet.clusters.len() > ENDPOINTS_MAX {
            let why = format!("only the first {ENDPOINTS_MAX} clusters' endpoints were probed");
            fleet.skipped.push(SkippedCheck { about: "endpoints", why });
        }
        let clusters = fleet.clusters.iter().take(ENDPOINTS_MAX);
        fleet.endpoints = join_all(clusters.map(endpoint)).await.into_iter().flatten().collect();
    }
    (fleet, session)
}

/// Checks whether two URLs have the same host and port.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    match (address::parse(one), address::parse(other)) {
        (Ok(one), Ok(other)) => one == other,
        _ => false,
    }
}

fn user(context: &Context) -> User {
    let mode = std::fs::metadata(&context.key).map(|metadata| metadata.permissions().mode());
    User {
        // A sign-in always expires soon.
        certificate_end: renewal::certificate_expiry(context).filter(|_| !context.is_signed_in()),
        key: context.key.clone(),
        key_is_open: mode.is_ok_and(|mode| mode & 0o077 != 0),
    }
}

async fn probe_server(context: &Context, url: String, within: Duration) -> ServerProbe {
    let uri = match address::parse(&url) {
        Ok(uri) => uri,
        Err(failure) => {
            let reached =
                Reachability { addresses: Vec::new(), connection: Connection::NoAddress(failure.message.clone()) };
            return ServerProbe { url, reached, answer: Err(failure) };
        }
    };
    let (host, port) = host_and_port(&uri);
    let reached = reach(host, port).await;
    let answer = if reached.connection == Connection::Accepted {
        let only = Context { servers: vec![url.clone()], learned: Vec::new(), ..context.clone() };
        match Session::from_context(&only, Some(within)) {
            Ok(session) => session.status().await,
            Err(failure) => Err(failure),
        }
    } else {
        Err(Failure::new(Exit::Unreachable, "cannot connect to the server"))
    };
    ServerProbe { url, reached, answer }
}

/// Returns the status from a server that has quorum, or else from any server.
fn best_status(probed: &[ServerProbe]) -> Option<Status> {
    let statuses = || probed.iter().filter_map(|probed| probed.answer.as_ref().ok());
    statuses().find(|status| !status.stale).or_else(|| statuses().next()).cloned()
}

async fn fetch_lists(fleet: &mut Fleet, session: &Session) {
    let mut skipped = Vec::new();
    let mut missing = |about, failure: Failure| skipped.push(SkippedCheck { about, why: failure.message });
    if fleet.status.as_ref().is_some_and(|status| !status.stale) {
        match Box::pin(crate::verdict::fetch(session, None)).await {
            Ok((_, verdict)) => fleet.verdict = Some(verdict),
            Err(failure) => missing("problems", failure),
        }
    }
    match session.clusters("").await {
        Ok(list) => fleet.clusters = list,
        Err(failure) => missing("clusters", failure),
    }
    match session.nodes_in("").await {
        Ok(list) => fleet.nodes = list,
        Err(failure) => missing("machines", failure),
    }
    match session.events(&ListEventsRequest::default()).await {
        Ok(events) => fleet.events = events,
        Err(failure) => missing("events", failure),
    }
    fleet.skipped = skipped;
}

async fn endpoint(cluster: &Cluster) -> Option<Endpoint> {
    let spec = show::spec(cluster);
    let uri = address::parse(&show::endpoint(cluster)).ok()?;
    let (host, port) = host_and_port(&uri);
    let reached = reach(host, port).await;
    Some(Endpoint { cluster: spec.name, host: host.to_owned(), port, initialised: cluster.initialised, reached })
}
