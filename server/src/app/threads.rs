//! The server's work threads and its stop signal. The Raft log and peer connections run on the main
//! runtime, and all other work runs on the work threads.

mod batching;

use std::{
    io,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::{
    runtime::{Builder, EnterGuard, Handle},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

use self::batching::Pace;
use crate::sessions::Sessions;

/// The shutdown timeout for a task that blocks its thread, such as a DNS lookup.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Tokio's `global_queue_interval`: how often a busy thread polls tasks that the log or the disk
/// has woken. With the default of 31, a flood of handshakes would delay their replies.
const GLOBAL_QUEUE_INTERVAL: u32 = 3;
/// The OS name of the work threads.
const NAME: &str = "work";

/// The threads for clients and background tasks. 1,000 TLS handshakes, or planning for 10,000
/// machines, can keep them busy for seconds without delaying a Raft heartbeat.
pub(super) struct WorkThreads {
    handle: Handle,
    stop: CancellationToken,
    /// Closed when the runtime has ended. The mutex only makes it `Sync`.
    ended: Mutex<mpsc::Receiver<()>>,
}

impl WorkThreads {
    /// Starts 1 thread per 2 cores, because waking a thread on another core costs more than most
    /// tasks. The threads work in batches while many agents attach to `sessions`.
    ///
    /// # Errors
    /// Fails if a thread or the runtime cannot be created.
    pub(super) fn start(sessions: Sessions) -> io::Result<Self> {
        Self::with(thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2)), sessions)
    }

    fn with(threads: usize, sessions: Sessions) -> io::Result<Self> {
        // The current-thread scheduler has no LIFO slot, so it keeps a batch together.
        let mut builder = if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
        builder.global_queue_interval(GLOBAL_QUEUE_INTERVAL);
        let pace = Mutex::new(Pace::new(Instant::now()));
        builder.worker_threads(threads).thread_name(NAME).enable_all().on_thread_park(move || {
            let pause = pace.lock().pause(sessions.attachments(), Instant::now());
            thread::sleep(pause);
        });
        let (stop, (began, begun), (ends, ended)) = (CancellationToken::new(), mpsc::channel(), mpsc::channel());
        let stopped = stop.clone().cancelled_owned();
        // A dedicated thread owns the runtime, because Tokio does not allow dropping a runtime from
        // an async task.
        thread::Builder::new().name(NAME.to_owned()).spawn(move || {
            let _ends = ends;
            match builder.build() {
                Ok(runtime) => {
                    let _ = began.send(Ok(runtime.handle().clone()));
                    runtime.block_on(stopped);
                }
                Err(error) => drop(began.send(Err(error))),
            }
        })?;
        Ok(Self { handle: begun.recv().map_err(io::Error::other)??, stop, ended: Mutex::new(ended) })
    }

    /// Enters the work runtime. Tasks spawned while the guard is alive run on the work threads.
    pub(super) fn enter(&self) -> EnterGuard<'_> {
        self.handle.enter()
    }
}

impl Drop for WorkThreads {
    fn drop(&mut self) {
        // The tasks must end before the main runtime, because they use its sockets and would log
        // warnings.
        self.stop.cancel();
        let _ = self.ended.get_mut().recv_timeout(SHUTDOWN_TIMEOUT);
    }
}

/// A signal with which any task can stop the server with an error. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct StopReason(watch::Sender<Option<String>>);

impl StopReason {
    pub(super) fn new() -> Self {
        Self(watch::Sender::new(None))
    }

    /// Stops the server with an error message. Only the first reason is kept.
    pub(super) fn end(&self, why: anyhow::Error) {
        self.0.send_if_modified(|reason| {
            let first = reason.is_none();
            if first {
                *reason = Some(format!("{why:#}"));
            }
            first
        });
    }

    /// Waits until a task stops the server, and returns the reason.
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
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn drop_waits_for_running_task() {
        for threads in [1, 3] {
            let (work, held) = (WorkThreads::with(threads, Sessions::default()).unwrap(), Arc::new(()));
            let ((began, has_begun), stop, in_task) = (mpsc::channel(), work.stop.clone(), held.clone());
            work.handle.spawn(async move {
                let _held = in_task;
                began.send(()).unwrap();
                // Block the thread until the drop has started.
                while !stop.is_cancelled() {
                    thread::yield_now();
                }
                std::future::pending::<()>().await;
            });
            has_begun.recv().unwrap();
            drop(work);
            assert_eq!(Arc::strong_count(&held), 1, "{threads} threads");
        }
    }

    #[tokio::test]
    async fn blocked_thread_does_not_prevent_shutdown() {
        let work = WorkThreads::with(1, Sessions::default()).unwrap();
        let ((began, has_begun), (release, released)) = (mpsc::channel(), mpsc::channel());
        let blocked = work.handle.spawn(async move {
            began.send(()).unwrap();
            released.recv_timeout(60 * SHUTDOWN_TIMEOUT)
        });
        has_begun.recv().unwrap();
        drop(work);
        release.send(()).unwrap();
        assert_eq!(blocked.await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn threads_pause_during_attach_burst() {
        let sessions = Sessions::default();
        let (work, began) = (WorkThreads::with(1, sessions.clone()).unwrap(), Instant::now());
        let burst = work.handle.spawn(async move {
            for _ in 0..20 {
                (0..100).for_each(|_| sessions.open(&"node".into()).make_current());
                // A timer forces the thread to park.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        });
        burst.await.unwrap();
        assert!(began.elapsed() >= Duration::from_millis(200), "{:?}", began.elapsed());
    }
}
