//! The queue of messages to one agent.
//!
//! The channel of futures allocates for each message. That of tokio holds 800 bytes even when it is
//! empty, and each of ten thousand streams has one.

use std::future::poll_fn;

use futures_channel::{mpsc, oneshot};
use muster_proto::join::v1::ServerMessage;
use parking_lot::Mutex;
use tokio_stream::{Stream, StreamExt as _};
use tonic::Status;

/// Messages that may wait. Instructions are built from the latest state when there is room, so a
/// slow agent gets the latest one and the queue does not grow.
const WAITING_MAX: usize = 8;

/// A message, or the error that ends the stream.
type Item = Result<ServerMessage, Status>;

/// The sending end. Only one task may wait on it.
pub(super) struct Outbox {
    // Both are locked for one poll only.
    queue: Mutex<mpsc::Sender<Box<Item>>>,
    /// Sends nothing. Its receiver is dropped with that of the queue.
    open: Mutex<oneshot::Sender<()>>,
}

impl Outbox {
    /// An empty queue, and the response that reads it.
    pub(super) fn new() -> (Self, impl Stream<Item = Item>) {
        // The channel adds one place for its sender.
        let (queue, items) = mpsc::channel(WAITING_MAX - 1);
        let (open, guard) = oneshot::channel();
        let response = items.map(move |item: Box<Item>| {
            let _held = &guard;
            *item
        });
        (Self { queue: Mutex::new(queue), open: Mutex::new(open) }, response)
    }

    /// Waits for room, and adds the item. Fails once the response is dropped.
    pub(super) async fn send(&self, item: Box<Item>) -> Result<(), Status> {
        let room = poll_fn(|cx| self.queue.lock().poll_ready(cx)).await;
        room.and_then(|()| self.queue.lock().start_send(item)).map_err(|_| Status::cancelled("the agent is gone"))
    }

    /// Ends the response with this error, if there is room now.
    pub(super) fn try_end(&self, error: Status) {
        let _ = self.queue.lock().try_send(Box::new(Err(error)));
    }

    /// Waits until the response is dropped.
    pub(super) async fn closed(&self) {
        poll_fn(|cx| self.open.lock().poll_canceled(cx)).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Sends until the queue is full, and returns how many messages it took.
    fn fill(outbox: &Outbox) -> usize {
        (0..100).map_while(|_| outbox.send(Box::new(Ok(ServerMessage::default()))).now_or_never()?.ok()).count()
    }

    #[tokio::test]
    async fn a_full_queue_takes_one_message_for_each_that_is_read_and_loses_none_at_its_end() {
        let (outbox, mut response) = Outbox::new();
        assert_eq!(fill(&outbox), WAITING_MAX);
        outbox.try_end(Status::unavailable("no room"));
        response.next().await.unwrap().unwrap();
        assert_eq!(fill(&outbox), 1);
        response.next().await.unwrap().unwrap();
        outbox.try_end(Status::unavailable("the end"));
        drop(outbox);
        let mut rest: Vec<_> = response.collect().await;
        assert_eq!(rest.pop().unwrap().unwrap_err().message(), "the end");
        assert_eq!(rest.into_iter().flatten().count(), WAITING_MAX - 1);
    }

    #[tokio::test]
    async fn a_dropped_response_ends_each_wait() {
        let (outbox, response) = Outbox::new();
        fill(&outbox);
        assert!(outbox.closed().now_or_never().is_none());
        tokio::spawn(async { drop(response) });
        let (sent, ()) = tokio::join!(outbox.send(Box::new(Ok(ServerMessage::default()))), outbox.closed());
        assert_eq!(sent.unwrap_err().code(), tonic::Code::Cancelled);
    }
}
