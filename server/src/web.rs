//! The public plain-HTTP listener: `/livez`, `/readyz`, `/healthz`, `/metrics` and any routes that
//! the caller adds. It never exposes secrets or machine names.
//!
//! [`health`] has the liveness and readiness checks. `connection` serves HTTP on one connection, also
//! for `discovery` and `dashboard`, which add a [`certificate`]. All listeners use
//! [`connection_limits`].
//!
//! This listener intentionally has no TLS or authentication. Endpoints that need the caller's
//! identity belong on another listener, and pages that show names belong in `dashboard`.

pub mod certificate;
pub(crate) mod connection;
pub mod connection_limits;
pub mod health;
#[cfg(test)]
mod tests;
mod write_timeout;

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{RawQuery, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::{HeaderValue, StatusCode, header};
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;

use connection::{GRACE, serve_connection};
use connection_limits::{ConnectionSlot, ConnectionSlots};
pub use health::{Check, Health, HealthReporter};

/// Maximum number of open connections, including those that have not sent a request yet.
pub(crate) const OPEN_MAX: usize = 16_384;
/// Maximum open connections from one network.
const OPEN_PER_NETWORK_MAX: usize = 4_096;
/// Maximum number of active connections, which are those that have sent a request. Enough for
/// Prometheus scrapers plus many machines that download at once after a power cut.
pub(crate) const CONNECTIONS_MAX: usize = 4_096;
/// Maximum number of active connections (those that have sent a request) from one client network.
/// Prevents one host from using up all connections and failing the load balancer's health checks.
const CONNECTIONS_PER_NETWORK_MAX: usize = 256;
/// How often histogram samples are aggregated. Otherwise they would pile up until the next scrape.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
/// Name of the readiness check that fails on every server while there is no quorum. Load balancers
/// should skip it with `?exclude=quorum`; otherwise they would take all servers out of rotation,
/// although agent connections keep working without a quorum.
pub const QUORUM: &str = "quorum";
/// Pause after a failed `accept`, which usually means that file descriptors ran out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves health checks, metrics and `pages` on `listener` until `shutdown`. In-flight responses
/// then get 2 seconds to finish.
pub async fn serve(
    listener: TcpListener,
    health: Health,
    metrics: PrometheusHandle,
    pages: Router,
    shutdown: CancellationToken,
) {
    let router = router(health, metrics.clone()).merge(pages);
    let limiter = ConnectionLimiter::new();
    let mut connections = JoinSet::new();
    let mut upkeep = interval(UPKEEP_INTERVAL);
    upkeep.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = shutdown.cancelled() => break,
            _ = upkeep.tick() => metrics.run_upkeep(),
            Some(_) = connections.join_next() => {}
            connection = limiter.next(&listener, &router, &shutdown) => {
                connections.spawn(connection);
            }
        }
    }
    drop(listener);
    // Connections that are still open after the grace period are aborted with the set.
    let _ = timeout(GRACE, async { while connections.join_next().await.is_some() {} }).await;
}

/// Serves only `/readyz`, over plain HTTP, until the future is dropped. Used on a TLS listener
/// whose key is not available yet, so that clients can see why the server is not ready.
pub async fn serve_readiness_only(listener: &TcpListener, health: &Health) -> Infallible {
    let health = health.clone();
    let router = Router::new().route("/readyz", get(move |query| health_response("readyz", health.readiness(), query)));
    let (limiter, never) = (ConnectionLimiter::new(), CancellationToken::new());
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            connection = limiter.next(listener, &router, &never) => {
                connections.spawn(connection);
            }
        }
    }
}

/// The connection limits of a listener.
struct ConnectionLimiter {
    open: ConnectionSlots,
    /// The active connections for `/boot`, and those for all other paths. They are limited separately,
    /// so that downloads cannot fail a health check.
    active: Arc<[ConnectionSlots; 2]>,
}

