//! Operators who call from inside of this process, on whose behalf a browser asked: the same
//! services, behind the same checks.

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

/// Bytes on their way in each direction.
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

    /// A way for whoever has proved to be that operator. It ends and opens like a connection from
    /// outside: with the operator's certificate, and with a revocation.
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
