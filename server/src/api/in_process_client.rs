//! In-process admin API calls on behalf of a web dashboard user. They pass the same authorization
//! checks as network calls.

use std::io;

use muster_proto::Connector;
use muster_trust::Peer;
use tokio::{io::duplex, runtime::Handle};
use tonic::{
    service::Routes,
    transport::{Channel, Endpoint, Server},
};

use super::{
    listener::{Accepted, CallPolicy},
    middleware::Guarded,
};
use crate::telemetry::grpc::GrpcMetrics;

/// The buffer size of an in-process connection to the admin service, in bytes per direction.
const BUFFER_SIZE: usize = 64 * 1024;

/// The admin service wrapped in its authorization checks.
pub type GuardedAdminService = Guarded<Routes>;

/// An in-process connector to the admin service. Cheap to clone.
#[derive(Clone)]
pub struct InProcessClient {
    service: GuardedAdminService,
    runtime: Handle,
}

impl InProcessClient {
    /// Creates a connector to `service`, which must be the same service that the admin listener
    /// exposes. Calls run on the current Tokio runtime.
    #[must_use]
    pub fn new(service: GuardedAdminService) -> Self {
        Self { service, runtime: Handle::current() }
    }

    /// Returns a channel that calls the service as `user`. The caller must already have
    /// authenticated that user.
    ///
    /// Like a network connection, the channel closes when the user's certificate expires or the
    /// user is revoked.
    #[must_use]
    pub fn channel(&self, user: &Peer) -> Channel {
        self.connect(user, CallPolicy::Limited)
    }

    /// Returns a channel like [`Self::channel`] for data that several users share. Its calls do not
    /// count against the limits of `user`, who could otherwise stop the others' updates.
    #[must_use]
    pub fn shared_channel(&self, user: &Peer) -> Channel {
        self.connect(user, CallPolicy::Exempt)
    }

    fn connect(&self, user: &Peer, policy: CallPolicy) -> Channel {
        let (this, user) = (self.clone(), user.clone());
        let connector = Connector::new(move |_| {
            let (client_io, server_io) = duplex(BUFFER_SIZE);
            let accepted = Accepted::in_process(server_io, user.clone()).with_call_policy(policy.clone());
            let served = Server::builder()
                .layer(GrpcMetrics::from_descriptors())
                .serve_with_incoming(this.service.clone(), tokio_stream::once(Ok::<_, io::Error>(accepted)));
            this.runtime.spawn(served);
            async { Ok(client_io) }
        });
        connector.connect_lazy(&Endpoint::from_static("http://inside"))
    }
}
