//! Deterministic scheduling: server tasks that are ready at the same time run in spawn order.
//!
//! Tokio wakes the waiters of a value in a random order that cannot be seeded. Each woken task
//! therefore registers here and waits until all ready tasks have registered. They then run one at a
//! time, oldest first.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

/// The scheduler that makes ready server tasks run in a deterministic order. Each task asks it for
/// permission whenever the task is polled.
#[derive(Debug, Default)]
pub struct TaskOrder {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// The waiting tasks, by task ID.
    ready: BTreeMap<u64, Waker>,
    /// IDs of the tasks that may run now.
    admitted: BTreeSet<u64>,
    scheduler_waker: Option<Waker>,
}

impl TaskOrder {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks whether the current task may run. If not, `waker` is woken when it may.
    pub fn admits(&self, waker: &Waker) -> bool {
        let Some(task) = current_task_id() else { return true };
        let mut inner = self.inner();
        if inner.admitted.remove(&task) {
            return true;
        }
        inner.ready.insert(task, waker.clone());
        let scheduler_waker = inner.scheduler_waker.take();
        drop(inner);
        scheduler_waker.into_iter().for_each(Waker::wake);
        false
    }

    /// Admits waiting tasks until aborted. No task can run unless this future is running.
    pub async fn keep(self: Arc<Self>) {
        loop {
            poll_fn(|context| {
                let mut inner = self.inner();
                if inner.ready.is_empty() {
                    inner.scheduler_waker = Some(context.waker().clone());
                    return Poll::Pending;
                }
                Poll::Ready(())
            })
            .await;
            // This resumes only when no other task is runnable, so all ready tasks have registered
            // by then.
            tokio::task::yield_now().await;
            let ready = {
                let mut inner = self.inner();
                let ready = std::mem::take(&mut inner.ready);
                inner.admitted.extend(ready.keys());
                ready
            };
            ready.into_values().for_each(Waker::wake);
        }
    }
}

/// Returns the current task's ID as a number. Tokio assigns IDs in spawn order, but exposes the
/// number only through `Display`.
fn current_task_id() -> Option<u64> {
    tokio::task::try_id()?.to_string().parse().ok()
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::task::Context;

    use tokio::sync::watch;

    use super::*;

    struct Turned<F>(Arc<TaskOrder>, Pin<Box<F>>);

    impl<F: Future> Future for Turned<F> {
        type Output = F::Output;

        fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
            if self.0.admits(context.waker()) { self.1.as_mut().poll(context) } else { Poll::Pending }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_woken_by_the_same_watch_channel_run_in_spawn_order() {
        let task_order = Arc::new(TaskOrder::default());
        let scheduler_waker = tokio::spawn(task_order.clone().keep());
        let (value, order) = (watch::Sender::new(0), Arc::new(Mutex::new(Vec::new())));
        let tasks: Vec<_> = (0..40)
            .map(|number| {
                let (mut seen, order) = (value.subscribe(), order.clone());
                let task = async move {
                    seen.changed().await.unwrap();
                    order.lock().unwrap().push(number);
                };
                tokio::spawn(Turned(task_order.clone(), Box::pin(task)))
            })
            .collect();
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        value.send_replace(1);
        for task in tasks {
            task.await.unwrap();
        }
        assert_eq!(*order.lock().unwrap(), (0..40).collect::<Vec<_>>());
        scheduler_waker.abort();
    }
}
