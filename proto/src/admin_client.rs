//! A client of all services of the administration API, over one channel.

use tonic::transport::Channel;

use crate::admin::v1;

/// The maximum size of a response, in bytes. A page of 1,000 nodes or clusters with large reports
/// or specs exceeds the default of 4 MiB.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// A client of `muster.admin.v1`. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AdminClient(Channel);

macro_rules! services {
    ($($name:ident: $module:ident::$client:ident),* $(,)?) => {$(
        #[doc = concat!("Returns a `", stringify!($client), "`.")]
        pub fn $name(&self) -> v1::$module::$client<Channel> {
            v1::$module::$client::new(self.0.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
        }
    )*};
}

impl AdminClient {
    /// Creates a client that sends its calls over `channel`.
    pub fn new(channel: Channel) -> Self {
        Self(channel)
    }

    services! {
        clusters: cluster_service_client::ClusterServiceClient,
        nodes: node_service_client::NodeServiceClient,
        power: power_service_client::PowerServiceClient,
        tokens: token_service_client::TokenServiceClient,
        jobs: job_service_client::JobServiceClient,
        operations: operation_service_client::OperationServiceClient,
        servers: server_service_client::ServerServiceClient,
        users: user_service_client::UserServiceClient,
        fleet: fleet_service_client::FleetServiceClient,
        artifacts: artifact_service_client::ArtifactServiceClient,
    }
}
