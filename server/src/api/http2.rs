//! Serves a gRPC service over HTTP/2 on the connections of a listener.
//!
//! This replaces tonic's server, which uses more memory per connection and has layers that Muster
//! does not need. The `grpc-timeout` header is deliberately ignored, because clients cancel their
//! calls at the deadline.

use std::{io, pin::Pin};

use hyper::{body::Incoming, server::conn::http2::Builder, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio_stream::{Stream, StreamExt as _};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tonic::{body::Body, transport::server::Connected as _};

use super::{
    listener::{Accepted, Connection},
    middleware::Grpc,
};

/// Serves calls until `shutdown` is cancelled, then waits for in-flight calls to finish. Each
/// request carries its [`Connection`] as an extension.
pub async fn serve(
    mut incoming: impl Stream<Item = io::Result<Accepted>> + Unpin,
    settings: Builder<TokioExecutor>,
    service: impl Grpc,
    shutdown: CancellationToken,
) {
    let connections = TaskTracker::new();
    while let Some(next) = shutdown.run_until_cancelled(incoming.next()).await.flatten() {
        let Ok(accepted) = next else { continue };
        // Boxed so that the connection fits in a smaller allocator size class.
        let caller = Box::new(accepted.connect_info());
        let (service, shutdown) = (service.clone(), shutdown.clone());
        let answer = service_fn(move |mut request: http::Request<Incoming>| {
            request.extensions_mut().insert(Connection::clone(&caller));
            service.clone().call(request.map(Body::new))
        });
        let mut connection = Box::new(settings.serve_connection(TokioIo::new(accepted), answer));
        connections.spawn(async move {
            let ended = match shutdown.run_until_cancelled(&mut connection).await {
                Some(ended) => ended,
                None => {
                    Pin::new(&mut *connection).graceful_shutdown();
                    connection.await
                }
            };
            if let Err(err) = ended {
                tracing::debug!(%err, "connection failed");
            }
        });
    }
    drop(incoming);
    connections.close();
    connections.wait().await;
}
