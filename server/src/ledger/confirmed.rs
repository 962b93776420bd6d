//! How stale the local state may be: the last time that a majority was known to follow this
//! server's leader.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{Ledger, READ_WITHIN, ReadError};

/// The shorter timeout for a confirmation, used when no majority has been heard for a while.
const GLANCE: Duration = Duration::from_secs(1);

/// The last such moment; nothing before the first.
#[derive(Clone, Debug, Default)]
pub(super) struct Confirmed(Arc<Mutex<Option<Instant>>>);

impl Ledger {
    /// A majority answered the leader at that moment, and this server heard of it.
    pub fn note_majority(&self, moment: Instant) {
        let mut last = self.confirmed.0.lock();
        *last = last.max(Some(moment));
    }

    /// How long no majority has been heard, if that is longer than a fail-over takes; otherwise
    /// `None`. [`Duration::MAX`] if none was heard since this server started.
    #[must_use]
    pub fn unconfirmed_for(&self) -> Option<Duration> {
        let last = *self.confirmed.0.lock();
        Some(last.map_or(Duration::MAX, |last| last.elapsed())).filter(|age| *age > READ_WITHIN)
    }

    /// Asks a majority to confirm that the local state is up to date. The timeout is short if no
    /// majority has been heard for a while.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn confirm(&self) -> Result<(), ReadError> {
        let within = if self.unconfirmed_for().is_some() { GLANCE } else { READ_WITHIN };
        self.read_within(within, |_| ()).await
    }
}
