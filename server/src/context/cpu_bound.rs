//! Keeps long computations from delaying other tasks.

use std::{pin::Pin, sync::OnceLock, task::Poll};

use futures_util::{future::lazy, pending};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::Semaphore,
    task::block_in_place,
};

/// Runs a future that can compute for seconds between its awaits, as for the largest cluster files and add-ons, and
/// lets another thread run the other tasks meanwhile. A small server has one work thread, so its connections would
/// otherwise miss their keep-alive pings.
///
/// At most as many of these futures compute at once as the runtime has work threads, which leaves processor time for
/// Raft. One that awaits does not count, but keeps its memory.
pub(crate) async fn cpu_bound<F: Future>(future: Pin<Box<F>>) -> F::Output {
    static PERMITS: OnceLock<Semaphore> = OnceLock::new();
    let runtime = Handle::current();
    if runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
        return future.await;
    }
    poll_with_permit(PERMITS.get_or_init(|| Semaphore::new(runtime.metrics().num_workers())), future).await
}

async fn poll_with_permit<F: Future>(permits: &Semaphore, mut future: Pin<Box<F>>) -> F::Output {
    loop {
        let permit = permits.acquire().await;
        if let Poll::Ready(output) = lazy(|context| block_in_place(|| future.as_mut().poll(context))).await {
            return output;
        }
        drop(permit);
        // The future has registered this task's waker.
        pending!();
    }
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

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn future_holds_a_permit_only_while_it_computes() {
        let (permits, (sender, receiver)) = (Semaphore::new(1), tokio::sync::oneshot::channel());
        let waiting = poll_with_permit(&permits, Box::pin(async { (receiver.await, permits.available_permits()) }));
        let sending = poll_with_permit(&permits, Box::pin(async { sender.send(permits.available_permits()) }));
        let both = tokio::time::timeout(Duration::from_secs(30), async { tokio::join!(waiting, sending) });
        assert_eq!(both.await, Ok(((Ok(0), 0), Ok(()))));
    }
}
