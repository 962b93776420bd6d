//! One connection to one server. It is opened on demand, and reopened after it breaks.
//!
//! Dialling runs in its own task, so a caller's timeout does not cancel the connection that later
//! messages need. An old connection stays in use until its replacement is ready. After a failure
//! there is a short backoff, so that a server that is down is not flooded with attempts.

use std::sync::Arc;
use std::time::Duration;

use muster_proto::internal::raft::v1::peer_service_client::PeerServiceClient;
use muster_trust::Fingerprint;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::MESSAGE_BYTES_MAX;
use super::dial::{self, Dialled, Target};
use super::exchange::StreamPool;
use crate::telemetry::metrics::PeerMetrics;

/// The backoff after the first failure.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// The maximum backoff between connection attempts. It is short because it delays the first
/// heartbeat to a restarted server.
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// A connection is replaced at this age, so that the peer's current certificate is checked again.
const AGE_MAX: Duration = Duration::from_secs(3600);
/// The interval between attempts to replace a connection. It is longer than one attempt takes.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(10);

/// A connection to one server.
pub(super) struct Connection {
    target: Target,
    metrics: PeerMetrics,
    state: watch::Sender<State>,
}

#[derive(Clone)]
enum State {
    Down { why: Arc<str>, failures: u32, again: Instant },
    Dialling,
    Established(Established),
}

/// An established connection. It may have broken since.
#[derive(Clone)]
pub(super) struct Established {
    channel: Channel,
    /// The idle streams on this connection, available for reuse.
    pub(super) streams: StreamPool,
    pub(super) since: Instant,
    /// When to dial a replacement connection.
    replace_at: Instant,
    /// The number of consecutive connection attempts that failed before this connection was
    /// established.
    failures: u32,
    /// The fingerprint of this server's own certificate at the time of the last dial. Used to
    /// reconnect when that certificate changes.
    own_fingerprint: Fingerprint,
    /// Whether the peer presented a voter's certificate.
    pub(super) to_voter: bool,
    /// Whether a call has received a response on this connection. Until then, an error counts as a
    /// failure to connect, because in TLS 1.3 a rejected client certificate is reported only at the
    /// first call.
    proven: bool,
}

impl Established {
    /// Returns a gRPC client for this connection.
    pub(super) fn client(&self) -> PeerServiceClient<Channel> {
        PeerServiceClient::new(self.channel.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }
}

impl Connection {
    pub(super) fn new(target: Target) -> Arc<Self> {
        let state = State::Down { why: "not tried yet".into(), failures: 0, again: Instant::now() };
        let metrics = PeerMetrics::new(target.id);
        Arc::new(Self { target, metrics, state: watch::Sender::new(state) })
    }

    pub(super) fn target(&self) -> &Target {
        &self.target
    }

    /// Returns the metrics for messages to this peer.
    pub(super) fn metrics(&self) -> &PeerMetrics {
        &self.metrics
    }

    /// Returns the established connection, dialling and waiting if necessary.
    ///
    /// # Errors
    /// Returns the reason if the connection could not be established.
    pub(super) async fn up(self: &Arc<Self>) -> Result<Established, Arc<str>> {
        if let Some(failures) = self.begin() {
            self.target.credentials.threads.spawn(Arc::clone(self).dial(failures));
        }
        let mut state = self.state.subscribe();
        let settled = state.wait_for(|state| !matches!(state, State::Dialling)).await;
        match settled.as_deref() {
            Ok(State::Established(up)) => Ok(up.clone()),
            Ok(State::Down { why, .. }) => Err(why.clone()),
            Ok(State::Dialling) | Err(_) => Err("still connecting".into()),
        }
    }

    /// Connects to the server, then watches the connection and drops it if the server's certificate
    /// stops being trusted.
    async fn dial(self: Arc<Self>, failures: u32) {
        let credentials = &self.target.credentials;
        let own_fingerprint = credentials.identity.fingerprint();
        let dialled = dial::dial(&self.target).await;
        let refused = dialled.as_ref().ok().map(|dialled| credentials.until_refused(dialled.certificates.clone()));
        let since = Instant::now();
        self.state.send_modify(|state| state.apply_dial_result(dialled, own_fingerprint, failures, since));
        let Some(refused) = refused else { return };
        // This task must not keep an unused connection open.
        let (mut state, connection) = (self.state.subscribe(), Arc::downgrade(&self));
        drop(self);
        tokio::select! {
            () = refused => {}
            _ = state.wait_for(|state| !matches!(state, State::Established(up) if up.since == since)) => return,
        }
        if let Some(connection) = connection.upgrade() {
            connection.mark_broken(since, "the CA or the key of its certificate is no longer trusted");
        }
    }

