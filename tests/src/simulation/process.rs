//! A simulated process: all tasks of one server from startup to exit, which are suspended, resumed
//! and killed together.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use muster_storage::process::Simulated;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::task_order::TaskOrder;

/// Number of stored task handles that triggers the removal of finished tasks' handles.
const TASKS_KEPT: usize = 256;

/// A simulated server process, from startup to exit.
#[derive(Debug)]
pub struct Process {
    lifecycle: Mutex<Lifecycle>,
    task_order: Arc<TaskOrder>,
}

#[derive(Debug)]
struct Lifecycle {
    tasks: Vec<AbortHandle>,
    sleepers: Vec<Waker>,
    /// Number of faults that currently suspend the process.
    stops: u32,
    ended: Option<ExitReason>,
    random: fastrand::Rng,
    disk: Range,
    /// Time at which the last pending write becomes durable.
    durable_at: Option<Instant>,
}

/// The reason that a simulated process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// The process was killed, or its machine lost power.
    Killed,
    /// The process exited on its own with this reason.
    Exited(String),
}

/// The range of a simulated disk's latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// Minimum latency.
    pub least: Duration,
    /// Maximum latency.
    pub most: Duration,
}

impl Process {
    /// Creates a running process.
    #[must_use]
    pub fn new(seed: u64, disk: Range, task_order: Arc<TaskOrder>) -> Arc<Self> {
        let lifecycle = Lifecycle {
            tasks: Vec::new(),
            sleepers: Vec::new(),
            stops: 0,
            ended: None,
            random: fastrand::Rng::with_seed(seed),
            disk,
            durable_at: None,
        };
        Arc::new(Self { lifecycle: Mutex::new(lifecycle), task_order })
    }

    fn lifecycle(&self) -> MutexGuard<'_, Lifecycle> {
        self.lifecycle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Kills the process immediately. None of its tasks runs again.
    pub fn kill(&self) {
        self.finish(ExitReason::Killed);
    }

    /// Suspends the process, like SIGSTOP. Suspensions nest.
    pub fn stop(&self) {
        self.lifecycle().stops += 1;
    }

    /// Undoes one suspension. The process resumes after the last one is undone.
    pub fn resume(&self) {
        let mut lifecycle = self.lifecycle();
        lifecycle.stops = lifecycle.stops.saturating_sub(1);
        if lifecycle.stops == 0 {
            let sleepers = std::mem::take(&mut lifecycle.sleepers);
            drop(lifecycle);
            sleepers.into_iter().for_each(Waker::wake);
        }
    }

    /// Checks whether the process is suspended.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.lifecycle().stops > 0
    }

    /// Sets the latency of subsequent disk operations.
    pub fn set_disk(&self, disk: Range) {
        self.lifecycle().disk = disk;
    }

    /// Checks whether a write is in flight that a power cut could lose.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.lifecycle().durable_at.is_some_and(|at| Instant::now() < at)
    }

    /// Returns the reason that the process ended, or `None` if it is alive.
    #[must_use]
    pub fn ended(&self) -> Option<ExitReason> {
        self.lifecycle().ended.clone()
    }

    fn finish(&self, ended: ExitReason) {
        let mut lifecycle = self.lifecycle();
        lifecycle.ended.get_or_insert(ended);
        let tasks = std::mem::take(&mut lifecycle.tasks);
        lifecycle.sleepers.clear();
        drop(lifecycle);
        tasks.iter().for_each(AbortHandle::abort);
    }
}

impl Simulated for Process {
    fn adopt(&self, task: AbortHandle) {
        let mut lifecycle = self.lifecycle();
        if lifecycle.ended.is_some() {
            drop(lifecycle);
            return task.abort();
        }
        if lifecycle.tasks.len() >= TASKS_KEPT {
            lifecycle.tasks.retain(|task| !task.is_finished());
        }
        lifecycle.tasks.push(task);
    }

    fn may_run(&self, waker: &Waker) -> bool {
        let mut lifecycle = self.lifecycle();
        if lifecycle.ended.is_some() {
            return false;
        }
        if lifecycle.stops > 0 {
            lifecycle.sleepers.push(waker.clone());
            return false;
        }
        drop(lifecycle);
        self.task_order.admits(waker)
    }

    fn random(&self) -> u64 {
        self.lifecycle().random.u64(..)
    }

    fn disk_pause(&self) -> Duration {
        let mut lifecycle = self.lifecycle();
        let Range { least, most } = lifecycle.disk;
        let spread = u64::try_from((most - least).as_micros()).unwrap_or(u64::MAX);
        let pause = least + Duration::from_micros(lifecycle.random.u64(0..=spread));
        lifecycle.durable_at = lifecycle.durable_at.max(Some(Instant::now() + pause));
        pause
    }

    fn end(&self, why: &str) {
        self.finish(ExitReason::Exited(why.to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use muster_storage::process::{self, spawn_in};

    use super::*;

    const AT_ONCE: Range = Range { least: Duration::ZERO, most: Duration::ZERO };

    fn mk_process() -> Arc<Process> {
        let task_order = Arc::new(TaskOrder::default());
        tokio::spawn(task_order.clone().keep());
        Process::new(1, AT_ONCE, task_order)
    }

    /// Returns a counter that a nested task of `process` increments every millisecond.
    fn counting(process: &Arc<Process>) -> Arc<AtomicU32> {
        let count = Arc::new(AtomicU32::new(0));
        let counted = count.clone();
        spawn_in(process.clone(), async move {
            process::spawn(async move {
                loop {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    counted.fetch_add(1, Ordering::Relaxed);
                }
            });
        });
        count
    }

    async fn after_ten_ms(count: &AtomicU32) -> u32 {
        let before = count.load(Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(10)).await;
        count.load(Ordering::Relaxed) - before
    }

    #[tokio::test(start_paused = true)]
    async fn killed_process_runs_no_tasks_or_child_tasks() {
        let process = mk_process();
        let count = counting(&process);
        assert!(after_ten_ms(&count).await >= 9);
        process.kill();
        assert_eq!(after_ten_ms(&count).await, 0);
        let late = counting(&process);
        assert_eq!(after_ten_ms(&late).await, 0, "tasks spawned after the process ended must not run");
        assert_eq!(process.ended(), Some(ExitReason::Killed));
    }

    #[tokio::test(start_paused = true)]
    async fn process_suspended_twice_runs_again_only_after_being_resumed_twice() {
        let process = mk_process();
        let count = counting(&process);
        process.stop();
        process.stop();
        after_ten_ms(&count).await;
        process.resume();
        assert_eq!(after_ten_ms(&count).await, 0);
        process.resume();
        assert!(after_ten_ms(&count).await >= 9);
    }

    #[tokio::test(start_paused = true)]
    async fn simulated_process_stops_running_its_tasks_when_it_exits() {
        let process = mk_process();
        let count = counting(&process);
        let ending = spawn_in(process.clone(), async { process::end("enough") });
        assert!(ending.await.is_err());
        assert_eq!(after_ten_ms(&count).await, 0);
        assert_eq!(process.ended(), Some(ExitReason::Exited("enough".into())));
    }
}
