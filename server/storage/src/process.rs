//! The process abstraction used by consensus and storage: tasks, blocking work, randomness and
//! exit.
//!
//! In production these come from Tokio and the OS. The simulation in `tests` runs a whole group of
//! servers on one thread in virtual time. There, each server's tasks belong to a [`Simulated`]
//! process, which can be killed or paused as a whole, has a seeded random generator, and has a disk
//! that takes virtual time. Production code never sets one.
//!
//! The simulation, not this module, decides which faults happen and when.

use std::future::Future;
use std::io::Write as _;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::task::{AbortHandle, JoinHandle};

/// A simulated process, shared by all of its tasks.
pub trait Simulated: Send + Sync {
    /// Registers a task that was spawned in this process.
    fn adopt(&self, task: AbortHandle);
    /// Returns whether the process's tasks may run now. If not, `waker` is called once they may.
    fn may_run(&self, waker: &Waker) -> bool;
    /// Returns the next number from the process's random generator.
    fn random(&self) -> u64;
    /// Returns how long the next simulated disk sync takes.
    fn disk_pause(&self) -> Duration;
    /// Terminates the process with a reason. Its tasks must not run afterwards.
    fn end(&self, why: &str);
}

tokio::task_local! {
    static CURRENT: Arc<dyn Simulated>;
}

/// Returns the simulated process of the current task, or `None` outside a simulation.
#[must_use]
pub fn simulated() -> Option<Arc<dyn Simulated>> {
    CURRENT.try_with(Arc::clone).ok()
}

/// Spawns a task in the caller's process, whether real or simulated.
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    // Box the future, so that Tokio's task code is compiled once per output type instead of once
    // per future.
    let future: Pin<Box<dyn Future<Output = F::Output> + Send>> = Box::pin(future);
    match simulated() {
        Some(process) => spawn_in(process, future),
        None => tokio::spawn(future),
    }
}

/// Spawns a task into a simulated process.
pub fn spawn_in<F>(process: Arc<dyn Simulated>, future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let future = Box::pin(CURRENT.scope(process.clone(), future));
    let task = tokio::spawn(Gated { process: process.clone(), future });
    process.adopt(task.abort_handle());
    task
}

/// Runs disk-bound or CPU-bound work off the async threads. A panic aborts the process.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let guarded = move || {
        let _guard = EndOnPanic("a blocking disk task");
        work()
    };
    if let Some(process) = simulated() {
        tokio::time::sleep(process.disk_pause()).await;
        return guarded();
    }
    match tokio::task::spawn_blocking(guarded).await {
        Ok(value) => value,
        // This happens only during runtime shutdown, when nothing waits for the result.
        Err(_) => std::future::pending().await,
    }
}

/// Logs `why` and aborts the process immediately, so that nothing more is acknowledged, read or
/// written.
pub fn end(why: &str) -> ! {
    note_end(why);
    // Reached only in a simulation. The process's other tasks are aborted; unwinding ends this one.
    std::panic::resume_unwind(Box::new("the simulated process has ended"))
}

/// A guard that aborts the process if a panic unwinds through it, so that other tasks do not
/// continue after partially completed work. The field describes the work.
pub struct EndOnPanic(pub &'static str);

impl Drop for EndOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            note_end(&format!("{} panicked", self.0));
        }
    }
}

/// Logs `why` and aborts the process. In a simulation, terminates only the simulated process and
/// then returns.
fn note_end(why: &str) {
    if let Some(process) = simulated() {
        return process.end(why);
    }
    tracing::error!("{why}; aborting");
    // Also write to stderr directly: the tracing subscriber may be gone or buffered, and the test
    // harness captures `eprintln!`.
    let _ = writeln!(std::io::stderr(), "muster: {why}; aborting");
    std::process::abort()
}

/// A future that is polled only while its simulated process may run.
struct Gated<F> {
    process: Arc<dyn Simulated>,
    future: Pin<Box<F>>,
}

impl<F: Future> Future for Gated<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if !self.process.may_run(context.waker()) {
            return Poll::Pending;
        }
        self.future.as_mut().poll(context)
    }
}
