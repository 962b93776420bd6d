//! Muster's gRPC APIs and the Rust code generated from them.
//!
//! - [`enrolment`] issues certificates to new machines and servers.
//! - [`join`] carries instructions to agents and reports back to servers.
//! - [`admin`] is the API used by the CLI and dashboard.
//! - [`internal`] is the private API between servers.
//! - [`etcd`] is the subset of etcd's API that Muster calls.
//!
//! [`Connector`] builds a channel over a caller-supplied connection, and [`tunnel`] carries a TCP
//! connection over a call. Conversions to and from domain types live in the server's `api/wire` and
//! the agent's `wire` modules. The JSON form of the messages (`-o json`) is protobuf's canonical
//! mapping, with default values.
//!
//! `proto/generate` produces the files in `generated`. See CONTRIBUTING.md for how to regenerate
//! them.
//!
//! # Examples
//!
//! Encode a message in its wire format and as JSON:
//!
//! ```
//! use muster_proto::Timestamp;
//! use prost::Message as _;
//!
//! let time = Timestamp { seconds: 86_400, nanos: 0 };
//! assert_eq!(Timestamp::decode(time.encode_to_vec().as_slice())?, time);
//! assert_eq!(serde_json::to_value(time)?, "1970-01-02T00:00:00+00:00");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod admin_client;
mod channel;
mod cluster_spec;
mod codec;
mod etcd_report;
mod job_input;
mod json;
mod problem;
mod redacted;
mod service;
mod timestamp;
pub mod tunnel;
mod verdict;

pub use admin_client::AdminClient;
pub use codec::decode_bounded;
pub use job_input::{convert, decode_argument, encode_argument};
pub use json::{FactsJson, Json, PreflightJson, Struct};
pub use problem::{Fix, fix_sentence};
pub use service::RpcFuture;
pub use verdict::MachineState;

/// The enrolment API, with which a new machine authenticates and obtains a certificate.
pub mod enrolment {
    /// Version 1.
    pub mod v1 {
        include!("generated/zz_generated.muster.enrolment.v1.rs");
        include!("generated/zz_generated.muster.enrolment.v1.serde.rs");
    }
}

/// The API for enrolled nodes: job assignments, job reports and certificate renewal.
pub mod join {
    /// Version 1.
    #[expect(clippy::large_enum_variant, reason = "generated code; messages are destructured right after decoding")]
    pub mod v1 {
        include!("generated/zz_generated.muster.join.v1.rs");
        include!("generated/zz_generated.muster.join.v1.serde.rs");
    }
}

/// The administration API: clusters, pools, nodes, tokens, locks and events.
pub mod admin {
    /// Version 1.
    #[expect(clippy::large_enum_variant, reason = "generated code; messages are destructured right after decoding")]
    pub mod v1 {
        include!("generated/zz_generated.muster.admin.v1.rs");
        include!("generated/zz_generated.muster.admin.v1.serde.rs");

        pub use crate::cluster::v1::ClusterSpec;
    }

    /// The traits that a server implements, and the routes to such an implementation.
    pub mod services {
        use std::sync::Arc;

        use tonic::service::Routes;

        use super::v1;
        pub use super::v1::{
            artifact_service_server::ArtifactService, cluster_service_server::ClusterService,
            fleet_service_server::FleetService, job_service_server::JobService, node_service_server::NodeService,
            operation_service_server::OperationService, power_service_server::PowerService,
            server_service_server::ServerService, token_service_server::TokenService, user_service_server::UserService,
        };

        /// Returns the routes to all services of `server`. The limits are the sizes of one request and
        /// of one response, in bytes.
        pub fn routes<T>(server: T, request_max: usize, response_max: usize) -> Routes
        where
            T: ClusterService
                + NodeService
                + PowerService
                + TokenService
                + JobService
                + OperationService
                + ServerService
                + UserService
                + FleetService
                + ArtifactService,
        {
            let server = Arc::new(server);
            macro_rules! route {
                ($($module:ident::$name:ident),*) => {
                    Routes::default()$(.add_service(
                        v1::$module::$name::from_arc(server.clone())
                            .max_decoding_message_size(request_max)
                            .max_encoding_message_size(response_max),
                    ))*
                };
            }
            route!(
                cluster_service_server::ClusterServiceServer,
                node_service_server::NodeServiceServer,
                power_service_server::PowerServiceServer,
                token_service_server::TokenServiceServer,
                job_service_server::JobServiceServer,
                operation_service_server::OperationServiceServer,
                server_service_server::ServerServiceServer,
                user_service_server::UserServiceServer,
                fleet_service_server::FleetServiceServer,
                artifact_service_server::ArtifactServiceServer
            )
        }
    }
}

/// The inputs of jobs and preflight checks.
pub mod job {
    /// Version 1.
    pub mod v1 {
        include!("generated/zz_generated.muster.job.v1.rs");
        include!("generated/zz_generated.muster.job.v1.serde.rs");
    }
}

/// The typed form of a cluster file's `spec`.
pub mod cluster {
    /// Version 1.
    pub mod v1 {
        include!("generated/zz_generated.muster.cluster.v1.rs");
        include!("generated/zz_generated.muster.cluster.v1.serde.rs");
    }
}

/// Private APIs between servers.
pub mod internal {
    /// Raft messages and other peer requests.
    pub mod raft {
        /// Version 1.
        pub mod v1 {
            include!("generated/zz_generated.muster.internal.raft.v1.rs");
        }
    }
}

/// The subset of etcd's API (`etcdserverpb`) that Muster uses: membership, status, snapshots and
/// range reads.
pub mod etcd {
    include!("generated/zz_generated.etcdserverpb.rs");
}

/// The maximum number of approvals in one `ApproveNodes` request. The response has a node for each.
pub const APPROVALS_MAX: usize = 1_000;

/// The serialized `FileDescriptorSet` of all APIs, used for gRPC reflection and by the tests of the
/// per-method access rules.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/zz_generated.muster.bin");

pub use channel::{Connector, Stream};
pub use timestamp::Timestamp;
