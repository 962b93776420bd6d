//! Logs denied calls and their callers.
//!
//! Denials go only to the server's log, because an unauthorized caller must not be able to write
//! events or audit records. Callers without a certificate are not logged: they are anonymous and
//! unbounded in number.

use std::collections::BTreeMap;
use std::time::Duration;

use http::{HeaderMap, Request, Uri};
use muster_trust::Pin;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::{access::rule, listener::Connection};

/// The period over which repeated denials of an RPC are counted together, to limit log volume.
const WINDOW: Duration = Duration::from_secs(600);
/// The maximum number of denial counters kept in each [`WINDOW`]. There is one counter for each
/// combination of caller and RPC. Once the limit is reached, new combinations share one overflow
/// counter.
const PAIRS_MAX: usize = 1024;
/// The maximum number of characters of a denial's message that are logged. The message may echo
/// client input.
const REASON_MAX: usize = 200;

/// The connection and URI of a call, kept so that the call can be logged if it is denied.
pub(super) struct CallAttempt(Option<Connection>, Uri);

impl CallAttempt {
    pub(crate) fn of<B>(request: &Request<B>) -> Self {
        Self(request.extensions().get::<Connection>().cloned(), request.uri().clone())
    }
}

/// The rate-limited log of denied calls for one listener.
#[derive(Default)]
pub(super) struct RefusedCalls(Mutex<Counts>);

impl RefusedCalls {
    /// Logs the call if its response headers carry `PERMISSION_DENIED` or `UNAUTHENTICATED`,
    /// whichever check or service denied it.
    pub(crate) fn note(&self, CallAttempt(connection, uri): &CallAttempt, answer: &HeaderMap) {
        let is_denial = |status: &Status| matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated);
        let Some(status) = Status::from_header_map(answer).filter(is_denial) else { return };
        let Some(Connection { remote, peer: Some(peer), .. }) = connection else { return };
        let (key, call) = (peer.spki_fingerprint, rule(uri.path()).map_or("unknown", |rule| rule.name));
        let line = self.0.lock().count(key, call, Instant::now());
        match line {
            Some(Line::Named(times)) => {
                let reason: String = status.message().chars().take(REASON_MAX).collect();
                tracing::warn!(caller = %peer.spiffe, %key, %remote, call, times, reason, "a call was refused");
            }
            Some(Line::Others(times)) => tracing::warn!(times, "too many refused callers to log individually"),
            None => {}
        }
    }
}

/// A log line about denied calls, with the number of denials counted in the current aggregation
/// period ([`WINDOW`]).
#[derive(Debug, PartialEq, Eq)]
enum Line {
    Named(u64),
    Others(u64),
}

#[derive(Default)]
struct Counts {
    since: Option<Instant>,
    pairs: BTreeMap<([u8; 32], &'static str), u64>,
    others: u64,
}

impl Counts {
    /// Counts a denied call. Returns a line to log when the count reaches 1, 10, 100 and so on.
    fn count(&mut self, key: Pin, call: &'static str, now: Instant) -> Option<Line> {
        if self.since.is_none_or(|since| now.duration_since(since) >= WINDOW) {
            *self = Self { since: Some(now), ..Self::default() };
        }
        let pair = (*key.as_bytes(), call);
        let is_named = self.pairs.len() < PAIRS_MAX || self.pairs.contains_key(&pair);
        let times = if is_named { self.pairs.entry(pair).or_default() } else { &mut self.others };
        *times += 1;
        let line = if is_named { Line::Named(*times) } else { Line::Others(*times) };
        (*times == 10_u64.pow(times.ilog10())).then_some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: usize) -> Pin {
        Pin::from_spki(&number.to_be_bytes())
    }

    #[test]
    fn repeated_denials_are_logged_at_a_limited_rate_per_caller_and_rpc() {
        let (mut counts, now) = (Counts::default(), Instant::now());
        let lines: Vec<Line> = (0..5000).filter_map(|_| counts.count(key(1), "GetStatus", now)).collect();
        assert_eq!(lines, [1, 10, 100, 1000].map(Line::Named));
        assert_eq!(counts.count(key(1), "TakeBackup", now), Some(Line::Named(1)));
        assert_eq!(counts.count(key(2), "GetStatus", now), Some(Line::Named(1)));
        assert_eq!(counts.count(key(1), "GetStatus", now + WINDOW), Some(Line::Named(1)));
    }

    #[test]
    fn denied_calls_are_counted_together_once_too_many_callers_are_tracked() {
        let (mut counts, now) = (Counts::default(), Instant::now());
        let lines: Vec<Line> = (0..PAIRS_MAX + 500).filter_map(|n| counts.count(key(n), "Attach", now)).collect();
        assert_eq!(lines[PAIRS_MAX..], [1, 10, 100].map(Line::Others));
        assert_eq!(counts.pairs.len(), PAIRS_MAX);
    }
}