    /// Expires the connection, so that its next use dials a replacement.
    #[cfg(test)]
    pub(super) fn expire(&self) {
        self.state.send_modify(|state| {
            if let State::Established(up) = state {
                up.replace_at = Instant::now();
            }
        });
    }

    /// Decides whether to dial now. If so, returns the number of failed attempts so far. A dial is
    /// due when the backoff has elapsed, the connection is too old, or this server's certificate
    /// has changed.
    fn begin(&self) -> Option<u32> {
        let (now, own_fingerprint) = (Instant::now(), self.target.credentials.identity.fingerprint());
        let mut started = None;
        self.state.send_if_modified(|state| {
            started = match state {
                State::Down { failures, again, .. } if *again <= now => {
                    let failures = *failures;
                    *state = State::Dialling;
                    Some(failures)
                }
                State::Established(up) if up.replace_at <= now || up.own_fingerprint != own_fingerprint => {
                    (up.replace_at, up.own_fingerprint) = (now + REPLACEMENT_INTERVAL, own_fingerprint);
                    Some(0)
                }
                _ => None,
            };
            matches!(state, State::Dialling)
        });
        started
    }

    /// Returns whether the server on the current connection presented a voter's certificate.
    pub(super) fn is_to_voter(&self) -> bool {
        matches!(&*self.state.borrow(), State::Established(up) if up.to_voter)
    }

    /// Records that a call on this connection received a response.
    pub(super) fn mark_proven(&self, used: &Established) {
        if used.proven {
            return;
        }
        self.state.send_if_modified(|state| match state {
            State::Established(up) if up.since == used.since => {
                up.proven = true;
                false
            }
            _ => false,
        });
    }

    /// Records that the connection established at `since` broke. If it had worked before, the next
    /// dial has no backoff.
    pub(super) fn mark_broken(&self, since: Instant, why: &str) {
        self.state.send_if_modified(|state| match state {
            State::Established(up) if up.since == since => {
                let failures = if up.proven { 0 } else { up.failures + 1 };
                *state = down(why.into(), failures);
                true
            }
            _ => false,
        });
    }
}

impl State {
    /// Applies the result of dialling. If dialling failed, an established connection is kept.
    fn apply_dial_result(
        &mut self,
        dialled: Result<Dialled, String>,
        own_fingerprint: Fingerprint,
        failures: u32,
        now: Instant,
    ) {
        match dialled {
            Ok(Dialled { channel, to_voter, .. }) => {
                let (streams, replace_at) = (StreamPool::default(), now + AGE_MAX);
                let proven = false;
                *self = Self::Established(Established {
                    channel,
                    streams,
                    since: now,
                    replace_at,
                    failures,
                    own_fingerprint,
                    to_voter,
                    proven,
                });
            }
            Err(_) if matches!(self, Self::Established(_)) => {}
            Err(why) => *self = down(why.into(), failures.saturating_add(1)),
        }
    }
}

fn down(why: Arc<str>, failures: u32) -> State {
    State::Down { why, failures, again: Instant::now() + backoff(failures) }
}

/// Returns the backoff after this many consecutive failures.
fn backoff(failures: u32) -> Duration {
    match failures {
        0 => Duration::ZERO,
        some => BACKOFF_MIN.saturating_mul(1 << (some - 1).min(10)).min(BACKOFF_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reconnect_backoff_doubles_up_to_its_maximum() {
        assert_eq!(backoff(0), Duration::ZERO);
        assert_eq!([1, 2, 3, 4].map(backoff), [50, 100, 200, 400].map(Duration::from_millis));
        assert_eq!([5, 100, u32::MAX].map(backoff), [BACKOFF_MAX; 3]);
    }
}
