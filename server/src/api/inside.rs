//! In-process calls on behalf of an operator's browser. They reach the same services behind the
//! same checks.

use std::io;

use muster_proto::{Connector, admin::v1::admin_service_server::AdminServiceServer};
use muster_trust::Peer;
use tokio::{io::duplex, runtime::Handle};
use tonic::transport::{Channel, Endpoint, Server};

use super::{admin::Admin, listener::Accepted, middleware::Guarded};
use crate::web::grpc::GrpcMetrics;

/// The buffer size in each direction, in bytes.
const ON_THE_WAY: usize = 64 * 1024;

/// The operators' service behind its checks.
pub type Operators = Guarded<AdminServiceServer<Admin>>;

/// The operators' service, without a socket. Cheap to clone.
#[derive(Clone)]
pub struct Inside {
    service: Operators,
    runtime: Handle,
}

impl Inside {
    /// `service` as the operators' listener has it. Calls are answered on the present runtime.
    #[must_use]
    pub fn new(service: Operators) -> Self {
        Self { service, runtime: Handle::current() }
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
                .serve_with_incoming(inside.service.clone(), tokio_stream::once(Ok::<_, io::Error>(accepted)));
            inside.runtime.spawn(served);
            async { Ok(near) }
        });
        connector.connect_lazy(&Endpoint::from_static("http://inside"))
    }
}
