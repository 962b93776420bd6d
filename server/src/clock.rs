//! The server's only source of wall-clock time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns milliseconds since the Unix epoch, or 0 if the clock is set before the epoch.
#[expect(clippy::disallowed_methods, reason = "the server's only read of the system clock")]
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Converts milliseconds since the Unix epoch. Returns `None` after the year 9999.
pub(crate) fn to_timestamp(ms: u64) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()
}

/// Formats milliseconds since the Unix epoch as RFC 3339, in whole seconds.
pub(crate) fn date(ms: u64) -> String {
    format!("{:.0}", to_timestamp(ms).unwrap_or(jiff::Timestamp::MAX))
}
