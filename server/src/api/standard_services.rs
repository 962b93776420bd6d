//! The standard gRPC services of the admin API: health checking and server reflection.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic_health::{ServingStatus, server::health_reporter};
use tonic_reflection::server::{Builder, Error};

use super::access::ADMIN_SERVICES;
use crate::context::Server;

/// The interval at which the health status is updated.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Adds both services to `routes`. The health status is `SERVING` once `serves` is cancelled, for as
/// long as a quorum confirms this server's state.
///
/// # Errors
/// Fails if the built-in descriptors cannot be decoded.
pub fn add(routes: Routes, server: Server, serves: CancellationToken) -> Result<Routes, Error> {
    let reflection = || {
        let builder = Builder::configure()
            .register_encoded_file_descriptor_set(muster_proto::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
        ADMIN_SERVICES.into_iter().chain(["grpc.health.v1.Health"]).fold(builder, Builder::with_service_name)
    };
    let (reporter, health) = health_reporter();
    tokio::spawn(server.stopping.clone().run_until_cancelled_owned(async move {
        let mut reported = None;
        loop {
            let is_serving =
                serves.is_cancelled() && server.store.is_voter() && server.store.unconfirmed_for().is_none();
            let status = if is_serving { ServingStatus::Serving } else { ServingStatus::NotServing };
            if reported.replace(status) != Some(status) {
                for service in [""].into_iter().chain(ADMIN_SERVICES) {
                    reporter.set_service_status(service, status).await;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }));
    Ok(routes.add_service(health).add_service(reflection().build_v1()?).add_service(reflection().build_v1alpha()?))
}
