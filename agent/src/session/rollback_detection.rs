//! Reports the last seen Raft log position and the local time, which servers use to detect a
//! rollback of their data or a clock jump.

use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use super::Session;

const POSITION_FILE: &str = "log-position";

/// The minimum interval between clock reports. It is below the idle tick of 5 seconds, so a report
/// arrives within the 10 seconds after which servers accept a clock jump.
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);

/// Reads the last log position received from a server. Returns an empty vector if there is none.
pub(super) fn stored_position(state_dir: &Path) -> Vec<u8> {
    std::fs::read(state_dir.join(POSITION_FILE)).unwrap_or_default()
}

impl Session {
    /// Stores a server's log position. It is not fsynced: it changes with every instruction, and
    /// servers ignore a damaged one.
    pub(super) fn store_position(&self, position: &[u8]) {
        if let Err(error) = std::fs::write(self.agent.settings.state_dir.join(POSITION_FILE), position) {
            tracing::warn!(%error, "cannot store the server's log position");
        }
    }

    /// Reports the clock if this machine is a control plane and a report is due.
    pub(super) fn report_clock(&mut self, now: Instant) {
        let is_due = !self.preflight.certificates.is_empty() && now >= self.clocks.clock_report_at;
        if is_due && self.link.as_ref().is_some_and(super::ServerStream::send_clock) {
            self.clocks.clock_report_at = now + CLOCK_INTERVAL;
        }
    }
}
