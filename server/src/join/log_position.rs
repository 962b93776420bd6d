//! Encrypts and authenticates Raft log positions, so that agents cannot forge them.
//!
//! Each agent stores a recent log position and presents it when it reconnects. If that position is
//! missing from the log, the servers assume that their data was rolled back, and pause all
//! clusters.

use muster_secrets::seal::SecretContext;
use muster_state::NodeId;

use crate::context::Server;
use crate::store::LogPosition;

fn context(node: &NodeId) -> SecretContext<'_> {
    SecretContext { cluster: "", kind: "log-position", object: node.as_str(), revision: 1 }
}

/// Encrypts a Raft log position and the current time, for the agent of `node` to store. Returns
/// `None` on a Raft learner, which has no encryption keys.
pub fn seal(server: &Server, node: &NodeId, position: LogPosition) -> Option<Vec<u8>> {
    let plain = serde_json::to_vec(&(position, server.store.now_ms())).ok()?;
    serde_json::to_vec(&server.keys().ok()?.sealer.seal(&context(node), &plain).ok()?).ok()
}

/// Decrypts a Raft log position that an agent has presented. Also returns the time at which it was
/// encrypted, in Unix milliseconds. Returns `None` if it is corrupt, was not issued to `node` by
/// this fleet, or was encrypted with a retired key.
pub fn open(server: &Server, node: &NodeId, sealed: &[u8]) -> Option<(LogPosition, u64)> {
    let plain = server.keys().ok()?.sealer.open(&context(node), &serde_json::from_slice(sealed).ok()?).ok()?;
    serde_json::from_slice(&plain).ok()
}
