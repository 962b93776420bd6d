//! Encrypts and authenticates the Raft log positions that agents store and present when they
//! reconnect. If an agent presents a position that is not in the log, the servers assume that their
//! data was rolled back and pause all clusters, so machines must not be able to forge one.

use muster_secrets::seal::SecretContext;
use muster_state::NodeId;

use crate::context::Server;
use crate::store::LogPosition;

fn context(node: &NodeId) -> SecretContext<'_> {
    SecretContext { cluster: "", kind: "log-position", object: node.as_str(), revision: 1 }
}

/// Seals a Raft log position for `node`, together with the replicated state's current time. Returns
/// `None` on a learner, which has no data keys.
pub fn seal(server: &Server, node: &NodeId, position: LogPosition) -> Option<Vec<u8>> {
    let plain = serde_json::to_vec(&(position, server.store.now_ms())).ok()?;
    serde_json::to_vec(&server.keys().ok()?.sealer.seal(&context(node), &plain).ok()?).ok()
}

/// Decrypts a sealed log position, and returns it with the state's time at sealing, in Unix
/// milliseconds. Returns `None` if it is corrupt, forged, from another node or fleet, or sealed
/// with a retired key.
pub fn open(server: &Server, node: &NodeId, sealed: &[u8]) -> Option<(LogPosition, u64)> {
    let plain = server.keys().ok()?.sealer.open(&context(node), &serde_json::from_slice(sealed).ok()?).ok()?;
    serde_json::from_slice(&plain).ok()
}
