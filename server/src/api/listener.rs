//! Accepts TLS connections for the gRPC services, and limits the resources that unauthenticated
//! clients can use.
//!
//! Each handshake has a timeout, and a semaphore limits concurrent handshakes. A connection
//! acquires a permit only after its whole `ClientHello` has arrived, and holds it only briefly. A
//! stalled client therefore cannot block others.
//!
//! After the handshake, the connection counts against the listener's connection limit until it
//! closes.

mod accepted;
mod idle;
mod last_activity;

use std::{
    io,
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use muster_trust::Peer;
use parking_lot::Mutex;
use rustls::{AlertDescription, ServerConfig, server::Acceptor as FirstMessage};
use tokio::{
    io::{AsyncReadExt as _, join},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, mpsc},
    time::{sleep, timeout},
};
use tokio_rustls::{LazyConfigAcceptor, StartHandshake, server::TlsStream};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

pub use self::accepted::Accepted;
pub(crate) use self::idle::Call;
use self::idle::{Calls, IdleTimeout};
pub(crate) use self::last_activity::LastActivity;
use crate::{
    telemetry::metrics::{self, AuthenticationFailure},
    web::connection_limits::ConnectionSlots,
};

/// The maximum number of connections per listener that have not completed their handshake. Each may
/// hold an incomplete handshake message in memory.
pub(crate) const ARRIVING_MAX: usize = 6_144;
/// The number of pending-handshake slots, out of [`ARRIVING_MAX`], that only clients with few
/// pending handshakes may use. This lets ordinary clients connect while another client floods the
/// listener. Clients are grouped by IPv4 address or IPv6 /64.
const ARRIVING_RESERVE: usize = 1_024;
/// The maximum number of pending TLS handshakes from one IPv4 address or IPv6 /64. It is high
/// because thousands of machines behind one address may reconnect at once.
const ARRIVING_PER_NETWORK_MAX: usize = 4_096;
/// The timeout for each of the two phases of a TLS handshake: receiving the `ClientHello`, and
/// completing the handshake. It allows 10 round trips on a slow network.
const HANDSHAKE_STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum size of a `ClientHello`, in bytes. Muster's clients and browsers send less than 2
/// KiB, including post-quantum keys.
pub(crate) const CLIENT_HELLO_MAX: u64 = 8 * 1024;
/// The maximum number of handshakes processed concurrently.
const HANDSHAKES_MAX: usize = 1_024;
/// The maximum number of concurrent TLS handshakes per client network (IPv4 address or IPv6 /64),
/// enough for about 1,000 handshakes per second. A network that reaches this limit does not delay
/// other networks.
const HANDSHAKES_PER_NETWORK_MAX: usize = 64;
/// The maximum time for which a TLS handshake holds its semaphore permits. A slower handshake
/// releases them and continues, so that a stalled client cannot block others.
///
/// The value is low enough that a new connection gets its permits within
/// [`HANDSHAKE_STEP_TIMEOUT`], even if all other connections from its network stall.
const HANDSHAKE_LOCK_HOLD_MAX: Duration = Duration::from_millis(50);
/// How long a connection that has sent its `ClientHello` may wait for the server to start the
/// handshake. Clients give up after 10 s.
const HANDSHAKE_QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
/// The minimum interval between log warnings that a client rejected this server's certificate as
/// expired or not yet valid.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The grace period for active calls when their connection must be closed.
const CLOSE_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// Time allowed for a finished response to reach the socket.
const FLUSH_DELAY: Duration = Duration::from_millis(20);
/// The capacity of the queue of accepted connections that are waiting to be served.
const ACCEPTED_QUEUE: usize = 64;

/// The connection limits of a listener.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum total number of connections.
    pub connections: usize,
    /// The maximum number of connections from one network: an IPv4 address, which a whole rack may
    /// share, or an IPv6 /64.
    pub per_network: usize,
    /// How long a connection may stay open without an active call. `None` keeps idle connections
    /// open for reuse.
    pub idle: Option<Duration>,
}

/// Information about a client connection, available in each request's extensions.
#[derive(Clone, Debug)]
pub struct Connection {
    /// The client's socket address.
    pub remote: SocketAddr,
    /// The client's verified identity. `None` on the enrolment listener.
    pub peer: Option<Arc<Peer>>,
    calls: Calls,
    /// A token that is cancelled when the connection has closed or must be closed.
    close_signal: CancellationToken,
    is_watched: Arc<AtomicBool>,
    /// The time of the last activity from the client.
    pub(crate) last_activity: LastActivity,
    pub(crate) call_policy: CallPolicy,
}

