//! How old the state here may be: when a majority was last known to stand behind the leader that
//! this server follows.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use super::{Ledger, READ_WITHIN, ReadError};

/// How long a confirmation is waited for while a majority has been silent for a while.
const GLANCE: Duration = Duration::from_secs(1);

/// The last such moment; nothing before the first.
#[derive(Clone, Debug, Default)]
pub(super) struct Confirmed(Arc<Mutex<Option<Instant>>>);

impl Ledger {
    /// A majority answered the leader at that moment, and this server heard of it.
    pub fn note_majority(&self, moment: Instant) {
        let mut last = self.confirmed.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last = last.max(Some(moment));
    }

    /// How old the state here may be, if that is worth a word: how long no majority has been heard
    /// of, once that is longer than a fail-over takes. [`Duration::MAX`] if there never was one
    /// since this server started.
    #[must_use]
    pub fn unconfirmed_for(&self) -> Option<Duration> {
        let last = *self.confirmed.0.lock().unwrap_or_else(PoisonError::into_inner);
        Some(last.map_or(Duration::MAX, |last| last.elapsed())).filter(|age| *age > READ_WITHIN)
    }

    /// Has a majority confirm that the state here is up to date. One that has been silent for a
    /// while is not waited for long.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn confirm(&self) -> Result<(), ReadError> {
        let within = if self.unconfirmed_for().is_some() { GLANCE } else { READ_WITHIN };
        self.read_within(within, |_| ()).await
    }
}
