//! When the other end of a connection was heard last. This tells a program that has closed its
//! connection from a machine that has fallen silent.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Shared by a connection and its calls.
#[derive(Clone, Debug)]
pub(crate) struct LastHeard(Arc<Mutex<Instant>>);

impl LastHeard {
    pub(crate) fn now() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    /// Takes the result of a read. The other end's closing counts as a sign of it, a timeout of the
    /// kernel does not.
    pub(super) fn note(&self, read: &io::Result<()>) {
        let is_closing =
            |error: &io::Error| matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);
        if read.as_ref().err().is_none_or(is_closing) {
            *self.0.lock() = Instant::now();
        }
    }

    /// For how long nothing has come.
    pub(crate) fn silence(&self) -> Duration {
        self.0.lock().elapsed()
    }
}
