//! The memory that all listeners use at their limits. `tests/tests/faults/floods.rs` compares the sum with
//! the memory limits of the systemd unit and the StatefulSet, and the figure for an unknown machine
//! with a running server.
//!
//! Absent on purpose: the kernel's buffers of sockets, and the worst that operators and other
//! servers can do.

use muster_cli::dashboard::SIGN_IN_BYTES_MAX;
use muster_state::limits::STATE_BYTES_MAX;

use super::{
    BROWSERS, DISCOVERY, ENROLMENT, FROM_AGENTS_MAX, FROM_STRANGERS_MAX, HEADERS_MAX, MACHINES_CALLS,
    MACHINES_WINDOW_BYTES, NODES, OPERATORS, STRANGERS_CALLS,
};
use crate::{
    api::{
        listener::{ARRIVING_MAX, FIRST_MESSAGE_MAX, PER_NODE_MAX},
        peers::PEERS,
    },
    boot::CHUNK_BYTES,
    web::{self, connection::HEADER_BYTES_MAX},
};

const KIB: usize = 1024;
/// A socket and its task.
const SOCKET: usize = 8 * KIB;
/// An idle connection with TLS, HTTP and one open call; see docs/performance.md.
const AT_REST: usize = 40 * KIB;
/// The same once all its buffers are in memory, as they may be in the end, and with an agent's
/// stream; see docs/performance.md.
const ATTACHED: usize = 60 * KIB;
/// What rustls buffers of an incomplete handshake message, or of output that the peer does not
/// read.
const TLS_BUFFER: usize = 64 * KIB;
/// An unfinished record of TLS, or frame of HTTP/2.
const FRAME: usize = 16 * KIB;
/// How many nodes are assumed to be hostile at the same time.
const HOSTILE_NODES: usize = 10;

/// Bytes of a connection to the enrolment port that has every buffer full.
pub const STRANGER_BYTES: usize = of_machine(STRANGERS_CALLS, FROM_STRANGERS_MAX);

const fn of_machine(calls: u32, message: usize) -> usize {
    // A record and a frame, each in a buffer that grows by doubling.
    AT_REST + 4 * FRAME + MACHINES_WINDOW_BYTES as usize + calls as usize * (HEADERS_MAX as usize + message)
}

/// What takes memory when every limit is reached at once, and how many bytes.
#[must_use]
pub fn shares() -> Vec<(&'static str, u64)> {
    let with_tls = [ENROLMENT, NODES, OPERATORS, PEERS, DISCOVERY, BROWSERS];
    let https = AT_REST + FRAME + TLS_BUFFER + HEADER_BYTES_MAX;
    let rows = [
        ("handshakes", with_tls.len() * ARRIVING_MAX, SOCKET + FIRST_MESSAGE_MAX as usize + FRAME + TLS_BUFFER),
        ("enrolment", ENROLMENT.connections, STRANGER_BYTES),
        ("silent at the health port", web::OPEN_MAX, SOCKET),
        // One chunk is read while another is sent.
        ("downloads", web::CONNECTIONS_MAX, SOCKET + HEADER_BYTES_MAX + 2 * CHUNK_BYTES),
        ("discovery", DISCOVERY.connections, https),
        ("browsers", BROWSERS.connections, https + SIGN_IN_BYTES_MAX),
        ("nodes, operators and servers", NODES.connections + OPERATORS.connections + PEERS.connections, ATTACHED),
        ("hostile nodes", HOSTILE_NODES * PER_NODE_MAX, of_machine(MACHINES_CALLS, FROM_AGENTS_MAX)),
        ("the state and a snapshot of it", 2, STATE_BYTES_MAX as usize),
    ];
    rows.map(|(what, count, bytes)| (what, count as u64 * bytes as u64)).into()
}
