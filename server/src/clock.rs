//! The server's only source of wall-clock time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns milliseconds since the Unix epoch, or 0 if the clock is set before the epoch.
#[expect(clippy::disallowed_methods, reason = "the server's only read of the system clock")]
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
