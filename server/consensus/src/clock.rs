//! Fleet time, the clock that timestamps Raft log entries. It follows the clocks of a quorum of
//! voters, so a single wrong clock has no effect.
//!
//! This module defines the local wall clock. [`estimate`] computes fleet time from clock readings,
//! and [`keeper`] collects those readings from the other servers.

mod estimate;
pub(crate) mod keeper;

use std::time::{SystemTime, UNIX_EPOCH};

/// A machine's wall clock. It may be wrong, and may jump at any moment.
pub trait Clock: Send + Sync + 'static {
    /// Returns the current time in milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64;
}

/// The operating system's wall clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is the wall clock source for fleet time")]
    fn now_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }
}
