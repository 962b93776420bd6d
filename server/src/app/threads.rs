//! The server's threads, and its reason for stopping. The log and peer connections run on the main
//! runtime, all other work on the threads here.

mod pace;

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

use self::pace::Pace;
use crate::sessions::Sessions;

/// How long a stopping server waits for a task that blocks its thread, such as a name lookup.
const END_WITHIN: Duration = Duration::from_secs(1);
/// A busy thread takes every so many tasks from those that the log or the disk has woken. With
/// tokio's 31, a flood of handshakes would hold their replies back.
const REMOTE_EVERY: u32 = 3;
/// What the system calls these threads.
const NAME: &str = "work";

/// The threads for clients and background tasks. A thousand TLS handshakes, or planning for ten
/// thousand machines, can keep them busy for seconds without delaying a heartbeat.
pub(super) struct WorkThreads {
    handle: Handle,
    stop: CancellationToken,
    /// Closed when the runtime has ended. The mutex only makes it `Sync`.
    ended: Mutex<mpsc::Receiver<()>>,
}

impl WorkThreads {
    /// Starts one thread per two cores: waking a thread on another core costs more than most tasks.
    /// They work in batches while many agents attach to `sessions`.
    ///
    /// # Errors
    /// If the system gives no more threads.
    pub(super) fn start(sessions: Sessions) -> io::Result<Self> {
        Self::with(thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2)), sessions)
    }

    fn with(threads: usize, sessions: Sessions) -> io::Result<Self> {
        // The scheduler for one thread has no LIFO slot, so it keeps a batch together.
        let mut builder = if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
        builder.global_queue_interval(REMOTE_EVERY);
        let pace = Mutex::new(Pace::new(Instant::now()));
        builder.worker_threads(threads).thread_name(NAME).enable_all().on_thread_park(move || {
            let pause = pace.lock().pause(sessions.attachments(), Instant::now());
            thread::sleep(pause);
        });
        let (stop, (began, begun), (ends, ended)) = (CancellationToken::new(), mpsc::channel(), mpsc::channel());
        let stopped = stop.clone().cancelled_owned();
        // This thread owns the runtime: tokio does not let a task of another one drop it.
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

    /// Tasks that are spawned while the guard lives run on these threads.
    pub(super) fn enter(&self) -> EnterGuard<'_> {
        self.handle.enter()
    }
}

impl Drop for WorkThreads {
    fn drop(&mut self) {
        // Their tasks use sockets of the main runtime, and print warnings. So they must end before
        // it does.
        self.stop.cancel();
        let _ = self.ended.get_mut().recv_timeout(END_WITHIN);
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
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn a_task_that_is_running_has_ended_when_the_threads_are_dropped() {
        for threads in [1, 3] {
            let (work, held) = (WorkThreads::with(threads, Sessions::default()).unwrap(), Arc::new(()));
            let ((began, has_begun), stop, in_task) = (mpsc::channel(), work.stop.clone(), held.clone());
            work.handle.spawn(async move {
                let _held = in_task;
                began.send(()).unwrap();
                // Keeps its thread until the drop has begun.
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
    async fn a_task_that_blocks_its_thread_does_not_keep_a_server_from_stopping() {
        let work = WorkThreads::with(1, Sessions::default()).unwrap();
        let ((began, has_begun), (release, released)) = (mpsc::channel(), mpsc::channel());
        let blocked = work.handle.spawn(async move {
            began.send(()).unwrap();
            released.recv_timeout(60 * END_WITHIN)
        });
        has_begun.recv().unwrap();
        drop(work);
        release.send(()).unwrap();
        assert_eq!(blocked.await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn the_threads_pause_while_many_agents_attach() {
        let sessions = Sessions::default();
        let (work, began) = (WorkThreads::with(1, sessions.clone()).unwrap(), Instant::now());
        let burst = work.handle.spawn(async move {
            for _ in 0..20 {
                (0..100).for_each(|_| sessions.open(&"node".into()).take_place());
                // An event for which the thread has to look.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        });
        burst.await.unwrap();
        assert!(began.elapsed() >= Duration::from_millis(200), "{:?}", began.elapsed());
    }
}
