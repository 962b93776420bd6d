//! Estimates fleet time, which timestamps log entries, from server clocks that may be wrong. This
//! module performs no I/O.
//!
//! Each `at` parameter is a monotonic time: the milliseconds since the estimate was created. All
//! clocks are assumed to run at the same rate, so each is represented by its *origin*, its reading
//! at `at` = 0.

use std::collections::{BTreeMap, BTreeSet};

use crate::types::ServerId;

/// A clock change of up to this many milliseconds is a normal correction by time synchronisation,
/// not a jump.
const CORRECTION_MAX_MS: u64 = 1_000;

/// How long a wall clock must be stable after a jump, in milliseconds, before its new time is used
/// for log entry timestamps.
const JUMP_SETTLE_MS: u64 = 10_000;

/// Maximum plausible downtime of a fleet. If at startup the clock is further than this ahead of the
/// last log entry's timestamp, the clock is treated as having jumped.
const DOWNTIME_MAX_MS: u64 = 366 * 24 * 3600 * 1000;

/// A clock's origin: its reading at monotonic time 0, in milliseconds since the Unix epoch.
type Origin = i64;

fn origin(at: u64, shown_ms: u64) -> Origin {
    signed(shown_ms).saturating_sub(signed(at))
}

fn shown(origin: Origin, at: u64) -> u64 {
    u64::try_from(origin.saturating_add(signed(at))).unwrap_or(0)
}

fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

/// A clock with jumps filtered out. A jump is accepted once the clock has stayed stable after it.
#[derive(Debug)]
struct FilteredClock {
    /// The clock's offset from monotonic time according to its latest reading, without filtering
    /// out jumps.
    shown: Origin,
    origin: Origin,
    /// A jump that is not accepted yet: the clock's new offset from monotonic time, and when that
    /// offset was first seen.
    leapt: Option<(Origin, u64)>,
}

impl FilteredClock {
    const fn new(origin: Origin) -> Self {
        Self { shown: origin, origin, leapt: None }
    }

    fn look(&mut self, at: u64, seen: Origin) {
        let is = |other: Origin| seen.abs_diff(other) <= CORRECTION_MAX_MS;
        self.leapt = match self.leapt {
            _ if is(self.origin) => None,
            Some((to, since)) if is(to) && at.saturating_sub(since) >= JUMP_SETTLE_MS => None,
            Some((to, since)) if is(to) => Some((to, since)),
            _ => Some((seen, at)),
        };
        self.shown = seen;
        if self.leapt.is_none() {
            self.origin = seen;
        }
    }
}

/// One server's estimate of the current time, derived from the voters' clocks.
#[derive(Debug)]
pub(super) struct ClockEstimate {
    id: ServerId,
    /// The clocks of this server and of every server that has answered a clock query.
    clocks: BTreeMap<ServerId, FilteredClock>,
    /// The clock that timestamps log entries, represented by its reading at monotonic time 0.
    fleet: Origin,
    /// The local wall clock after correction by the voters' clocks, represented by its reading at
    /// monotonic time 0.
    right: Origin,
    /// Whether the clocks of a quorum of voters are known.
    is_known: bool,
    /// The latest timestamp in the replicated state, and the monotonic time at which this server
    /// first saw it.
    latest: (u64, u64),
}

impl ClockEstimate {
    /// Creates the estimate at monotonic time 0. `shown_ms` is the local clock's reading.
    /// `latest_ms` is the latest timestamp in the replicated state, or 0 if the state is empty.
    pub(super) fn new(id: ServerId, shown_ms: u64, latest_ms: u64) -> Self {
        let (shown, latest) = (signed(shown_ms), signed(latest_ms));
        let is_empty = latest_ms == 0;
        let is_far = !is_empty && shown_ms > latest_ms.saturating_add(DOWNTIME_MAX_MS);
        let clocks = BTreeMap::from([(id, FilteredClock::new(if is_far { latest } else { shown }))]);
        let fleet = if is_empty { shown } else { latest };
        Self { id, clocks, fleet, right: shown, is_known: false, latest: (latest_ms, 0) }
    }

    /// Records a reading of the clock of server `from`.
    pub(super) fn record_reading(&mut self, at: u64, from: ServerId, shown_ms: u64) {
        let seen = origin(at, shown_ms);
        self.clocks.entry(from).or_insert_with(|| FilteredClock::new(seen)).look(at, seen);
    }

    /// Updates the estimate at monotonic time `at` from the local clock's reading (`shown_ms`), the
    /// latest timestamp in the replicated state (`latest_ms`) and the current voters.
    ///
    /// The clock that timestamps log entries advances with monotonic time. It is adjusted only if a
    /// quorum of the voters' clocks are all ahead of it, or all behind it.
    pub(super) fn look(&mut self, at: u64, shown_ms: u64, latest_ms: u64, voters: &BTreeSet<ServerId>) {
        self.record_reading(at, self.id, shown_ms);
        if self.latest.0 == 0 && latest_ms > 0 {
            self.fleet = origin(at, latest_ms);
        }
        if latest_ms > self.floor(at) {
            self.latest = (latest_ms, at);
        }
        let fleet = self.corrected(self.fleet, |clock| clock.origin, voters);
        self.is_known = fleet.is_some();
        self.fleet = fleet.unwrap_or(self.fleet);
        let shown = origin(at, shown_ms);
        self.right = self.corrected(shown, |clock| clock.shown, voters).unwrap_or(shown);
    }

    /// Corrects `clock` if a quorum of the voters' clocks are all ahead of it or all behind it,
    /// moving it just far enough that they no longer are. `of` selects the filtered or the raw
    /// reading of each voter's clock.
    ///
    /// Returns `None` if fewer than a quorum of the voters' clocks are known.
    fn corrected(
        &self,
        clock: Origin,
        of: fn(&FilteredClock) -> Origin,
        voters: &BTreeSet<ServerId>,
    ) -> Option<Origin> {
        let mut clocks: Vec<Origin> = voters.iter().filter_map(|id| self.clocks.get(id).map(of)).collect();
        clocks.sort_unstable();
        let quorum = voters.len() / 2 + 1;
        let least = clocks.len().checked_sub(quorum)?;
        Some(clock.clamp(clocks[least], clocks[quorum - 1]))
    }

    /// Returns the earliest timestamp that a new log entry may have at monotonic time `at`.
    ///
    /// This bound starts at the latest timestamp in the state and advances at half speed.
    /// Timestamps therefore keep increasing while a clock that is behind catches up.
    fn floor(&self, at: u64) -> u64 {
        let (latest_ms, since) = self.latest;
        latest_ms.saturating_add(at.saturating_sub(since) / 2)
    }

    /// Returns the timestamp for an entry created at monotonic time `at`.
    pub(super) fn stamp(&self, at: u64) -> u64 {
        shown(self.fleet, at).max(self.floor(at))
    }

    /// Returns the local time corrected by the voters' clocks.
    pub(super) fn corrected_ms(&self, at: u64) -> u64 {
        shown(self.right, at)
    }

    /// Returns how many milliseconds the clock of server `id` is ahead of the time that a quorum of
    /// voters agrees on (negative if behind). Returns `None` if either time is unknown.
    pub(super) fn offset(&self, id: ServerId) -> Option<i64> {
        self.clocks.get(&id).filter(|_| self.is_known).map(|clock| clock.shown.saturating_sub(self.right))
    }

    /// Returns whether the clocks of a quorum of voters are known.
    pub(super) const fn is_known(&self) -> bool {
        self.is_known
    }
}

#[cfg(test)]
mod tests;
