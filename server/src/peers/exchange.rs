//! Request-response exchanges over a reused gRPC stream: each message is answered before the next
//! is sent. A separate call per message would cost headers, a task and several wake-ups.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use futures_util::stream::{self, Stream};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::service::Caller;

/// The responses to the messages of one stream.
pub(super) type ResponseStream<A> = Pin<Box<dyn Stream<Item = Result<A, Status>> + Send>>;

/// Responds to each message of a stream in order. The stream ends at the first error, or when
/// `stop` is cancelled.
pub(super) fn serve_stream<Q, A, F>(
    request: Request<Streaming<Q>>,
    stop: CancellationToken,
    answer: impl Fn(Option<Caller>, Q) -> F + Send + 'static,
) -> Response<ResponseStream<A>>
where
    Q: Send + 'static,
    A: Send + 'static,
    F: Future<Output = Result<A, Status>> + Send,
{
    let caller = request.extensions().get::<Caller>().cloned();
    let state = Some((request.into_inner(), answer));
    let answers = stream::unfold(state, move |state| {
        let (caller, stop) = (caller.clone(), stop.clone());
        async move {
            let (mut messages, answer) = state?;
            let message = tokio::select! {
                biased;
                message = messages.message() => message.transpose()?,
                () = stop.cancelled() => return None,
            };
            let result = match message {
                Ok(message) => answer(caller, message).await,
                Err(unread) => Err(unread),
            };
            let next = result.is_ok().then_some((messages, answer));
            Some((result, next))
        }
    });
    Response::new(Box::pin(answers))
}

/// A pool of open, idle streams to one server. Clones share the pool.
/// Locked only for a push or a pop.
pub(super) struct StreamPool<Q, A>(Arc<Mutex<Vec<Exchange<Q, A>>>>);

/// An open request-response stream to a server.
struct Exchange<Q, A> {
    messages: mpsc::Sender<Q>,
    answers: Streaming<A>,
}

impl<Q, A> StreamPool<Q, A> {
    /// Sends a message and waits for its response, on an idle stream or on a new one from `open`.
    /// Dropping the future also drops that stream.
    pub(super) async fn send<Opened>(
        &self,
        message: Q,
        open: impl FnOnce(ReceiverStream<Q>) -> Opened,
    ) -> Result<Response<A>, Status>
    where
        Opened: Future<Output = Result<Response<Streaming<A>>, Status>>,
    {
        let idle = self.0.lock().pop();
        let mut exchange = match idle {
            Some(exchange) => {
                // If the stream has ended, reading the response reports why.
                let _ = exchange.messages.try_send(message);
                exchange
            }
            None => {
                let (messages, sent) = mpsc::channel(1);
                let _ = messages.try_send(message);
                Exchange { messages, answers: open(ReceiverStream::new(sent)).await?.into_inner() }
            }
        };
        let answer = exchange.answers.message().await?;
        let answer = answer.ok_or_else(|| Status::unavailable("the peer closed the gRPC stream without answering"))?;
        self.0.lock().push(exchange);
        Ok(Response::new(answer))
    }
}

impl<Q, A> Default for StreamPool<Q, A> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<Q, A> Clone for StreamPool<Q, A> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
