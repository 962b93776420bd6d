//! Communication between servers, on port 9446: mainly the transport of [`muster_consensus`].
//!
//! ```text
//! consensus ──> client ──> connection ──> dial ══ TLS ══> listener ──> service ──> consensus
//!                                                                         └──────> backend
//! ```
//!
//! Reading order: [`ask`] (what can be asked, and its form on the wire), [`client`] (calls other
//! servers; a `connection` is made by `dial`, an `exchange` is a stream over it), [`service`]
//! (answers them), [`start_check`] (peers judge whether a server that starts still has what it
//! acknowledged), [`raft_access`] (no Raft message passes before), [`addresses`] (servers that
//! moved), [`forwarding`] (commands a server may forward), [`backend`] (what the service has this
//! server do), [`leader`] (how the group is doing, as its leader knows), [`logs`] (log lines that
//! another server keeps).
//!
//! Absent on purpose: decisions of Raft (`consensus`), keys and payloads (`operations`), sockets
//! and TLS of the listener (`api::listener`, put together in `app`).

pub mod addresses;
pub mod ask;
pub mod backend;
pub mod client;
mod connection;
mod dial;
mod exchange;
pub mod forwarding;
pub mod leader;
pub mod logs;
pub mod raft_access;
pub mod service;
pub mod start_check;

pub use client::Client;
pub use dial::Credentials;
pub use raft_access::RaftAccess;
// For those who call over the wire and do not enter consensus.
pub use muster_consensus::{Peer, ServerId, TransportError};

/// Maximum bytes of one message, in either direction. Larger data is sent in chunks.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Entries are split into several messages beyond this many bytes. At 100 Mbit/s, a message of 1
/// MiB delays the next heartbeat by a tenth of a second.
pub const APPEND_BYTES_MAX: usize = 1024 * 1024;
/// The status code that tells the caller that another process has replaced it under the same server
/// id. It is used for nothing else.
const START_IS_OVER: tonic::Code = tonic::Code::Aborted;
/// The metadata key of the `TunnelRequest` of a `Tunnel` call.
const TUNNEL_REQUEST: &str = "muster-tunnel-bin";
/// Bytes of one piece of a snapshot.
pub const CHUNK_BYTES_MAX: usize = 512 * 1024;

#[cfg(test)]
mod tests;