/// How the limiter treats the calls of a user's connection.
#[derive(Clone, Debug)]
pub(crate) enum CallPolicy {
    /// They count against the user's limits.
    Limited,
    /// They are not counted, because the server makes them for several users.
    Exempt,
    /// They fail with this status, because the user has too many connections.
    Refused(tonic::Status),
}

impl Connection {
    /// Creates the state for a newly accepted connection.
    pub(crate) fn new(remote: SocketAddr, peer: Option<Peer>) -> Self {
        let (close_signal, last_activity) = (CancellationToken::new(), LastActivity::now());
        Self {
            remote,
            peer: peer.map(Arc::new),
            calls: Calls::new_idle(),
            close_signal,
            is_watched: Arc::default(),
            last_activity,
            call_policy: CallPolicy::Limited,
        }
    }

    /// Spawns a task that closes this connection once the future returned by `reason` completes.
    /// Active calls get about 1 s to finish. Only the first call to this method has an effect.
    pub(crate) fn close_when<F: Future<Output = ()> + Send + 'static>(&self, reason: impl FnOnce() -> F) {
        if self.is_watched.swap(true, Ordering::Relaxed) {
            return;
        }
        let (close_signal, calls, reason) = (self.close_signal.clone(), self.calls.clone(), reason());
        tokio::spawn(async move {
            if close_signal.run_until_cancelled(reason).await.is_some() {
                // Let active calls finish, so that a user who revoked their own access still gets
                // the response.
                let _ = timeout(CLOSE_GRACE_PERIOD, calls.wait_idle()).await;
                sleep(FLUSH_DELAY).await;
                close_signal.cancel();
            }
        });
    }

    /// Waits until the connection has closed or must be closed.
    pub(crate) fn closed(&self) -> WaitForCancellationFutureOwned {
        self.close_signal.clone().cancelled_owned()
    }

    /// Marks a call as active until the returned value is dropped. The connection is not idle
    /// meanwhile.
    pub(crate) fn begin_call(&self) -> Call {
        self.calls.begin()
    }
}

/// Accepts connections on `listener` until shutdown, and yields those that complete the TLS
/// handshake.
///
/// If `limits` has an idle timeout, the service must be wrapped in [`super::middleware::guard`],
/// which tracks active calls.
pub fn accept(
    listener: TcpListener,
    tls: Arc<ServerConfig>,
    limits: Limits,
    shutdown: CancellationToken,
) -> ReceiverStream<io::Result<Accepted>> {
    let (accepted, queue) = mpsc::channel(ACCEPTED_QUEUE);
    let acceptor = Acceptor {
        tls,
        handshakes: Semaphore::new(HANDSHAKES_MAX),
        connection_slots: ConnectionSlots::new(limits.connections, limits.per_network),
        idle: limits.idle,
        validity_warning: LogThrottle::default(),
    };
    tokio::spawn(accept_loop(listener, Arc::new(acceptor), accepted, shutdown));
    ReceiverStream::new(queue)
}

