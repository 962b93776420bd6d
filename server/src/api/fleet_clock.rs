//! The clock that listeners use to check the validity period of client certificates.

use std::{fmt, time::Duration};

use rustls::{pki_types::UnixTime, time_provider::TimeProvider};

use crate::store::StateStore;

/// A rustls time provider that tolerates a wrong local clock. It returns the local time, but
/// corrects it if a quorum of Raft voters reports a different time (see `StateStore::clock_ms`).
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
