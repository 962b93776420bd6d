//! TCP to TLS to gRPC, with a limit on everything an unknown peer can make us hold, and for how
//! long.
//!
//! A connection arrives, which ends within seconds: it is silent, or shakes hands, and counts
//! against its own network alone. It takes a turn of the handshakes once it has said all that a
//! client says first, and only for as long as this server has work with it: whoever stops half-way
//! keeps nobody waiting. Once the handshake is done, and with it the certificate was seen, it takes
//! one of the listener's places. It keeps that for as long as it has calls under way.

mod accepted;
mod idle;

use std::{
    io,
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use muster_trust::{Peer, Role};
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
use self::idle::{Calls, Patience};
use crate::web::{
    metrics::{self, AuthenticationFailure},
    places::ConnectionSlots,
};

/// Connections of one listener that arrive: each may leave a message of the handshake unfinished,
/// which is kept meanwhile.
pub(crate) const ARRIVING_MAX: usize = 6_144;
/// Those of them that are kept for networks with few: it takes 128 more networks to fill them.
const ARRIVING_RESERVE: usize = 1_024;
/// The same from one network. A site of thousands may come back at the same moment from behind one
/// address.
const ARRIVING_PER_NETWORK_MAX: usize = 4_096;
/// For a client's first message, which it sends as soon as it is connected, and then for the rest
/// of the handshake: ten round trips of a bad line fit into each.
const STEP_WITHIN: Duration = Duration::from_secs(5);
/// Bytes of a client's first message. Ours and browsers send less than 2 KiB, post-quantum keys
/// included.
pub(crate) const FIRST_MESSAGE_MAX: u64 = 8 * 1024;
/// Handshakes that this server works on.
const HANDSHAKES_MAX: usize = 1_024;
/// The same from one network; its others wait, and nobody else does. A thousand a second get
/// through.
const HANDSHAKES_PER_NETWORK_MAX: usize = 64;
/// A handshake gives its turn back after this: our part of it takes a millisecond, and what it
/// waits for then is the other end. More connections than may arrive from one network in
/// [`STEP_WITHIN`] get a turn in that time, so that those who never answer can't take them all.
const TURN: Duration = Duration::from_millis(50);
/// How long whoever has spoken waits for its handshake. Clients give up after ten seconds.
const TURN_WITHIN: Duration = Duration::from_secs(10);
/// How often one listener says that others do not take this server's dates. They try again and
/// again.
const SAY_EVERY: Duration = Duration::from_secs(60);
/// Calls that are under way when their connection must end are answered within this, or not at all.
const LAST_ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// What an answer that is ready takes to the socket.
const SENT_WITHIN: Duration = Duration::from_millis(20);
/// Connections of one node. It needs two; those that a bad line has left behind end within half a
/// minute.
pub(crate) const PER_NODE_MAX: usize = 32;
/// Accepted connections that tonic has not taken yet.
const ACCEPTED_QUEUE: usize = 64;

/// How much a listener lets in.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Connections in all.
    pub connections: usize,
    /// Connections from one network: an IPv4 address, behind which a rack may stand, or a /64 of
    /// IPv6.
    pub per_network: usize,
    /// How long a connection may have no call under way; `None` where callers keep it for the next
    /// one.
    pub idle: Option<Duration>,
}

/// Who is at the other end of a connection, as found in a request's extensions.
#[derive(Clone, Debug)]
pub struct Connection {
    /// Where it comes from.
    pub remote: SocketAddr,
    /// Who it is; absent on the enrolment listener.
    pub peer: Option<Peer>,
    calls: Calls,
    /// Cancelled when the connection is gone, or must go.
    over: CancellationToken,
    is_watched: Arc<AtomicBool>,
}

impl Connection {
    /// A connection that begins now.
    pub(crate) fn new(remote: SocketAddr, peer: Option<Peer>) -> Self {
        Self { remote, peer, calls: Calls::none_yet(), over: CancellationToken::new(), is_watched: Arc::default() }
    }

    /// Ends the connection, and with it all its streams, about a second after `reason` is there at
    /// the latest. Only the first reason counts.
    pub(crate) fn ends_with(&self, reason: impl Future<Output = ()> + Send + 'static) {
        if self.is_watched.swap(true, Ordering::Relaxed) {
            return;
        }
        let (over, calls) = (self.over.clone(), self.calls.clone());
        tokio::spawn(async move {
            if over.run_until_cancelled(reason).await.is_some() {
                // The call by which somebody took his own rights away was carried out: its answer
                // leaves first.
                let _ = timeout(LAST_ANSWERS_WITHIN, calls.until_none()).await;
                sleep(SENT_WITHIN).await;
                over.cancel();
            }
        });
    }

    /// Waits until the connection is gone, or must go.
    pub(crate) fn until_over(&self) -> WaitForCancellationFutureOwned {
        self.over.clone().cancelled_owned()
    }

    /// A call that is under way until the value is dropped: for so long the connection is not idle.
    pub(crate) fn begin_call(&self) -> Call {
        self.calls.begin()
    }
}

