//! A simulated server's wall clock: virtual time plus an injected offset.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use muster_consensus::Clock;
use tokio::time::Instant;

/// The start time of every run: 2026-11-22T00:00:00Z.
const START_MS: u64 = 1_795_305_600_000;

/// Returns the correct Unix time, in milliseconds, at `since` after the start of a run.
#[must_use]
pub fn right_ms(since: Duration) -> u64 {
    START_MS + u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A virtual wall clock that can be stepped. Each step persists, as when a machine's clock is set.
#[derive(Debug)]
pub struct SteppedClock {
    started_at: Instant,
    wrong_by_ms: AtomicI64,
}

impl SteppedClock {
    /// Creates a clock with no offset.
    #[must_use]
    pub fn new() -> Self {
        Self { started_at: Instant::now(), wrong_by_ms: AtomicI64::new(0) }
    }

    /// Steps the clock by `by_ms` milliseconds, forward or backward.
    pub fn step(&self, by_ms: i64) {
        self.wrong_by_ms.fetch_add(by_ms, Ordering::Relaxed);
    }
}

impl Default for SteppedClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SteppedClock {
    fn now_ms(&self) -> u64 {
        right_ms(self.started_at.elapsed()).saturating_add_signed(self.wrong_by_ms.load(Ordering::Relaxed))
    }
}
