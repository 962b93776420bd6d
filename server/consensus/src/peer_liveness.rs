//! Tracks when each peer last responded to this server's Raft requests. openraft's metrics do not
//! show whether a peer is alive, and they stop updating when the disk hangs.
//!
//! Also logs when a peer becomes unreachable and when it recovers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::types::{Membership, ServerId};

/// How long a peer must be unresponsive before it is logged as unreachable. This is longer than a
/// normal server restart.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(5);
/// How often the warning about an unreachable peer is logged again.
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);

/// Tracks when each Raft peer last responded. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct PeerLiveness {
    id: ServerId,
    began: Instant,
    // Held for one look-up or one change.
    peers: Arc<Mutex<BTreeMap<ServerId, Contact>>>,
}

#[derive(Clone, Debug, Default)]
struct Contact {
    heard: Option<Instant>,
    /// The time of the first failed request to the peer since it last responded.
    missed: Option<Instant>,
    /// When the peer was last logged as unreachable.
    told: Option<Instant>,
    /// The last error reaching the peer, if known.
    why: Option<String>,
}

impl PeerLiveness {
    /// Creates the tracker for server `id`, which has just started.
    pub(super) fn new(id: ServerId) -> Self {
        Self { id, began: Instant::now(), peers: Arc::default() }
    }

    /// Records that the peer has just granted this server its vote, or accepted it as leader.
    pub(super) fn record_ack(&self, from: ServerId) {
        let contact = Contact { heard: Some(Instant::now()), ..Contact::default() };
        let before = self.peers().insert(from, contact).unwrap_or_default();
        if let (Some(missed), Some(_)) = (before.missed, before.told) {
            tracing::info!(server = from, after_s = missed.elapsed().as_secs(), "server is reachable again");
        }
    }

    /// Records that the peer did not respond. `why` is `None` for a plain timeout.
    pub(super) fn record_failure(&self, to: ServerId, why: Option<&dyn Display>) {
        let mut peers = self.peers();
        let peer = peers.entry(to).or_default();
        if let Some(why) = why {
            peer.why = Some(why.to_string());
        }
        let silent = peer.missed.get_or_insert_with(Instant::now).elapsed();
        if silent >= UNREACHABLE_AFTER && peer.told.is_none_or(|told| told.elapsed() >= WARNING_INTERVAL) {
            peer.told = Some(Instant::now());
            let why = peer.why.clone().unwrap_or_else(|| "request timed out".to_owned());
            drop(peers);
            tracing::warn!(
                server = to,
                silent_s = silent.as_secs(),
                why,
                "server is unreachable; retrying (if it is permanently gone: muster server remove {to})"
            );
        }
    }

    /// Records that the peer responded, whether or not it follows this server.
    pub(super) fn reached(&self, peer: ServerId) {
        if let Some(peer) = self.peers().get_mut(&peer) {
            *peer = Contact { heard: peer.heard, ..Contact::default() };
        }
    }

