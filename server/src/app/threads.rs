//! The Tokio runtime for client requests and background tasks, and the signal that stops the
//! server. Raft and peer connections run separately, on the main runtime.

use std::{io, sync::Arc, thread, time::Duration};

use tokio::{
    runtime::{Builder, EnterGuard, Handle, Runtime},
    sync::SetOnce,
};

/// How long shutdown waits for a task that is blocking its thread, such as a DNS lookup.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The threads that serve clients and run background tasks. They are separate from Raft's, so that
/// a burst such as 1,000 TLS handshakes does not delay Raft heartbeats.
pub(super) struct WorkThreads {
    handle: Handle,
    /// The Tokio runtime of the work threads. `None` only while this struct is being dropped.
    runtime: Option<Runtime>,
}

impl WorkThreads {
    /// Starts 1 thread per 2 cores, which leaves CPU time for the main runtime.
    ///
    /// # Errors
    /// Fails if the runtime cannot be created.
    pub(super) fn start() -> io::Result<Self> {
        Self::with(thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2)))
    }

    fn with(threads: usize) -> io::Result<Self> {
        let runtime = Builder::new_multi_thread().worker_threads(threads).thread_name("work").enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Enters the work runtime. Tasks spawned while the guard is alive run on the work threads.
    pub(super) fn enter(&self) -> EnterGuard<'_> {
        self.handle.enter()
    }
}

impl Drop for WorkThreads {
    fn drop(&mut self) {
        // The tasks must end before the main runtime, because they use its sockets and would log
        // warnings. Tokio does not allow waiting for that in an async task, so another thread waits.
        thread::scope(|scope| {
            let shut_down = || self.runtime.take().map(|runtime| runtime.shutdown_timeout(SHUTDOWN_TIMEOUT));
            let _ = thread::Builder::new().spawn_scoped(scope, shut_down);
        });
        // The runtime is still present only if that thread could not be created.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// A signal with which any task can stop the server with an error. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct StopReason(Arc<SetOnce<String>>);

impl StopReason {
    /// Stops the server with an error message. Only the first reason is kept.
    pub(super) fn end(&self, why: anyhow::Error) {
        let _ = self.0.set(format!("{why:#}"));
    }

    /// Waits until a task stops the server, and returns the reason.
    pub(super) async fn reason(&self) -> anyhow::Error {
        anyhow::anyhow!(self.0.wait().await.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::*;

    #[tokio::test]
    async fn dropping_the_thread_pool_waits_until_its_running_task_has_stopped() {
        let (work, held) = (WorkThreads::with(2).unwrap(), Arc::new(()));
        let ((started_tx, started_rx), (running, shutdown)) = (mpsc::channel(), mpsc::channel::<()>());
        // The shutdown drops this task, which unblocks the next one.
        work.handle.spawn(async move {
            let _running = running;
            std::future::pending::<()>().await;
        });
        let in_task = held.clone();
        work.handle.spawn(async move {
            let _guard = in_task;
            started_tx.send(()).unwrap();
            shutdown.recv().unwrap_err();
            std::future::pending::<()>().await;
        });
        started_rx.recv().unwrap();
        drop(work);
        assert_eq!(Arc::strong_count(&held), 1);
    }

    #[tokio::test]
    async fn blocked_thread_does_not_prevent_shutdown() {
        let work = WorkThreads::with(1).unwrap();
        let ((started_tx, started_rx), (release, released)) = (mpsc::channel(), mpsc::channel());
        let blocked = work.handle.spawn(async move {
            started_tx.send(()).unwrap();
            released.recv_timeout(60 * SHUTDOWN_TIMEOUT)
        });
        started_rx.recv().unwrap();
        drop(work);
        release.send(()).unwrap();
        assert_eq!(blocked.await.unwrap(), Ok(()));
    }
}
