//! The clock by which listeners judge the dates of callers' certificates.

use std::{fmt, time::Duration};

use rustls::{pki_types::UnixTime, time_provider::TimeProvider};

use crate::ledger::Ledger;

/// `Ledger::clock_ms`: a server whose own clock has leapt goes on letting in whom the others
/// let in.
pub struct FleetClock(pub Ledger);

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
