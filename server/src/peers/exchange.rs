//! Request-response exchanges over a reused gRPC stream: each message is answered before the next
//! is sent. A separate call per message would cost headers, a task and several wake-ups.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use futures_util::stream::{self, Stream};
use muster_proto::internal::raft::v1::{InvokeRequest, InvokeResponse};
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
pub(super) fn serve_stream<F: Future<Output = Result<InvokeResponse, Status>> + Send>(
    request: Request<Streaming<InvokeRequest>>,
    stop: CancellationToken,
    answer: impl Fn(Option<Caller>, InvokeRequest) -> F + Send + 'static,
) -> Response<ResponseStream<InvokeResponse>> {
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
#[derive(Clone, Default)]
pub(super) struct StreamPool(Arc<Mutex<Vec<Exchange>>>);

/// An open request-response stream to a server.
struct Exchange {
    messages: mpsc::Sender<InvokeRequest>,
    answers: Streaming<InvokeResponse>,
}

impl StreamPool {
    /// Sends a message and waits for its response, on an idle stream or on a new one from `open`.
    /// Dropping the future also drops that stream.
    pub(super) async fn send<Opened>(
        &self,
        message: InvokeRequest,
        open: impl FnOnce(ReceiverStream<InvokeRequest>) -> Opened,
    ) -> Result<Response<InvokeResponse>, Status>
    where
        Opened: Future<Output = Result<Response<Streaming<InvokeResponse>>, Status>>,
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
