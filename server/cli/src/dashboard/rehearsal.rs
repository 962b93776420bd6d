//! The pages of `muster demo`: the usual ones, and what only the rehearsal knows. That is one
//! sentence on how far it is, and the time of its fault.

use std::rc::Rc;

use tokio_util::sync::CancellationToken;

use super::machines::now_ms;
use super::{Board, Fleet};
use crate::client::Session;
use crate::context::Context;
use crate::exit::Failure;

/// What a rehearsal has told its pages.
#[derive(Debug, Default)]
pub(super) struct Rehearsal {
    /// How far it is, in one sentence.
    pub(super) sentence: String,
    /// When its fault happened, in Unix milliseconds, and a few words for the time picture.
    pub(super) fault: Option<(u64, String)>,
}

/// The rehearsal's handle on its pages.
pub struct RehearsalPages {
    link: String,
    opened: CancellationToken,
    board: Board,
}

impl RehearsalPages {
    /// Listens on a free port of loopback. The pages are served while the returned future is
    /// polled.
    ///
    /// # Errors
    /// If no port can be bound. The future ends only with an error.
    pub async fn open(context: Context) -> Result<(Self, impl Future<Output = Failure>), Failure> {
        let fleet = Rc::new(Fleet::called_by(move || Session::of_context(&context, None)));
        let board = Board::default();
        let (sign_in, serving) = super::open(0, fleet, board.clone()).await?;
        Ok((Self { link: sign_in.link().to_owned(), opened: sign_in.opened(), board }, serving))
    }

    /// The link to open. It works once.
    pub fn link(&self) -> &str {
        &self.link
    }

    /// Waits until somebody has signed in with the link.
    pub async fn opened(&self) {
        self.opened.cancelled().await;
    }

    /// Shows `sentence` on every page, in place of the one before.
    pub fn say(&self, sentence: &str) {
        self.board.change(|records| sentence.clone_into(&mut records.rehearsal.get_or_insert_default().sentence));
    }

    /// Marks the present moment in the time picture.
    pub fn mark(&self, words: &str) {
        self.board
            .change(|records| records.rehearsal.get_or_insert_default().fault = Some((now_ms(), words.to_owned())));
    }
}
