//! Tracks how stale the local state may be, as the time since a quorum last acknowledged the
//! leader.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{READ_TIMEOUT, ReadError, StateStore};

/// The shorter read timeout used when there has been no recent quorum contact.
const NO_QUORUM_READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The time of the last quorum contact, or `None` before the first.
#[derive(Clone, Debug, Default)]
pub(super) struct Confirmed(Arc<Mutex<Option<Instant>>>);

impl StateStore {
    /// Records that a quorum acknowledged the leader at `moment`.
    pub fn record_quorum_contact(&self, moment: Instant) {
        let mut last = self.confirmed.0.lock();
        *last = last.max(Some(moment));
    }

    /// Returns the time since the last quorum contact if it is longer than a failover takes,
    /// otherwise `None`. Returns [`Duration::MAX`] if there has been no contact since startup.
    #[must_use]
    pub fn unconfirmed_for(&self) -> Option<Duration> {
        let last = *self.confirmed.0.lock();
        Some(last.map_or(Duration::MAX, |last| last.elapsed())).filter(|age| *age > READ_TIMEOUT)
    }

    /// Confirms with a quorum that the local state is up to date. Uses a shorter timeout if there
    /// has been no recent quorum contact.
    ///
    /// # Errors
    /// Returns a [`ReadError`] if no quorum responds in time or the server is stopping.
    pub async fn confirm(&self) -> Result<(), ReadError> {
        let within = if self.unconfirmed_for().is_some() { NO_QUORUM_READ_TIMEOUT } else { READ_TIMEOUT };
        self.read_within(within, |_| ()).await
    }
}