    /// Returns the last error reaching the peer, unless it has responded since.
    pub(super) fn last_error(&self, peer: ServerId) -> Option<String> {
        self.peers().get(&peer)?.why.clone()
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<ServerId, Contact>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the time since the peer last responded; zero for this server itself. Returns `None`
    /// if the peer has not responded since this server started.
    pub(super) fn silence(&self, of: ServerId) -> Option<Duration> {
        if of == self.id {
            return Some(Duration::ZERO);
        }
        self.peers().get(&of)?.heard.as_ref().map(Instant::elapsed)
    }

    /// Returns the time since a quorum last responded, or `None` if none has since this server
    /// started. A joint configuration needs a quorum of both the old and the new voters.
    pub(super) fn quorum_silence(&self, members: &Membership) -> Option<Duration> {
        let silence = |voters: &BTreeSet<ServerId>| {
            let mut silences: Vec<_> = voters.iter().filter_map(|voter| self.silence(*voter)).collect();
            silences.sort_unstable();
            silences.get(voters.len() / 2).copied()
        };
        let silences: Option<Vec<_>> = members.get_joint_config().iter().map(silence).collect();
        silences?.into_iter().max()
    }

    /// Returns the time since this server started.
    pub(super) fn age(&self) -> Duration {
        self.began.elapsed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn time_since_last_contact_with_a_peer_resets_when_it_responds() {
        let liveness = PeerLiveness::new(1);
        assert_eq!((liveness.silence(1), liveness.silence(2)), (Some(Duration::ZERO), None));
        liveness.record_ack(2);
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!((liveness.silence(2), liveness.silence(3)), (Some(Duration::from_secs(3)), None));
        liveness.record_ack(2);
        assert_eq!(liveness.silence(2), Some(Duration::ZERO));
    }

    fn mk_members(voters: &[&[ServerId]]) -> Membership {
        Membership::new_with_defaults(voters.iter().map(|voters| voters.iter().copied().collect()).collect(), [])
    }

    #[tokio::test(start_paused = true)]
    async fn liveness_tracker_reports_how_long_ago_a_majority_of_voters_last_responded() {
        let liveness = PeerLiveness::new(1);
        let silence = |voters: &[&[ServerId]]| liveness.quorum_silence(&mk_members(voters)).map(|time| time.as_secs());
        assert_eq!(silence(&[&[1]]), Some(0), "it is a majority by itself");
        assert_eq!(silence(&[&[1, 2, 3]]), None);
        liveness.record_ack(2);
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!((silence(&[&[1, 2, 3]]), silence(&[&[1, 2, 3, 4]])), (Some(3), None));
        liveness.record_ack(3);
        assert_eq!(
            (silence(&[&[1, 2, 3]]), silence(&[&[1, 2, 3, 4]]), silence(&[&[1, 2]])),
            (Some(0), Some(3), Some(3))
        );
        assert_eq!(silence(&[&[1, 3], &[1, 2]]), Some(3), "both sets count while voters change");
        assert_eq!(silence(&[&[1, 3], &[1, 4]]), None);
    }

    /// Returns the log lines that `work` emits.
    fn logged(work: impl FnOnce()) -> Vec<String> {
        #[derive(Clone, Default)]
        struct Lines(Arc<Mutex<Vec<u8>>>);
        impl std::io::Write for Lines {
            fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
                self.0.lock().unwrap().write(bytes)
            }
            fn flush(&mut self) -> std::io::Result<()> {
                Ok(())
            }
        }
        let lines = Lines::default();
        let sink = lines.clone();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || sink.clone()).finish();
        tracing::subscriber::with_default(subscriber, work);
        let text = String::from_utf8(lines.0.lock().unwrap().clone()).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    #[tokio::test(start_paused = true)]
    #[ignore = "e2e: slow"]
    async fn unreachable_peer_and_its_recovery_are_logged_once() {
        let liveness = PeerLiveness::new(1);
        liveness.record_ack(2);
        let refused = "invalid peer certificate: Expired";
        let mut lines = Vec::new();
        // Send 10 messages a second for 30 minutes. Most of them simply time out.
        for message in 0..18_000 {
            tokio::time::advance(Duration::from_millis(100)).await;
            let why: Option<&dyn Display> = if message % 10 == 0 { Some(&refused) } else { None };
            lines.extend(logged(|| liveness.record_failure(2, why)));
        }
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert!(lines[0].contains("server=2") && lines[0].contains(refused), "{lines:?}");
        let back = logged(|| {
            liveness.record_ack(2);
            liveness.record_ack(2);
        });
        assert!(back.len() == 1 && back[0].contains("reachable again"), "{back:?}");
        // A brief outage, such as a restart, is not logged.
        let silent = logged(|| liveness.record_failure(2, None));
        assert!(silent.is_empty() && logged(|| liveness.record_ack(2)).is_empty());
    }
}
