//! In-process calls on behalf of an operator's browser. They reach the same services behind the
//! same checks.

use std::io;

use muster_proto::Connector;
use muster_trust::Peer;
use tokio::{io::duplex, runtime::Handle};
use tonic::{
    service::Routes,
    transport::{Channel, Endpoint, Server},
};

use super::listener::Accepted;
use crate::web::grpc::GrpcMetrics;

/// The buffer size in each direction, in bytes.
const ON_THE_WAY: usize = 64 * 1024;

/// The operators' services, without a socket. Cheap to clone.
#[derive(Clone)]
pub struct Inside {
    routes: Routes,
    runtime: Handle,
}

impl Inside {
    /// `routes` as the operators' listener has them. Calls are answered on the present runtime.
    #[must_use]
    pub fn new(routes: Routes) -> Self {
        Self { routes, runtime: Handle::current() }
    }

    /// A channel for a caller that has proved to be that operator. Like an outside connection, it
    /// ends when the operator's certificate expires or the operator is revoked.
    #[must_use]
    pub fn channel(&self, operator: &Peer) -> Channel {
        let (inside, operator) = (self.clone(), operator.clone());
        let connector = Connector::new(move |_| {
            let (near, far) = duplex(ON_THE_WAY);
            let accepted = Accepted::from_inside(far, operator.clone());
            let served = Server::builder()
                .layer(GrpcMetrics::of_contracts())
                .add_routes(inside.routes.clone())
                .serve_with_incoming(tokio_stream::once(Ok::<_, io::Error>(accepted)));
            inside.runtime.spawn(served);
            async { Ok(near) }
        });
        connector.connect_lazy(&Endpoint::from_static("http://inside"))
    }
}
