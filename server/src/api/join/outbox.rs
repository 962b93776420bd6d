//! The queue of outgoing messages to one agent.
//!
//! It uses the `futures` channel, which allocates per message. Tokio's channel takes 800 bytes even
//! when empty, and each of 10,000 streams has a queue.

use std::future::poll_fn;

use futures_channel::{mpsc, oneshot};
use muster_proto::join::v1::ServerMessage;
use parking_lot::Mutex;
use tokio_stream::{Stream, StreamExt as _};
use tonic::Status;

/// The queue capacity. Instructions are built from the latest state when there is room, so a slow
/// agent gets the latest one and the queue does not grow.
const QUEUE_CAPACITY: usize = 8;

/// A message, or the error that ends the stream.
type Item = Result<ServerMessage, Status>;

/// The sending half of the queue. Only one task may wait on it.
pub(super) struct Outbox {
    // Each mutex is held for a single poll.
    queue: Mutex<mpsc::Sender<Box<Item>>>,
    /// Detects that the response stream was dropped. It never sends; its receiver is dropped with
    /// the queue's receiver.
    open: Mutex<oneshot::Sender<()>>,
}

impl Outbox {
    /// Creates an empty queue and the response stream that reads from it.
    pub(super) fn new() -> (Self, impl Stream<Item = Item>) {
        // The channel adds one slot for its sender.
        let (queue, items) = mpsc::channel(QUEUE_CAPACITY - 1);
        let (open, guard) = oneshot::channel();
        let response = items.map(move |item: Box<Item>| {
            let _held = &guard;
            *item
        });
        (Self { queue: Mutex::new(queue), open: Mutex::new(open) }, response)
    }

    /// Waits for room and enqueues the item. Fails once the response stream is dropped.
    pub(super) async fn send(&self, item: Box<Item>) -> Result<(), Status> {
        let room = poll_fn(|cx| self.queue.lock().poll_ready(cx)).await;
        room.and_then(|()| self.queue.lock().start_send(item)).map_err(|_| Status::cancelled("the agent disconnected"))
    }

    /// Ends the response stream with `error`, unless the queue is full.
    pub(super) fn try_end(&self, error: Status) {
        let _ = self.queue.lock().try_send(Box::new(Err(error)));
    }

    /// Waits until the response stream is dropped.
    pub(super) async fn closed(&self) {
        poll_fn(|cx| self.open.lock().poll_canceled(cx)).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Sends until the queue is full, and returns the number of messages accepted.
    fn fill(outbox: &Outbox) -> usize {
        (0..100).map_while(|_| outbox.send(Box::new(Ok(ServerMessage::default()))).now_or_never()?.ok()).count()
    }

    #[tokio::test]
    async fn outbox_applies_backpressure_and_drains_on_drop() {
        let (outbox, mut response) = Outbox::new();
        assert_eq!(fill(&outbox), QUEUE_CAPACITY);
        outbox.try_end(Status::unavailable("no room"));
        response.next().await.unwrap().unwrap();
        assert_eq!(fill(&outbox), 1);
        response.next().await.unwrap().unwrap();
        outbox.try_end(Status::unavailable("the end"));
        drop(outbox);
        let mut rest: Vec<_> = response.collect().await;
        assert_eq!(rest.pop().unwrap().unwrap_err().message(), "the end");
        assert_eq!(rest.into_iter().flatten().count(), QUEUE_CAPACITY - 1);
    }

    #[tokio::test]
    async fn dropping_response_wakes_all_waiters() {
        let (outbox, response) = Outbox::new();
        fill(&outbox);
        assert!(outbox.closed().now_or_never().is_none());
        tokio::spawn(async { drop(response) });
        let (sent, ()) = tokio::join!(outbox.send(Box::new(Ok(ServerMessage::default()))), outbox.closed());
        assert_eq!(sent.unwrap_err().code(), tonic::Code::Cancelled);
    }
}