async fn accept_loop(
    listener: TcpListener,
    acceptor: Arc<Acceptor>,
    accepted: mpsc::Sender<io::Result<Accepted>>,
    shutdown: CancellationToken,
) {
    let arriving = ConnectionSlots::new(ARRIVING_MAX, ARRIVING_PER_NETWORK_MAX).with_reserve(ARRIVING_RESERVE);
    loop {
        let (stream, remote) = tokio::select! {
            () = shutdown.cancelled() => return,
            next = listener.accept() => match next {
                Ok(next) => next,
                Err(err) => {
                    // File descriptors are exhausted or the peer has disconnected. Back off to
                    // avoid a busy loop.
                    tracing::warn!(err = %err, "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            },
        };
        let Some(arrival) = arriving.take(remote.ip()) else {
            tracing::debug!(%remote, "refused a connection: too many pending handshakes");
            continue;
        };
        let (acceptor, accepted) = (acceptor.clone(), accepted.clone());
        tokio::spawn(async move {
            let connection = acceptor.establish(stream, remote, arrival.shared()).await;
            drop(arrival);
            if let Some(connection) = connection {
                let _ = accepted.send(Ok(connection)).await;
            }
        });
    }
}

/// The semaphore that limits concurrent TLS handshakes from one IPv4 address or IPv6 /64.
struct NetworkHandshakeLimit(Semaphore);

impl Default for NetworkHandshakeLimit {
    fn default() -> Self {
        Self(Semaphore::new(HANDSHAKES_PER_NETWORK_MAX))
    }
}

/// Runs handshakes and applies the connection limits.
struct Acceptor {
    tls: Arc<ServerConfig>,
    handshakes: Semaphore,
    connection_slots: ConnectionSlots,
    idle: Option<Duration>,
    validity_warning: LogThrottle,
}

/// Rate-limits a log message that could otherwise repeat several times a second for days.
#[derive(Default)]
struct LogThrottle(Mutex<Option<Instant>>);

impl LogThrottle {
    /// Checks whether the message may be logged at `now`, and records the time if so.
    fn is_due(&self, now: Instant) -> bool {
        let mut last_logged = self.0.lock();
        let is_due = last_logged.is_none_or(|last_logged| now.duration_since(last_logged) >= WARNING_INTERVAL);
        if is_due {
            *last_logged = Some(now);
        }
        is_due
    }
}

impl Acceptor {
    /// Runs the TLS handshake and counts the connection against the listener's limits. Returns
    /// `None` if the handshake fails or a limit is reached.
    async fn establish(
        &self,
        stream: TcpStream,
        remote: SocketAddr,
        network_limit: &NetworkHandshakeLimit,
    ) -> Option<Accepted> {
        let _ = stream.set_nodelay(true);
        let started = read_client_hello(stream, remote).await?;
        let handshake_locks = async { (network_limit.0.acquire().await, self.handshakes.acquire().await) };
        let handshake_locks = timeout(HANDSHAKE_QUEUE_TIMEOUT, handshake_locks).await.ok()?;
        let stream = self.finish_handshake(started, remote, handshake_locks).await?;
        let peer = match stream.get_ref().1.peer_certificates() {
            None => None,
            Some(chain) => Some(Peer::from_certificates(chain).ok()?),
        };
        let Some(connection_slot) = self.connection_slots.take(remote.ip()) else {
            tracing::debug!(%remote, "refused a connection: connection limit reached");
            return None;
        };
        let connection = Connection::new(remote, peer);
        let idle_timeout = self.idle.map(|within| IdleTimeout::new(connection.calls.clone(), within));
        Some(Accepted::new(stream, connection).limited(idle_timeout, connection_slot))
    }

    async fn finish_handshake<T>(
        &self,
        started: Box<StartHandshake<TcpStream>>,
        remote: SocketAddr,
        handshake_locks: T,
    ) -> Option<TlsStream<TcpStream>> {
        let mut handshake = pin!(timeout(HANDSHAKE_STEP_TIMEOUT, started.into_stream(self.tls.clone())));
        let outcome = tokio::select! {
            outcome = &mut handshake => outcome,
            () = sleep(HANDSHAKE_LOCK_HOLD_MAX) => {
                drop(handshake_locks);
                handshake.await
            }
        };
        match outcome {
            Ok(Ok(stream)) => Some(stream),
            Ok(Err(err)) => {
                if is_certificate_validity_alert(&err) && self.validity_warning.is_due(Instant::now()) {
                    tracing::warn!(%remote, "a client rejected this server's certificate as expired or not yet valid: check the \
                         client's clock");
                }
                record_handshake_failure(remote, &err);
                None
            }
            Err(_) => {
                tracing::debug!(%remote, "a TLS handshake took too long");
                None
            }
        }
    }
}

/// Waits for the complete `ClientHello`.
///
/// Waiting for the socket to be readable is not enough, because Tokio reports a newly accepted
/// socket as readable. The result is boxed to keep the futures that pass it on small.
async fn read_client_hello(mut stream: TcpStream, remote: SocketAddr) -> Option<Box<StartHandshake<TcpStream>>> {
    let (read, write) = stream.split();
    let message = LazyConfigAcceptor::new(FirstMessage::default(), join(read.take(CLIENT_HELLO_MAX), write));
    match timeout(HANDSHAKE_STEP_TIMEOUT, message).await {
        Ok(Ok(started)) => Some(Box::new(StartHandshake::from_parts(started.accepted, stream))),
        // A mere port probe is not an authentication failure.
        Ok(Err(err)) if err.kind() == io::ErrorKind::UnexpectedEof => None,
        Ok(Err(err)) => {
            record_handshake_failure(remote, &err);
            None
        }
        Err(_) => {
            tracing::debug!(%remote, "timed out waiting for the ClientHello");
            None
        }
    }
}

fn record_handshake_failure(remote: SocketAddr, err: &io::Error) {
    tracing::debug!(%remote, err = %err, "a TLS handshake failed");
    metrics::authentication_failed(AuthenticationFailure::Handshake);
}

/// Checks whether the client rejected this server's certificate as expired or not yet valid. Both
/// produce the same TLS alert.
fn is_certificate_validity_alert(error: &io::Error) -> bool {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(tls, Some(rustls::Error::AlertReceived(AlertDescription::CertificateExpired)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_warning_is_logged_once_per_minute() {
        let (throttle, started) = (LogThrottle::default(), Instant::now());
        let last_logged = |seconds: &u64| throttle.is_due(started + Duration::from_secs(*seconds));
        assert_eq!([0, 1, 59, 60, 61, 300].iter().filter(|at| last_logged(at)).count(), 3);
    }
}
