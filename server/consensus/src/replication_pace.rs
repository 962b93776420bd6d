//! Which messages to a follower can wait, while one entry follows another.
//!
//! A majority commits an entry, so one of two followers is enough. A follower whose response came
//! after the commit was not needed. It gets the next entries together, [`INTERVAL`] later, and pays
//! one message and one fsync for all of them. If the other follower stalls, one commit is late by
//! that interval at most. After that the responses of this one are needed, and it never pauses.
//!
//! A follower also learns the commit index only once in that interval, and applies entries
//! together. A follower that waits for a reply or for a read gets everything at once. So does every
//! follower when entries are rare.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::options::MESSAGE_ENTRIES_MAX;
use super::types::ServerId;

/// How long entries and the commit index are held back at most; a fifth of a heartbeat.
pub(super) const INTERVAL: Duration = Duration::from_millis(20);

/// A follower that lacks this many entries is catching up, and never pauses.
pub(super) const BEHIND_MAX: u64 = MESSAGE_ENTRIES_MAX / 4;

/// The index that each follower waits for: that of its own commands, or of a read. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Expecting(watch::Sender<BTreeMap<ServerId, u64>>);

impl Expecting {
    /// Notes that `server` waits until it has applied the entry at `index`.
    pub(super) fn note(&self, server: ServerId, index: u64) {
        self.0.send_modify(|all| {
            let expected = all.entry(server).or_default();
            *expected = index.max(*expected);
        });
    }

    /// Whether `server` waits for more than the commit index that it was `told`.
    pub(super) fn waits(&self, server: ServerId, told: Option<u64>) -> bool {
        self.0.borrow().get(&server).copied() > told
    }

    /// Returns once [`Expecting::waits`] is true.
    pub(super) async fn until_waits(&self, server: ServerId, told: Option<u64>) {
        // `self` holds a sender, so the channel cannot close during the wait.
        let _ = self.0.subscribe().wait_for(|all| all.get(&server).copied() > told).await;
    }
}

/// When one follower last accepted entries, and a new commit index.
#[derive(Debug, Default)]
pub(super) struct Pace {
    entries_at: Option<Instant>,
    commit_at: Option<Instant>,
}

impl Pace {
    /// Notes that the follower has accepted a new commit index.
    pub(super) fn commit_told(&mut self, now: Instant) {
        self.commit_at = Some(now);
    }

    /// Whether a message with entries up to `last` may leave out the leader's commit index. Only if
    /// `last` is not committed: its commit then brings another message.
    pub(super) fn holds_commit_back(&self, last: u64, committed: Option<u64>, now: Instant) -> bool {
        committed < Some(last) && self.commit_at.is_some_and(|at| now < at + INTERVAL)
    }

    /// Notes that the follower has accepted entries up to `last`. Returns whether it may pause,
    /// given the leader's commit index and the end of the leader's log.
    pub(super) fn entries_accepted(&mut self, last: u64, committed: u64, appended: u64, now: Instant) -> bool {
        // Twice the interval, because the last pause lies between the two messages.
        let is_busy = self.entries_at.replace(now).is_some_and(|at| now < at + 2 * INTERVAL);
        is_busy && last <= committed && appended.saturating_sub(last) < BEHIND_MAX
    }
}

#[cfg(test)]
mod tests;
