//! gRPC channels over connections that the caller makes. Streams and futures are boxed here, so
//! that tonic's client transport is compiled once and not for each caller.

use std::io;
use std::pin::Pin;

use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tower::util::BoxService;
use tower::{ServiceExt as _, service_fn};

/// A connection to a server, after TLS if there is any.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Makes a connection whenever the channel needs one.
pub struct Connector(BoxService<Uri, TokioIo<Box<dyn Stream>>, io::Error>);

impl Connector {
    /// Calls `dial` for each connection.
    pub fn new<S: Stream, F>(dial: impl FnMut(Uri) -> F + Send + 'static) -> Self
    where
        F: Future<Output = io::Result<S>> + Send + 'static,
    {
        let boxed = |stream: S| TokioIo::new(Box::new(stream) as Box<dyn Stream>);
        Self(BoxService::new(service_fn(dial).map_response(boxed)))
    }

    /// Has this one connection and never makes another, so that nothing reconnects unnoticed. Calls
    /// after its end fail with the text `ended`.
    pub fn once(stream: impl Stream, ended: &'static str) -> Self {
        Self::once_boxed(Some(Box::new(stream)), ended)
    }

    fn once_boxed(mut stream: Option<Box<dyn Stream>>, ended: &'static str) -> Self {
        Self(BoxService::new(service_fn(move |_| {
            let stream = stream.take().ok_or_else(|| io::Error::new(io::ErrorKind::NotConnected, ended));
            std::future::ready(stream.map(TokioIo::new))
        })))
    }

    /// Connects now. Fails if there is no connection, or no HTTP/2 on it.
    pub fn connect(self, endpoint: Endpoint) -> Pin<Box<dyn Future<Output = Result<Channel, Error>> + Send>> {
        Box::pin(async move { endpoint.connect_with_connector(self.0).await })
    }

    /// Connects with the first call.
    #[must_use]
    pub fn connect_lazy(self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(self.0)
    }
}
