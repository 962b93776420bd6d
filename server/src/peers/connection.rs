//! One connection to one server, made when it is needed and made anew when it broke.
//!
//! Dialling happens in a task of its own: a caller whose time is up gives its message up, not the
//! connection that others, or its own next message, wait for. A connection that has grown old
//! carries on until the next one stands. After a failure the connection rests a little, so that a
//! server that is down is not hammered.

use std::sync::Arc;
use std::time::Duration;

use muster_proto::internal::raft::v1::{Answer, Question, peer_service_client::PeerServiceClient};
use muster_trust::Fingerprint;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::MESSAGE_BYTES_MAX;
use super::dial::{self, Dialled, Target};
use super::exchange::Idle;
use crate::web::metrics::PeerFigures;

/// The first rest after a failure.
const REST_MIN: Duration = Duration::from_millis(50);
/// The longest rest. It is part of how long a server that comes back waits for its first heartbeat.
const REST_MAX: Duration = Duration::from_millis(500);
/// After so long a connection is replaced. Each new one checks the certificate that is current
/// then.
const AGE_MAX: Duration = Duration::from_secs(3600);
/// Between two attempts to replace one; longer than an attempt takes.
const RELIEF_PAUSE: Duration = Duration::from_secs(10);

/// A connection to one server.
pub(super) struct Connection {
    target: Target,
    figures: PeerFigures,
    state: watch::Sender<State>,
}

#[derive(Clone)]
enum State {
    Down { why: Arc<str>, failures: u32, again: Instant },
    Dialling,
    Established(Established),
}

/// A connection that stands, or stood a moment ago.
#[derive(Clone)]
pub(super) struct Established {
    channel: Channel,
    /// Streams over it.
    pub(super) streams: Idle<Question, Answer>,
    pub(super) since: Instant,
    /// When to begin with the next one.
    relief: Instant,
    /// Failures before it.
    failures: u32,
    /// The certificate that this server showed, or shows the next one.
    shown: Fingerprint,
    /// The other end showed a voter's certificate.
    pub(super) to_voter: bool,
    /// A call was answered over it. In TLS 1.3 a server's refusal of our certificate comes after
    /// the handshake, with the first call, and must count as a failure to connect.
    proven: bool,
}

impl Established {
    /// Makes calls over it.
    pub(super) fn client(&self) -> PeerServiceClient<Channel> {
        PeerServiceClient::new(self.channel.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }
}

impl Connection {
    pub(super) fn new(target: Target) -> Arc<Self> {
        let state = State::Down { why: "not tried yet".into(), failures: 0, again: Instant::now() };
        let figures = PeerFigures::of(target.id);
        Arc::new(Self { target, figures, state: watch::Sender::new(state) })
    }

    pub(super) fn target(&self) -> &Target {
        &self.target
    }

    /// Where messages over it are counted.
    pub(super) fn figures(&self) -> &PeerFigures {
        &self.figures
    }

    /// The connection; waits while it is being made.
    ///
    /// # Errors
    /// A sentence, if it could not be made.
    pub(super) async fn up(self: &Arc<Self>) -> Result<Established, Arc<str>> {
        if let Some(failures) = self.begin() {
            let connection = Arc::clone(self);
            self.target.credentials.threads.spawn(async move {
                let shown = connection.target.credentials.identity.fingerprint();
                let dialled = dial::dial(&connection.target).await;
                connection.state.send_modify(|state| state.take_over(dialled, shown, failures));
            });
        }
        let mut state = self.state.subscribe();
        let settled = state.wait_for(|state| !matches!(state, State::Dialling)).await;
        match settled.as_deref() {
            Ok(State::Established(up)) => Ok(up.clone()),
            Ok(State::Down { why, .. }) => Err(why.clone()),
            Ok(State::Dialling) | Err(_) => Err("the connection is being made".into()),
        }
    }

    /// Makes the connection as old as one that is replaced.
    #[cfg(test)]
    pub(super) fn grow_old(&self) {
        self.state.send_modify(|state| {
            if let State::Established(up) = state {
                up.relief = Instant::now();
            }
        });
    }

    /// Whether to dial now, and after how many failures. The other end must see a certificate that
    /// was replaced, or it would not know that this server votes by now.
    fn begin(&self) -> Option<u32> {
        let (now, shown) = (Instant::now(), self.target.credentials.identity.fingerprint());
        let mut begun = None;
        self.state.send_if_modified(|state| {
            begun = match state {
                State::Down { failures, again, .. } if *again <= now => {
                    let failures = *failures;
                    *state = State::Dialling;
                    Some(failures)
                }
                State::Established(up) if up.relief <= now || up.shown != shown => {
                    (up.relief, up.shown) = (now + RELIEF_PAUSE, shown);
                    Some(0)
                }
                _ => None,
            };
            matches!(state, State::Dialling)
        });
        begun
    }

    /// Whether the server at the other end of the connection that stands showed a voter's
    /// certificate.
    pub(super) fn is_to_voter(&self) -> bool {
        matches!(&*self.state.borrow(), State::Established(up) if up.to_voter)
    }

    /// Notes that a call over this connection was answered.
    pub(super) fn answered(&self, used: &Established) {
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

    /// Notes that this connection broke. One that had worked is made anew at once.
    pub(super) fn broke(&self, used: &Established, why: &str) {
        self.state.send_if_modified(|state| match state {
            State::Established(up) if up.since == used.since => {
                let failures = if up.proven { 0 } else { up.failures + 1 };
                *state = down(why.into(), failures);
                true
            }
            _ => false,
        });
    }
}

impl State {
    /// What was dialled takes the place of what there is. If there is nothing new, a connection
    /// that stands is kept.
    fn take_over(&mut self, dialled: Result<Dialled, String>, shown: Fingerprint, failures: u32) {
        let now = Instant::now();
        match dialled {
            Ok(Dialled { channel, to_voter }) => {
                let (streams, relief) = (Idle::default(), now + AGE_MAX);
                let proven = false;
                *self = Self::Established(Established {
                    channel,
                    streams,
                    since: now,
                    relief,
                    failures,
                    shown,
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
    State::Down { why, failures, again: Instant::now() + rest(failures) }
}

/// How long to rest after so many failures in a row.
fn rest(failures: u32) -> Duration {
    match failures {
        0 => Duration::ZERO,
        some => REST_MIN.saturating_mul(1 << (some - 1).min(10)).min(REST_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rests_grow_to_a_bound() {
        assert_eq!(rest(0), Duration::ZERO);
        assert_eq!([1, 2, 3, 4].map(rest), [50, 100, 200, 400].map(Duration::from_millis));
        assert_eq!([5, 100, u32::MAX].map(rest), [REST_MAX; 3]);
    }
}
