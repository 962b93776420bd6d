//! Serves HTTP/1.1 on one connection, with limits on the memory and time that an unauthenticated
//! peer can use.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::{Extension, Router};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_stream::{Stream, StreamExt as _};
use tokio_util::sync::CancellationToken;

use super::write_timeout::WriteTimeout;

/// Timeout from the first byte of a request to the end of its header. Enough for a probe on a poor
/// network.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum bytes of a request's header. Expected clients send a few hundred.
pub(crate) const HEADER_BYTES_MAX: usize = 16 * 1024;
/// Maximum lifetime of a connection, so that idle ones cannot hold all slots. Scrapers reconnect.
const CONNECTION_LIFETIME_MAX: Duration = Duration::from_secs(60);
/// The lifetime of a connection with a download: enough for 3 MiB at 10 KB/s.
const DOWNLOAD_LIFETIME_MAX: Duration = Duration::from_secs(5 * 60);
/// The slowest rate at which a large file can be downloaded, in bytes per second. It is the share of
/// each of 500 machines on a 1 Gbit/s link.
const LARGE_FILE_RATE_MIN: u64 = 250_000;
/// Time allowed for in-flight responses after shutdown is requested.
pub(crate) const GRACE: Duration = Duration::from_secs(2);

/// Request extension with the client's IP address, added by [`serve`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Remote(pub(crate) IpAddr);

/// A request extension with which a handler marks its response as a long download. It holds the
/// connection's additional lifetime in seconds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Download(Arc<AtomicU64>);

impl Download {
    /// Marks the response as a download, which extends the connection's lifetime by
    /// `DOWNLOAD_LIFETIME_MAX`.
    pub(crate) fn mark_started(&self) {
        self.mark_started_with_size(0);
    }

    /// Marks the response as a download of `bytes`, and extends the connection's lifetime accordingly.
    pub(crate) fn mark_started_with_size(&self, bytes: u64) {
        self.0.fetch_max(DOWNLOAD_LIFETIME_MAX.as_secs().max(bytes / LARGE_FILE_RATE_MIN), Ordering::Relaxed);
    }

    fn lifetime(&self) -> Duration {
        Duration::from_secs(self.0.load(Ordering::Relaxed))
    }
}

/// Serves HTTP on each connection from `incoming`, until that stream ends or `shutdown` is
/// cancelled. The caller is responsible for TLS handshakes and connection limits.
pub(crate) async fn serve<S>(
    mut incoming: impl Stream<Item = (S, IpAddr)> + Unpin,
    router: Router,
    shutdown: CancellationToken,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            () = shutdown.cancelled() => break,
            Some(_) = connections.join_next() => {}
            next = incoming.next() => {
                let Some((stream, from)) = next else { break };
                let router = router.clone().layer(Extension(Remote(from.to_canonical())));
                connections.spawn(serve_connection(stream, router, shutdown.clone()));
            }
        }
    }
    // Connections that are still open after the grace period are aborted with the set.
    let _ = timeout(GRACE, async { while connections.join_next().await.is_some() {} }).await;
}

/// Serves requests on one connection until it closes, stalls, reaches its maximum lifetime, or
/// `shutdown` is cancelled.
pub(crate) async fn serve_connection<S>(stream: S, router: Router, shutdown: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut server = auto::Builder::new(TokioExecutor::new()).http1_only();
    // GRUB up to 2.06 matches `Content-Length` case-sensitively, and cannot boot without it.
    server
        .http1()
        .title_case_headers(true)
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEADER_BYTES_MAX);
    let download = Download::default();
    let router = router.layer(Extension(download.clone()));
    let connection = server.serve_connection(TokioIo::new(WriteTimeout::new(stream)), TowerToHyperService::new(router));
    let mut connection = std::pin::pin!(connection);
    tokio::select! {
        // A peer that disconnects is not worth logging.
        _ = connection.as_mut() => return,
        () = shutdown.cancelled() => {}
        () = sleep(CONNECTION_LIFETIME_MAX) => {}
    }
    connection.as_mut().graceful_shutdown();
    if !download.lifetime().is_zero() {
        tokio::select! {
            _ = connection.as_mut() => return,
            () = shutdown.cancelled() => {}
            () = sleep(download.lifetime()) => {}
        }
    }
    let _ = timeout(GRACE, connection).await;
}
