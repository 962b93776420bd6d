//! Helps servers detect a rollback of their data or a jump of their clock. For this, the agent
//! reports the last Raft log position that it received, and its local time.

use std::time::Duration;

use tokio::time::Instant;

use super::Session;
use super::link::{self, POSITION_FILE};

/// The minimum interval at which the agent reports its time to a server. A server uses these
/// reports to detect a jump of its own clock, and waits only 10 seconds for one.
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);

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
        if is_due && self.link.as_ref().is_some_and(link::ServerStream::send_clock) {
            self.clocks.clock_report_at = now + CLOCK_INTERVAL;
        }
    }
}
