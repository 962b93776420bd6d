//! Worst-case memory estimate for all listeners. `tests/tests/faults/floods.rs` checks that the
//! total fits the memory limits of the systemd unit and the StatefulSet. It also checks the
//! estimate per unapproved machine against a running server.
//!
//! The estimate excludes kernel socket buffers and malicious users or servers.

use muster_dashboard::SIGN_IN_BYTES_MAX;
use muster_state::limits::STATE_BYTES_MAX;

use super::{
    BROWSERS, DISCOVERY, ENROLMENT, ENROLMENT_CALLS, ENROLMENT_MESSAGE_MAX, FROM_AGENTS_MAX, HEADERS_MAX,
    MACHINES_CALLS, MACHINES_WINDOW_BYTES, NODES, USERS,
};
use crate::{
    api::{
        limiter::NODE_POOL,
        listener::{ARRIVING_MAX, CLIENT_HELLO_MAX},
        peers::PEERS,
    },
    boot::CHUNK_BYTES,
    web::{self, connection::HEADER_BYTES_MAX},
};

const KIB: usize = 1024;
/// The estimated memory use of one socket and its task, in bytes.
const SOCKET: usize = 8 * KIB;
/// The memory use of an idle connection with TLS, HTTP and one open call, in bytes; see
/// docs/admin/performance.md.
const AT_REST: usize = 40 * KIB;
/// The memory that one agent connection uses once all its buffers are allocated, in bytes; see
/// docs/admin/performance.md.
const ATTACHED: usize = 72 * KIB;
/// The maximum number of bytes that rustls buffers per connection, for an incomplete handshake
/// message or for output that the client has not read.
const TLS_BUFFER: usize = 64 * KIB;
/// The buffer space for one partially received TLS record or HTTP/2 frame, in bytes.
const FRAME: usize = 16 * KIB;
/// The number of nodes that the memory estimate assumes to be malicious at the same time.
const HOSTILE_NODES: usize = 10;

/// The memory of an enrolment connection whose buffers are all full, in bytes.
pub const ENROLMENT_CONNECTION_BYTES: usize = machine_connection_bytes(ENROLMENT_CALLS, ENROLMENT_MESSAGE_MAX);

const fn machine_connection_bytes(calls: u32, message: usize) -> usize {
    // A record and a frame, each in a buffer that grows by doubling.
    AT_REST + 4 * FRAME + MACHINES_WINDOW_BYTES as usize + calls as usize * (HEADERS_MAX as usize + message)
}

/// Returns the name and worst-case size in bytes of each part of the server that uses memory,
/// assuming that all limits are reached at once.
#[must_use]
pub fn shares() -> Vec<(&'static str, u64)> {
    let with_tls = [ENROLMENT, NODES, USERS, PEERS, DISCOVERY, BROWSERS];
    let https = AT_REST + FRAME + TLS_BUFFER + HEADER_BYTES_MAX;
    let rows = [
        ("handshakes", with_tls.len() * ARRIVING_MAX, SOCKET + CLIENT_HELLO_MAX as usize + FRAME + TLS_BUFFER),
        ("enrolment", ENROLMENT.connections, ENROLMENT_CONNECTION_BYTES),
        ("idle health port connections", web::OPEN_MAX, SOCKET),
        // One chunk is read while another is sent.
        ("downloads", web::CONNECTIONS_MAX, SOCKET + HEADER_BYTES_MAX + 2 * CHUNK_BYTES),
        ("discovery", DISCOVERY.connections, https),
        ("browsers", BROWSERS.connections, https + SIGN_IN_BYTES_MAX),
        ("nodes, users and servers", NODES.connections + USERS.connections + PEERS.connections, ATTACHED),
        ("hostile nodes", HOSTILE_NODES * NODE_POOL.each, machine_connection_bytes(MACHINES_CALLS, FROM_AGENTS_MAX)),
        ("the state and a snapshot of it", 2, STATE_BYTES_MAX as usize),
    ];
    rows.map(|(what, count, bytes)| (what, count as u64 * bytes as u64)).into()
}
