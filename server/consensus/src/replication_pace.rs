//! Paces replication under sustained load, by deciding which messages to a follower can be delayed.
//!
//! A quorum commits an entry, so one of two followers is enough. A follower whose response came
//! after the commit was not needed. It gets the next entries together, [`INTERVAL`] later, at the
//! cost of one message and one fsync for all of them. If the other follower stalls, one commit is
//! late by that interval at most. After that this follower's responses are needed, and it is never
//! paused.
//!
//! A follower also receives the commit index only once per interval, and applies entries together.
//! Nothing is delayed for a follower that is waiting for a reply or a read, or when entries are
//! rare.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::options::MESSAGE_ENTRIES_MAX;
use super::types::ServerId;

/// Maximum delay for entries and the commit index; a fifth of a heartbeat.
pub(super) const INTERVAL: Duration = Duration::from_millis(20);

/// A follower that lacks this many entries is catching up, and never pauses.
pub(super) const BEHIND_MAX: u64 = MESSAGE_ENTRIES_MAX / 4;

/// The log index that each follower is waiting to apply, for its own commands or for a read. Clones
/// share the same map.
#[derive(Clone, Debug, Default)]
pub(super) struct AwaitedIndices(watch::Sender<BTreeMap<ServerId, u64>>);

impl AwaitedIndices {
    /// Records that `server` is waiting to apply the entry at `index`.
    pub(super) fn note(&self, server: ServerId, index: u64) {
        self.0.send_modify(|all| {
            let expected = all.entry(server).or_default();
            *expected = index.max(*expected);
        });
    }

    /// Returns whether `server` is waiting for an index beyond `told`, the last commit index sent
    /// to it.
    pub(super) fn waits(&self, server: ServerId, told: Option<u64>) -> bool {
        self.0.borrow().get(&server).copied() > told
    }

    /// Returns once [`AwaitedIndices::waits`] is true.
    pub(super) async fn until_waits(&self, server: ServerId, told: Option<u64>) {
        // `self` holds a sender, so the channel cannot close during the wait.
        let _ = self.0.subscribe().wait_for(|all| all.get(&server).copied() > told).await;
    }
}

/// The times at which one follower last accepted entries and a new commit index.
#[derive(Debug, Default)]
pub(super) struct Pace {
    entries_at: Option<Instant>,
    commit_at: Option<Instant>,
}

impl Pace {
    /// Records that the follower has accepted a new commit index.
    pub(super) fn commit_accepted(&mut self, now: Instant) {
        self.commit_at = Some(now);
    }

    /// Returns whether a message with entries up to `last` may omit the leader's new commit index.
    /// That requires `last` to be uncommitted, so that its commit triggers another message.
    pub(super) fn holds_commit_back(&self, last: u64, committed: Option<u64>, now: Instant) -> bool {
        committed < Some(last) && self.commit_at.is_some_and(|at| now < at + INTERVAL)
    }

    /// Records that the follower has accepted entries up to `last`. Returns whether replication to
    /// it may pause, given the leader's commit index and last log index.
    pub(super) fn entries_accepted(&mut self, last: u64, committed: u64, appended: u64, now: Instant) -> bool {
        // Twice the interval, because the last pause lies between the two messages.
        let is_busy = self.entries_at.replace(now).is_some_and(|at| now < at + 2 * INTERVAL);
        is_busy && last <= committed && appended.saturating_sub(last) < BEHIND_MAX
    }
}

#[cfg(test)]
mod tests;
