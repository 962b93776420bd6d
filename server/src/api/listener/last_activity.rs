//! Tracks the last activity on a connection, to distinguish a process that closed its connection
//! from a machine that became unreachable.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// The time of the peer's last activity, shared by a connection and its calls.
#[derive(Clone, Debug)]
pub(crate) struct LastActivity(Arc<Mutex<Instant>>);

impl LastActivity {
    pub(crate) fn now() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    /// Sets the time of the peer's last activity to now if `read` succeeded or the peer closed the
    /// connection. Other errors, such as a TCP timeout, do not count as activity.
    pub(super) fn note(&self, read: &io::Result<()>) {
        let is_closing =
            |error: &io::Error| matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);
        if read.as_ref().err().is_none_or(is_closing) {
            *self.0.lock() = Instant::now();
        }
    }

    /// Returns the time since the peer's last activity.
    pub(crate) fn silence(&self) -> Duration {
        self.0.lock().elapsed()
    }
}
