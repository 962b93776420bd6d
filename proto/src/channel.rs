//! gRPC channels over caller-supplied connections. Streams and futures are boxed so that tonic's
//! client transport is compiled once instead of once per caller.

use std::io;
use std::pin::Pin;

use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tower::util::BoxService;
use tower::{ServiceExt as _, service_fn};

/// A byte stream to a server, with any TLS already established.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// A factory for the connections of a gRPC channel.
pub struct Connector(BoxService<Uri, TokioIo<Box<dyn Stream>>, io::Error>);

impl Connector {
    /// Creates a connector that calls `dial` for each new connection.
    pub fn new<S: Stream, F>(dial: impl FnMut(Uri) -> F + Send + 'static) -> Self
    where
        F: Future<Output = io::Result<S>> + Send + 'static,
    {
        let boxed = |stream: S| TokioIo::new(Box::new(stream) as Box<dyn Stream>);
        Self(BoxService::new(service_fn(dial).map_response(boxed)))
    }

    /// Creates a connector that uses `stream` and never reconnects. Once the stream has closed,
    /// gRPC calls fail with the error text given in `ended`.
    pub fn once(stream: impl Stream, ended: &'static str) -> Self {
        Self::once_boxed(Some(Box::new(stream)), ended)
    }

    fn once_boxed(mut stream: Option<Box<dyn Stream>>, ended: &'static str) -> Self {
        Self(BoxService::new(service_fn(move |_| {
            let stream = stream.take().ok_or_else(|| io::Error::new(io::ErrorKind::NotConnected, ended));
            std::future::ready(stream.map(TokioIo::new))
        })))
    }

    /// Creates a channel and connects immediately. Fails if the connection or the HTTP/2 handshake
    /// fails.
    pub fn connect(self, endpoint: Endpoint) -> Pin<Box<dyn Future<Output = Result<Channel, Error>> + Send>> {
        Box::pin(async move { endpoint.connect_with_connector(self.0).await })
    }

    /// Creates a channel that connects on its first call.
    #[must_use]
    pub fn connect_lazy(self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(self.0)
    }
}
