//! What time it is for the fleet: what a majority of the voters' clocks say, so that one that is
//! wrong moves nothing.
//!
//! Reading order: this file (a machine's own clock), [`reckoning`] (pure: from clocks that may be
//! wrong to the fleet's time), [`keeper`] (asks the other servers, and tells stamps).

pub(super) mod keeper;
mod reckoning;

use std::time::{SystemTime, UNIX_EPOCH};

/// A machine's clock, which anybody may set wrong and right again at any moment.
pub trait Clock: Send + Sync + 'static {
    /// Milliseconds since 1970.
    fn now_ms(&self) -> u64;
}

/// The clock of this machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "a named clock: the fleet's time comes from it and others")]
    fn now_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }
}
