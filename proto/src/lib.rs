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
//! mapping.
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

mod channel;
mod cluster_spec;
mod codec;
mod etcd_report;
mod json;
mod redacted;
mod timestamp;
pub mod tunnel;

pub use json::{FactsJson, Json, PreflightJson};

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

/// The serialized `FileDescriptorSet` of all APIs, used for gRPC reflection and by the tests of the
/// per-method access rules.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/zz_generated.muster.bin");

pub use channel::{Connector, Stream};
pub use timestamp::Timestamp;
