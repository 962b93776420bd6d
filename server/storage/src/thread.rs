//! The storage thread's handle, and the abort after a disk error.

use std::future::Future;
use std::thread::JoinHandle;

use muster_common::errors::format_chain;

use super::Error;
use crate::process::{self, EndOnPanic};

/// The join handle of the storage thread. Its owner must join it at shutdown.
#[must_use]
pub struct StoreThread(Option<JoinHandle<()>>);

impl StoreThread {
    pub(super) fn start(run: impl FnOnce() + Send + 'static) -> Result<Self, Error> {
        let guarded = move || {
            let _guard = EndOnPanic("the storage thread");
            run();
        };
        let thread = std::thread::Builder::new().name("storage".to_owned()).spawn(guarded);
        thread.map(|thread| Self(Some(thread))).map_err(Error::Thread)
    }

    /// Spawns the storage loop as a task of a simulated process instead of as a thread.
    pub(super) fn simulate(run: impl Future<Output = ()> + Send + 'static) -> Self {
        process::spawn(async move {
            let _guard = EndOnPanic("the storage thread");
            run.await;
        });
        Self(None)
    }

    /// Waits for the storage thread to exit, which it does once all `Store` handles are dropped,
    /// its queue is drained and the log is closed. Returns immediately in a simulation.
    pub fn join(self) {
        // A panic on the thread aborts the process, so the join cannot fail.
        let _ = self.0.map(JoinHandle::join);
    }
}

/// Aborts the process after a disk error, because no further write may be acknowledged. `what`
/// names the affected data in the error message, such as "the log".
pub fn end(what: &str, error: &Error) -> ! {
    process::end(&format!("cannot persist {what}: {}", format_chain(error)))
}