/// Accepts on `listener` until shutdown and hands verified connections to tonic. Its services must
/// be behind [`super::middleware::guard`] if there is a limit on idle connections.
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
        places: ConnectionSlots::new(limits.connections, limits.per_network),
        of_nodes: ConnectionSlots::new(limits.connections, PER_NODE_MAX),
        idle: limits.idle,
        dates: Seldom::default(),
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
                    // Out of descriptors, or the peer was gone: wait a little rather than spin.
                    tracing::warn!(err = %err, "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            },
        };
        let Some(arrival) = arriving.take(remote.ip()) else {
            tracing::debug!(%remote, "refused a connection: too many arrive at the same time");
            continue;
        };
        let (acceptor, accepted) = (acceptor.clone(), accepted.clone());
        tokio::spawn(async move {
            let connection = acceptor.let_in(stream, remote, arrival.shared()).await;
            drop(arrival);
            if let Some(connection) = connection {
                let _ = accepted.send(Ok(connection)).await;
            }
        });
    }
}

/// What the handshakes of one network wait for.
struct Turns(Semaphore);

impl Default for Turns {
    fn default() -> Self {
        Self(Semaphore::new(HANDSHAKES_PER_NETWORK_MAX))
    }
}

/// What connections pass on their way in.
struct Acceptor {
    tls: Arc<ServerConfig>,
    handshakes: Semaphore,
    places: ConnectionSlots,
    of_nodes: ConnectionSlots<(), String>,
    idle: Option<Duration>,
    dates: Seldom,
}

/// When something was said last that can be said several times a second for days. Held for a
/// comparison.
#[derive(Default)]
struct Seldom(Mutex<Option<Instant>>);

impl Seldom {
    /// Whether to say it now; if so, it counts as said.
    fn is_due(&self, now: Instant) -> bool {
        let mut said = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = said.is_none_or(|said| now.duration_since(said) >= SAY_EVERY);
        if is_due {
            *said = Some(now);
        }
        is_due
    }
}

impl Acceptor {
    /// From the first byte to a place; `None` if it does not come so far.
    async fn let_in(&self, stream: TcpStream, remote: SocketAddr, turns: &Turns) -> Option<Accepted> {
        let _ = stream.set_nodelay(true);
        let begun = hear(stream, remote).await?;
        let turn = async { (turns.0.acquire().await, self.handshakes.acquire().await) };
        let turn = timeout(TURN_WITHIN, turn).await.ok()?;
        let stream = self.shake_hands(begun, remote, turn).await?;
        let peer = match stream.get_ref().1.peer_certificates() {
            None => None,
            Some(chain) => Some(Peer::of_certificates(chain).ok()?),
        };
        let Some(place) = self.places.take(remote.ip()) else {
            tracing::debug!(%remote, "refused a connection: the limit of connections is reached");
            return None;
        };
        let of_node = match peer.as_ref().filter(|peer| peer.spiffe.role() == Role::Node) {
            Some(node) => Some(self.of_nodes.take_for(node.spiffe.id().to_owned())?),
            None => None,
        };
        let connection = Connection::new(remote, peer);
        let patience = self.idle.map(|within| Patience::new(connection.calls.clone(), within));
        Some(Accepted::new(stream, connection).limited(patience, place, of_node))
    }

    async fn shake_hands<T>(
        &self,
        begun: StartHandshake<TcpStream>,
        remote: SocketAddr,
        turn: T,
    ) -> Option<TlsStream<TcpStream>> {
        let mut handshake = pin!(timeout(STEP_WITHIN, begun.into_stream(self.tls.clone())));
        let outcome = tokio::select! {
            outcome = &mut handshake => outcome,
            () = sleep(TURN) => {
                drop(turn);
                handshake.await
            }
        };
        match outcome {
            Ok(Ok(stream)) => Some(stream),
            Ok(Err(err)) => {
                if is_about_dates(&err) && self.dates.is_due(Instant::now()) {
                    tracing::warn!(%remote, "a machine does not take this server's certificate for its dates: is its clock right?");
                }
                failed(remote, &err);
                None
            }
            Err(_) => {
                tracing::debug!(%remote, "a TLS handshake took too long");
                None
            }
        }
    }
}

/// Waits for all of a client's first message. Not for the socket to be readable: tokio says that of
/// one that was just accepted, too.
async fn hear(mut stream: TcpStream, remote: SocketAddr) -> Option<StartHandshake<TcpStream>> {
    let (read, write) = stream.split();
    let message = LazyConfigAcceptor::new(FirstMessage::default(), join(read.take(FIRST_MESSAGE_MAX), write));
    match timeout(STEP_WITHIN, message).await {
        Ok(Ok(begun)) => Some(StartHandshake::from_parts(begun.accepted, stream)),
        // Whoever only looks whether the port is open shows no identity.
        Ok(Err(err)) if err.kind() == io::ErrorKind::UnexpectedEof => None,
        Ok(Err(err)) => {
            failed(remote, &err);
            None
        }
        Err(_) => {
            tracing::debug!(%remote, "a connection did not say what it wants");
            None
        }
    }
}

fn failed(remote: SocketAddr, err: &io::Error) {
    tracing::debug!(%remote, err = %err, "a TLS handshake failed");
    metrics::authentication_failed(AuthenticationFailure::Handshake);
}

/// The other end found that this server's certificate is over, or not valid yet: it ends the
/// handshake with the same word for both.
fn is_about_dates(error: &io::Error) -> bool {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(tls, Some(rustls::Error::AlertReceived(AlertDescription::CertificateExpired)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_happens_several_times_a_second_is_said_once_a_minute() {
        let (seldom, begun) = (Seldom::default(), Instant::now());
        let said = |seconds: &u64| seldom.is_due(begun + Duration::from_secs(*seconds));
        assert_eq!([0, 1, 59, 60, 61, 300].iter().filter(|at| said(at)).count(), 3);
    }
}
