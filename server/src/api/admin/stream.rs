//! Bounded response streams for the admin API. A stream ends when the client disconnects or the
//! server stops.

use std::{pin::Pin, time::Duration};

use futures_util::TryStreamExt as _;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::{Stream, wrappers::ReceiverStream};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Response, Status};

use crate::api::{limiter, status::with_reason};

/// The maximum number of stream items queued for one client. Items are produced only when the queue
/// has room, so a slow client cannot increase memory use.
const QUEUE_CAPACITY: usize = 64;
/// The number of a file's chunks that are read ahead of a slow client.
const QUEUED_CHUNKS: usize = 2;

/// How long a watch waits for a stalled client before it ends the stream.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// A boxed response stream, as tonic requires.
pub(crate) type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The sending half of a response stream.
pub(crate) struct StreamSender<T> {
    /// Items are boxed, because the channel allocates room for 32 at a time.
    out: mpsc::Sender<Result<Box<T>, Status>>,
}

impl<T: Send + 'static> StreamSender<T> {
    /// Sends one item, waiting for room in the queue.
    pub(crate) async fn send(&self, item: T) -> Result<(), Status> {
        self.out.send(Ok(Box::new(item))).await.map_err(|_| Status::cancelled("the client disconnected"))
    }

    /// Sends one item, or returns a `TooSlow` error if the queue stays full for
    /// `SEND_TIMEOUT`.
    pub(crate) async fn send_or_cut_off(&self, item: T) -> Result<(), Status> {
        timeout(SEND_TIMEOUT, self.send(item)).await.unwrap_or_else(|_| {
            let why = format!("the client read nothing for {SEND_TIMEOUT:?}; watch again from your last revision");
            Err(with_reason(Code::ResourceExhausted, why, "TooSlow"))
        })
    }
}

/// Starts a response stream whose items are produced by `feed`. The `feed` future is dropped as
/// soon as the client disconnects or the server stops. Its error becomes the status of the stream.
pub(crate) fn start<T, F>(
    stopping: &CancellationToken,
    feed: impl FnOnce(StreamSender<T>) -> F,
) -> Response<ResponseStream<T>>
where
    T: Send + 'static,
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    start_with_capacity(QUEUE_CAPACITY, stopping, feed)
}

/// Starts a response stream like [`start`] for the chunks of a file, which can each have 1 MiB.
pub(crate) fn start_transfer<T, F>(
    stopping: &CancellationToken,
    feed: impl FnOnce(StreamSender<T>) -> F,
) -> Response<ResponseStream<T>>
where
    T: Send + 'static,
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    start_with_capacity(QUEUED_CHUNKS, stopping, feed)
}

/// Starts a response stream like [`start`], but queues at most `capacity` items.
fn start_with_capacity<T, F>(
    capacity: usize,
    stopping: &CancellationToken,
    feed: impl FnOnce(StreamSender<T>) -> F,
) -> Response<ResponseStream<T>>
where
    T: Send + 'static,
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    let (out, stream) = mpsc::channel(capacity);
    let (reader, stopping) = (out.clone(), stopping.clone());
    // Otherwise each of the nested futures below would reserve room for it.
    let feed = limiter::pace(Box::pin(feed(StreamSender { out })));
    tokio::spawn(async move {
        let feed = async {
            // The producer's memory is freed before this waits for a slow client.
            let Err(status) = feed.await else { return };
            let _ = reader.send(Err(status)).await;
        };
        tokio::select! {
            () = stopping.cancelled() => {
                let _ = reader.try_send(Err(Status::unavailable("the server is stopping; watch again on another server")));
            }
            () = reader.closed() => {}
            () = feed => {}
        }
    });
    Response::new(Box::pin(ReceiverStream::new(stream).map_ok(|item: Box<T>| *item)))
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio_stream::StreamExt as _;

    use super::*;

    #[tokio::test]
    async fn stream_ends_when_producer_finishes() {
        let feed = |reader: StreamSender<u8>| async move { reader.send(7).await };
        let mut stream = start(&CancellationToken::new(), feed).into_inner();
        assert!(matches!(stream.next().await, Some(Ok(7))));
        assert!(stream.next().await.is_none());
    }

    #[tokio::test]
    async fn idle_stream_ends_when_server_stops() {
        let stopping = CancellationToken::new();
        let mut stream = start::<u8, _>(&stopping, |reader| async move {
            pending::<()>().await;
            reader.send(1).await
        })
        .into_inner();
        stopping.cancel();
        let Some(Err(status)) = stream.next().await else { panic!("expected an error status") };
        assert_eq!(status.code(), tonic::Code::Unavailable);
        assert!(stream.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_client_is_disconnected_with_too_slow_error() {
        let (alive, ended) = tokio::sync::oneshot::channel::<()>();
        let stream = start(&CancellationToken::new(), |reader| async move {
            let _alive = alive;
            loop {
                reader.send_or_cut_off(1_u8).await?;
            }
        });
        assert!(ended.await.is_err());
        let mut all: Vec<_> = stream.into_inner().collect().await;
        let last = all.pop().unwrap().unwrap_err();
        assert_eq!((all.len(), last.code()), (QUEUE_CAPACITY, Code::ResourceExhausted));
        assert_eq!(last.metadata().get(crate::api::status::REASON).unwrap(), "TooSlow");
    }

    #[tokio::test]
    async fn task_that_feeds_an_idle_stream_is_stopped_when_the_client_disconnects() {
        let (alive, ended) = tokio::sync::oneshot::channel::<()>();
        let stream = start::<u8, _>(&CancellationToken::new(), |_reader| async move {
            let _alive = alive;
            pending().await
        });
        drop(stream);
        assert!(ended.await.is_err());
    }
}
