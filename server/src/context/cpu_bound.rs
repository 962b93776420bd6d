//! Keeps long computations from delaying other tasks.

use std::{future::poll_fn, pin::Pin};

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::block_in_place,
};

/// Runs a future that can compute for seconds between its awaits, as for the largest cluster files and add-ons, and
/// lets another thread run the other tasks meanwhile. A small server has one work thread, so its connections would
/// otherwise miss their keep-alive pings.
pub(crate) async fn cpu_bound<F: Future>(mut future: Pin<Box<F>>) -> F::Output {
    if Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
        return future.await;
    }
    poll_fn(|context| block_in_place(|| future.as_mut().poll(context))).await
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_the_future_occupies_the_only_worker() {
        let task = tokio::spawn(cpu_bound(Box::pin(async {
            tokio::task::yield_now().await;
            let (sender, receiver) = mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            receiver.recv_timeout(Duration::from_secs(30))
        })));
        assert_eq!(task.await.unwrap(), Ok(()));
    }
}
