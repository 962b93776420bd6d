//! The results of actions, kept for the page that the browser is sent to afterwards. So no page is
//! the answer to a form, and loading a page again repeats nothing.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::actions::ActionOutcome;
use crate::client::request_id;

/// How many results are kept for one browser. People act one thing at a time.
const KEPT: usize = 16;
/// After this time a result is not shown any more, nor its offer to take the action back.
const SHOWN_FOR: Duration = Duration::from_secs(10 * 60);
/// A secret waits no longer for the page that shows it.
const SECRET_FOR: Duration = Duration::from_secs(60);

/// The result of an action.
#[derive(Clone)]
pub(super) struct Notice {
    pub(super) title: &'static str,
    pub(super) outcome: ActionOutcome,
}

/// The latest results of one browser, each with its id and time. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Notices(Arc<Mutex<VecDeque<(String, Instant, Notice)>>>);

impl Notices {
    /// Keeps a result, and returns its id.
    pub(super) fn keep(&self, notice: Notice) -> String {
        let (id, mut all) = (request_id(), self.0.lock().unwrap_or_else(PoisonError::into_inner));
        all.truncate(KEPT - 1);
        all.push_front((id.clone(), Instant::now(), notice));
        id
    }

    /// The result with that id. Only the first call gets its secret; later ones get an empty one.
    pub(super) fn show(&self, id: &str) -> Option<Notice> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|(_, at, notice)| {
            at.elapsed() < if notice.outcome.secret.is_some() { SECRET_FOR } else { SHOWN_FOR }
        });
        let (_, _, notice) = all.iter_mut().find(|(own, ..)| own == id)?;
        let secret = notice.outcome.secret.as_mut().map(std::mem::take);
        let mut shown = notice.clone();
        shown.outcome.secret = secret;
        Some(shown)
    }
}
