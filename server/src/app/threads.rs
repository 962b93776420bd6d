//! The server's threads, and its reason for stopping. The log and peer connections run on the main
//! runtime, all other work on the threads here.

use std::time::Duration;

use tokio::{
    runtime::{Builder, EnterGuard, Runtime},
    sync::watch,
};

/// How long a stopping server waits for a task that blocks its thread, such as a name lookup.
const END_WITHIN: Duration = Duration::from_secs(1);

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
        // Their tasks use sockets of the main runtime, and print warnings. So they must end before
        // it does. tokio forbids waiting inside a task, so another thread waits.
        std::thread::scope(|scope| {
            let end = || self.0.take().map(|runtime| runtime.shutdown_timeout(END_WITHIN));
            let _ending = std::thread::Builder::new().spawn_scoped(scope, end);
        });
        // The system gave no thread.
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

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::*;

    #[tokio::test]
    async fn a_task_that_is_running_has_ended_when_the_threads_are_dropped() {
        let (work, held) = (WorkThreads::start().unwrap(), Arc::new(()));
        let ((began, has_begun), (_silent, never)) = (mpsc::channel(), mpsc::channel::<()>());
        let (entered, in_task) = (work.enter(), held.clone());
        tokio::spawn(async move {
            began.send(()).unwrap();
            // Blocks its thread, as a task does that is being polled.
            let _timed_out = never.recv_timeout(Duration::from_millis(20));
            drop(in_task);
        });
        drop(entered);
        has_begun.recv().unwrap();
        let dropping = std::time::Instant::now();
        drop(work);
        assert!(Arc::strong_count(&held) == 1 || dropping.elapsed() >= END_WITHIN);
    }
}
