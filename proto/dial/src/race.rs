//! Concurrent connection attempts to the addresses of one name (RFC 8305, section 5).

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::Fault;

/// The delay between starting connection attempts to successive addresses, as recommended by RFC
/// 8305.
const DELAY: Duration = Duration::from_millis(250);
/// How long a handshake may take before the next address is also tried. Longer than [`DELAY`], so
/// that busy servers do not receive duplicate handshakes.
const HANDSHAKE_DELAY: Duration = Duration::from_secs(2);

/// The handshake that must succeed on a new TCP connection before it is used.
pub(crate) type Handshake<'a, S> = &'a (dyn Fn(TcpStream) -> BoxFuture<'static, io::Result<S>> + Sync);

/// The progress of one connection attempt.
enum RaceEvent<S> {
    Connected(TcpStream),
    Done(S),
    Failed(Fault),
}

pub(crate) struct Race<'a, S> {
    addresses: Vec<SocketAddr>,
    handshake: Handshake<'a, S>,
    /// The address of each connection attempt started so far, and the error to report if that
    /// attempt does not succeed.
    faults: Vec<(SocketAddr, Fault)>,
    running: FuturesUnordered<BoxFuture<'a, (usize, RaceEvent<S>)>>,
}

impl<'a, S: Send + 'a> Race<'a, S> {
    pub(crate) fn new(addresses: Vec<SocketAddr>, handshake: Handshake<'a, S>) -> Self {
        Self { addresses, handshake, faults: Vec::new(), running: FuturesUnordered::new() }
    }

    /// Tries the addresses until one connects or `deadline` passes. Returns the connection, if any,
    /// and an error for each address that was tried before the successful one. If none connects,
    /// every address has an error.
    pub(crate) async fn run(mut self, deadline: Instant) -> (Option<(SocketAddr, S)>, Vec<(SocketAddr, Fault)>) {
        let mut next = Instant::now();
        loop {
            let has_more = self.faults.len() < self.addresses.len();
            if has_more && Instant::now() >= next {
                self.begin();
                next = self.after(DELAY, deadline);
                continue;
            }
            let (at, step) = match timeout_at(if has_more { next } else { deadline }, self.running.next()).await {
                Ok(Some(moved)) => moved,
                Err(_) if has_more => continue,
                Ok(None) | Err(_) => return (None, self.faults),
            };
            let is_latest = at + 1 == self.faults.len();
            match step {
                RaceEvent::Connected(stream) => {
                    self.faults[at].1 = Fault::Stalled;
                    let step = |done: io::Result<S>| {
                        done.map_or_else(|it| RaceEvent::Failed(Fault::from_tls_error(it)), RaceEvent::Done)
                    };
                    self.running.push((self.handshake)(stream).map(move |done| (at, step(done))).boxed());
                    next = self.after(HANDSHAKE_DELAY, deadline);
                }
                RaceEvent::Failed(fault) => {
                    self.faults[at].1 = fault;
                    if is_latest || self.running.is_empty() {
                        next = Instant::now();
                    }
                }
                RaceEvent::Done(stream) => {
                    self.faults.truncate(at);
                    return (Some((self.addresses[at], stream)), self.faults);
                }
            }
        }
    }

    fn begin(&mut self) {
        let at = self.faults.len();
        let address = self.addresses[at];
        self.faults.push((address, Fault::Silent));
        let attempt = async move {
            let stream = TcpStream::connect(address).await.and_then(|it| it.set_nodelay(true).map(|()| it));
            (at, stream.map_or_else(|error| RaceEvent::Failed(Fault::from_tcp_error(error)), RaceEvent::Connected))
        };
        self.running.push(attempt.boxed());
    }

    /// Returns the start time of the next attempt: after `delay`, or earlier if needed to try every
    /// address before `deadline`.
    fn after(&self, delay: Duration, deadline: Instant) -> Instant {
        let (now, waiting) = (Instant::now(), self.addresses.len() - self.faults.len());
        let shares = u32::try_from(waiting + 2).unwrap_or(u32::MAX);
        now + delay.min(deadline.saturating_duration_since(now) / shares)
    }
}
