//! The agent's only source of wall-clock time. Servers assign all cluster timestamps; agents only
//! report their own time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the milliseconds since the Unix epoch, or 0 if the system clock is set before the epoch.
#[expect(clippy::disallowed_methods, reason = "the only place where the agent reads the system clock")]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
