//! The server's threads, and its reason for stopping. The log and peer connections run on the main
//! runtime, all other work on the threads here.

use tokio::{
    runtime::{Builder, EnterGuard, Runtime},
    sync::watch,
};

/// The threads for clients and background tasks. A thousand TLS handshakes, or planning for ten
/// thousand machines, can keep them busy for seconds without delaying a heartbeat.
pub(super) struct WorkThreads(Option<Runtime>);

impl WorkThreads {
    /// Starts one thread per two cores: waking a thread on another core costs more than most tasks.
    ///
    /// # Errors
    /// If the system gives no more threads.
    pub(super) fn start() -> std::io::Result<Self> {
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        let runtime = Builder::new_multi_thread().worker_threads(threads).thread_name("work").enable_all().build()?;
        Ok(Self(Some(runtime)))
    }

    /// Tasks that are spawned while the guard lives run on these threads.
    pub(super) fn enter(&self) -> Option<EnterGuard<'_>> {
        self.0.as_ref().map(Runtime::enter)
    }
}

impl Drop for WorkThreads {
    fn drop(&mut self) {
        // A plain drop would block on the threads, which is not allowed inside a task.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Where tasks say that the server must end. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct StopReason(watch::Sender<Option<String>>);

impl StopReason {
    pub(super) fn new() -> Self {
        Self(watch::Sender::new(None))
    }

    /// Stops the server with a message for its operator. Only the first reason is kept.
    pub(super) fn end(&self, why: anyhow::Error) {
        self.0.send_if_modified(|reason| {
            let first = reason.is_none();
            if first {
                *reason = Some(format!("{why:#}"));
            }
            first
        });
    }

    /// Waits for a reason.
    pub(super) async fn reason(&self) -> anyhow::Error {
        let mut watch = self.0.subscribe();
        let reason = watch.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        match reason {
            Some(reason) => anyhow::anyhow!(reason),
            // Unreachable: `self` holds a sender, so the channel cannot close.
            None => std::future::pending().await,
        }
    }
}
