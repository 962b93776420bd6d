//! The agent's only clock. It decides nothing about a cluster: servers set the timestamps, and
//! machines only report their time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since the Unix epoch; 0 if the machine's clock is before the epoch.
#[expect(clippy::disallowed_methods, reason = "this is the named clock of the agent")]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
