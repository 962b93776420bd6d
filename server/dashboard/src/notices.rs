//! Stores action results for the page that the browser is redirected to (Post/Redirect/Get), so
//! that reloading a page never repeats an action.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::actions::ActionOutcome;
use muster_cli::client::request_id;

/// Number of results kept per browser session.
const MAX_NOTICES: usize = 16;
/// How long a result and its undo button remain available.
const NOTICE_TTL: Duration = Duration::from_secs(10 * 60);
/// How long a result that contains a secret remains available.
const SECRET_TTL: Duration = Duration::from_secs(60);

/// The result of an action.
#[derive(Clone)]
pub(super) struct Notice {
    pub(super) title: &'static str,
    pub(super) outcome: ActionOutcome,
}

/// The latest results of one browser session, each with its ID and creation time. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Notices(Arc<Mutex<VecDeque<(String, Instant, Notice)>>>);

impl Notices {
    /// Stores a result and returns its ID.
    pub(super) fn keep(&self, notice: Notice) -> String {
        let (id, mut all) = (request_id(), self.0.lock().unwrap_or_else(PoisonError::into_inner));
        all.truncate(MAX_NOTICES - 1);
        all.push_front((id.clone(), Instant::now(), notice));
        id
    }

    /// Returns the action result with this ID. If the result contains a secret, only the first call
    /// returns the secret; later calls return an empty string in its place.
    pub(crate) fn show(&self, id: &str) -> Option<Notice> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|(_, at, notice)| {
            at.elapsed() < if notice.outcome.secret.is_some() { SECRET_TTL } else { NOTICE_TTL }
        });
        let (_, _, notice) = all.iter_mut().find(|(own, ..)| own == id)?;
        let secret = notice.outcome.secret.as_mut().map(std::mem::take);
        let mut shown = notice.clone();
        shown.outcome.secret = secret;
        Some(shown)
    }
}