impl ConnectionLimiter {
    pub(crate) fn new() -> Self {
        let active = [(); 2].map(|()| ConnectionSlots::new(CONNECTIONS_MAX, CONNECTIONS_PER_NETWORK_MAX));
        Self { open: ConnectionSlots::new(OPEN_MAX, OPEN_PER_NETWORK_MAX), active: Arc::new(active) }
    }

    /// Accepts the next connection that is within the limits, and closes the others at once.
    /// Returns the future that serves it.
    async fn next(
        &self,
        listener: &TcpListener,
        router: &Router,
        shutdown: &CancellationToken,
    ) -> impl Future<Output = ()> + Send + use<> {
        loop {
            match listener.accept().await {
                Ok((stream, remote)) => {
                    let Some(open) = self.open.take(remote.ip()) else { continue };
                    let lazy_slot =
                        LazySlot { from: remote.ip(), active: self.active.clone(), slots: Default::default() };
                    let router = router.clone().layer(from_fn_with_state(Arc::new(lazy_slot), require_slot));
                    let connection = serve_connection(stream, router, shutdown.clone());
                    return async move {
                        connection.await;
                        drop(open);
                    };
                }
                Err(error) => {
                    tracing::warn!(err = %error, "failed to accept a health or metrics connection");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

/// A connection's permit to be active. It is acquired at the first request, so connections that
/// send nothing do not count towards the limit on active connections.
struct LazySlot {
    pub(crate) from: IpAddr,
    active: Arc<[ConnectionSlots; 2]>,
    slots: [OnceLock<Option<ConnectionSlot>>; 2],
}

async fn require_slot(State(lazy_slot): State<Arc<LazySlot>>, request: Request, next: Next) -> Response {
    let kind = usize::from(!request.uri().path().starts_with("/boot"));
    if lazy_slot.slots[kind].get_or_init(|| lazy_slot.active[kind].take(lazy_slot.from)).is_some() {
        return next.run(request).await;
    }
    let why = "too many connections from this address or in total\n";
    (StatusCode::SERVICE_UNAVAILABLE, [(header::CONNECTION, "close")], why).into_response()
}

fn router(health: Health, metrics: PrometheusHandle) -> Router {
    let live = health.clone();
    let alias = health.clone();
    Router::new()
        .route("/livez", get(move |query| health_response("livez", live.liveness(), query)))
        // Probes that use `/healthz` restart the server on failure, so it means the same as
        // `/livez`.
        .route("/healthz", get(move |query| health_response("livez", alias.liveness(), query)))
        .route("/readyz", get(move |query| health_response("readyz", health.readiness(), query)))
        .route("/metrics", get(move || metrics_response(metrics.clone())))
}

/// Renders checks in the Kubernetes format: `ok`, or one line per check if one failed or `?verbose`
/// is set. `?exclude=NAME` skips a check.
async fn health_response(name: &'static str, mut checks: Vec<Check>, query: RawQuery) -> Result<Response, Infallible> {
    let query = query.0.unwrap_or_default();
    let has_parameter = |parameter: &str| query.split('&').any(|part| part == parameter);
    let verbose = has_parameter("verbose") || has_parameter("verbose=true");
    checks.retain(|check| !has_parameter(&format!("exclude={}", check.name)));
    let well = checks.iter().all(|check| check.result.is_ok());
    let status = if well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let body = match (well, verbose) {
        (true, false) => "ok".to_owned(),
        _ => {
            let mut lines: String = checks.iter().map(|check| format!("{check}\n")).collect();
            lines.push_str(&format!("{name} check {}\n", if well { "passed" } else { "failed" }));
            lines
        }
    };
    Ok((status, [(header::CACHE_CONTROL, "no-store")], body).into_response())
}

async fn metrics_response(metrics: PrometheusHandle) -> Response {
    // Rendering walks every series, so keep it off the threads that serve agents.
    let text = tokio::task::spawn_blocking(move || {
        metrics_process::Collector::default().collect();
        metrics.render()
    })
    .await;
    let Ok(text) = text else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    let kind = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    ([(header::CONTENT_TYPE, kind)], text).into_response()
}
