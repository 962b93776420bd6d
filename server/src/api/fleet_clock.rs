//! The clock that listeners use to check the validity period of client certificates.

use std::{fmt, time::Duration};

use rustls::{pki_types::UnixTime, time_provider::TimeProvider};

use crate::store::StateStore;

/// A rustls time provider that returns the local time, corrected if a quorum of voters disagrees
/// with it (`StateStore::clock_ms`). A server whose own clock has jumped therefore still accepts
/// the same certificates as its peers.
pub struct FleetClock(pub StateStore);

impl fmt::Debug for FleetClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FleetClock")
    }
}

impl TimeProvider for FleetClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_millis(self.0.clock_ms())))
    }
}
