//! A simulated process: the tasks of one server start, which are suspended, resumed and killed
//! together.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use muster_storage::process::Simulated;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::task_order::TaskOrder;

/// Number of task handles at which those of finished tasks are pruned.
const TASKS_KEPT: usize = 256;

/// A simulated process, covering one start of one server.
#[derive(Debug)]
pub struct Process {
    life: Mutex<Life>,
    task_order: Arc<TaskOrder>,
}

#[derive(Debug)]
struct Life {
    tasks: Vec<AbortHandle>,
    sleepers: Vec<Waker>,
    /// Number of faults that currently suspend the process.
    stops: u32,
    ended: Option<Ended>,
    random: fastrand::Rng,
    disk: Range,
    /// Time at which the last pending write becomes durable.
    durable_at: Option<Instant>,
}

/// The reason that a simulated process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The process was killed, or its machine lost power.
    Killed,
    /// The process exited on its own with this reason.
    Itself(String),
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
        let life = Life {
            tasks: Vec::new(),
            sleepers: Vec::new(),
            stops: 0,
            ended: None,
            random: fastrand::Rng::with_seed(seed),
            disk,
            durable_at: None,
        };
        Arc::new(Self { life: Mutex::new(life), task_order })
    }

    fn life(&self) -> MutexGuard<'_, Life> {
        self.life.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Kills the process immediately. None of its tasks runs again.
    pub fn kill(&self) {
        self.finish(Ended::Killed);
    }

    /// Suspends the process, like SIGSTOP. Suspensions nest.
    pub fn stop(&self) {
        self.life().stops += 1;
    }

    /// Undoes one suspension. The process resumes after the last one is undone.
    pub fn go_on(&self) {
        let mut life = self.life();
        life.stops = life.stops.saturating_sub(1);
        if life.stops == 0 {
            let sleepers = std::mem::take(&mut life.sleepers);
            drop(life);
            sleepers.into_iter().for_each(Waker::wake);
        }
    }

    /// Checks whether the process is suspended.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.life().stops > 0
    }

    /// Sets the latency of subsequent disk operations.
    pub fn set_disk(&self, disk: Range) {
        self.life().disk = disk;
    }

    /// Checks whether a write is in flight that a power cut could lose.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.life().durable_at.is_some_and(|at| Instant::now() < at)
    }

    /// Returns the reason that the process ended, or `None` if it is alive.
    #[must_use]
    pub fn ended(&self) -> Option<Ended> {
        self.life().ended.clone()
    }

    fn finish(&self, ended: Ended) {
        let mut life = self.life();
        life.ended.get_or_insert(ended);
        let tasks = std::mem::take(&mut life.tasks);
        life.sleepers.clear();
        drop(life);
        tasks.iter().for_each(AbortHandle::abort);
    }
}

impl Simulated for Process {
    fn adopt(&self, task: AbortHandle) {
        let mut life = self.life();
        if life.ended.is_some() {
            drop(life);
            return task.abort();
        }
        if life.tasks.len() >= TASKS_KEPT {
            life.tasks.retain(|task| !task.is_finished());
        }
        life.tasks.push(task);
    }

    fn may_run(&self, waker: &Waker) -> bool {
        let mut life = self.life();
        if life.ended.is_some() {
            return false;
        }
        if life.stops > 0 {
            life.sleepers.push(waker.clone());
            return false;
        }
        drop(life);
        self.task_order.admits(waker)
    }

    fn random(&self) -> u64 {
        self.life().random.u64(..)
    }

    fn disk_pause(&self) -> Duration {
        let mut life = self.life();
        let Range { least, most } = life.disk;
        let spread = u64::try_from((most - least).as_micros()).unwrap_or(u64::MAX);
        let pause = least + Duration::from_micros(life.random.u64(0..=spread));
        life.durable_at = life.durable_at.max(Some(Instant::now() + pause));
        pause
    }

    fn end(&self, why: &str) {
        self.finish(Ended::Itself(why.to_owned()));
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
        assert_eq!(process.ended(), Some(Ended::Killed));
    }

    #[tokio::test(start_paused = true)]
    async fn suspended_process_resumes_after_last_suspension_ends() {
        let process = mk_process();
        let count = counting(&process);
        process.stop();
        process.stop();
        after_ten_ms(&count).await;
        process.go_on();
        assert_eq!(after_ten_ms(&count).await, 0);
        process.go_on();
        assert!(after_ten_ms(&count).await >= 9);
    }

    #[tokio::test(start_paused = true)]
    async fn exited_process_records_reason_and_stops() {
        let process = mk_process();
        let count = counting(&process);
        let ending = spawn_in(process.clone(), async { process::end("enough") });
        assert!(ending.await.is_err());
        assert_eq!(after_ten_ms(&count).await, 0);
        assert_eq!(process.ended(), Some(Ended::Itself("enough".into())));
    }
}
