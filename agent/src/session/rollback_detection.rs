//! Reports the last seen Raft log position and the local time, which servers use to detect a
//! rollback of their data or a clock jump.

use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use super::Session;

const POSITION_FILE: &str = "log-position";

/// The minimum interval between reports of this machine's time. Servers accept a jump of their own
/// clock after 10 seconds, so a report must arrive sooner. This interval is short enough for an
/// idle agent to report on every 5-second tick.
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);

/// Reads the last log position received from a server. Returns an empty vector if there is none.
pub(super) fn stored_position(state_dir: &Path) -> Vec<u8> {
    std::fs::read(state_dir.join(POSITION_FILE)).unwrap_or_default()
}

impl Session {
    /// Stores the Raft log position received from a server. The file is not fsynced, because the
    /// position changes often and servers ignore a damaged value.
    pub(super) fn store_position(&self, position: &[u8]) {
        if let Err(error) = std::fs::write(self.agent.settings.state_dir.join(POSITION_FILE), position) {
            tracing::warn!(%error, "cannot store the server's log position");
        }
    }

    /// Sends this machine's time to the server if this is a control-plane node and a report is due.
    pub(super) fn report_clock(&mut self, now: Instant) {
        let is_due = !self.preflight.certificates.is_empty() && now >= self.clocks.clock_report_at;
        if is_due && self.link.as_ref().is_some_and(super::ServerStream::send_clock) {
            self.clocks.clock_report_at = now + CLOCK_INTERVAL;
        }
    }
}
