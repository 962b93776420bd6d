//! Communication between servers, on port 9446: mainly the transport of [`muster_consensus`].
//!
//! ```text
//! consensus ──> client ──> connection ──> dial ══ TLS ══> listener ──> service ──> consensus
//!                                                                         └──────> backend
//! ```
//!
//! Suggested reading order:
//!
//! - [`rpc`]: the request types and their wire format.
//! - [`client`]: calls other servers. `dial` opens a `connection`, and an `exchange` is a stream on
//!   it.
//! - [`service`]: serves their requests.
//! - [`start_check`]: peers verify that a starting server still has everything it acknowledged.
//! - [`raft_access`]: blocks Raft messages until that check has passed.
//! - [`addresses`]: tracks servers whose address has changed.
//! - [`forwarding`]: the commands that a server may forward.
//! - [`backend`]: the operations that the service needs from this server.
//! - [`leader`]: the replication status reported by the leader.
//! - [`agent_logs`]: fetches agent logs stored on another server.
//!
//! Raft's logic is in `consensus`, keys and payloads are in `operations`, and the listener's
//! sockets and TLS are in `api::listener`, assembled in `app`.

pub mod addresses;
pub mod agent_logs;
pub mod backend;
pub mod client;
mod connection;
mod dial;
mod exchange;
pub mod forwarding;
pub mod leader;
pub mod raft_access;
pub mod rpc;
pub mod service;
pub mod start_check;

pub use client::Client;
pub use dial::Credentials;
pub use raft_access::RaftAccess;
// Re-exported for callers that use the peer client without depending on consensus.
pub use muster_consensus::{Peer, ServerId, TransportError};

/// Maximum bytes of one message, in either direction. Larger data is sent in chunks.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The gRPC status code that tells a calling server that another process has taken over its server
/// id. The code is used for nothing else.
const PROCESS_REPLACED: tonic::Code = tonic::Code::Aborted;
/// The gRPC metadata key under which a `Tunnel` call carries its encoded `TunnelRequest`.
const TUNNEL_REQUEST: &str = "muster-tunnel-bin";

#[cfg(test)]
mod tests;
