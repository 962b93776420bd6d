//! Which threads run what, and why they have to end. The log and the other servers have the
//! program's own one, all other work has these.

use tokio::{
    runtime::{Builder, EnterGuard, Runtime},
    sync::watch,
};

/// The threads for clients and for all that this server does by itself. A thousand TLS handshakes
/// at once, or the plan for ten thousand machines, keep them busy for seconds, and delay no
/// heartbeat.
pub(super) struct WorkThreads(Option<Runtime>);

impl WorkThreads {
    /// Starts one for two cores: to wake a thread on another core costs more than most tasks do.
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
        // A plain drop would wait for its threads, which no task may do.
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

    /// The server must end, and what its operator should read.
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
            // This value holds a sender, so there is always one.
            None => std::future::pending().await,
        }
    }
}
