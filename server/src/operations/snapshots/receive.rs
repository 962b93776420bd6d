//! Takes the pieces of a snapshot from its control plane.

use muster_secrets::pki::CertificateRequest;
use muster_state::{ClusterId, Digest, State, command::RecordSnapshot, record::SnapshotContent};
use muster_trust::{
    sealing::SealingPrivateKey,
    snapshot::statement,
    statement::{Purpose, verify_for},
};

use super::verify::Verifier;
use crate::{
    operations::{Server, sealed_secret::Secret, signing},
    peers::backend::{SignError, SnapshotPiece},
};

/// Writes one piece. With the last one the snapshot is on this disk and in the state.
///
/// # Errors
/// [`SignError`]: it is not asked for, has no room, is out of order, does not decrypt, or is not
/// signed by its node.
pub async fn receive(server: &Server, piece: SnapshotPiece) -> Result<(), SignError> {
    server.keys()?;
    let SnapshotPiece { node, key, id, offset, total_bytes: bytes, data, revision, rehearsed, signature } = piece;
    let (store, ceiling_bytes) = (&server.snapshots, server.snapshots.ceiling_bytes());
    let check = |state: &State| {
        let cluster = state.check_snapshot(&node, &id, bytes, ceiling_bytes)?.cluster.clone();
        let request = state.node(&node)?.identity.request_of(&key).cloned();
        request.map(|request| (cluster, request)).ok_or_else(|| muster_state::Refusal::not_found("key", key))
    };
    // The server that told the machine may be ahead of this one.
    if server.ledger.read(check).is_err() {
        signing::catch_up(server).await?;
    }
    let (cluster, request) = server.ledger.read(check)?;
    let verifier = (offset == 0).then(|| verifier(server, &cluster, &id)).transpose()?;
    let unstored = |error: std::io::Error| SignError::Request(format!("server {}: {error}", server.id));
    let name = id.clone();
    let written = store.work(move |disk| disk.append_verified(&name, (offset, bytes), &data.0, verifier)).await;
    let Some(whole) = written.map_err(unstored)? else { return Ok(()) };
    let sha256: Digest = whole.sha256;
    let sent = statement(&id, &sha256.0, revision, rehearsed);
    let is_signed = CertificateRequest::parse(&request.0)
        .is_ok_and(|request| verify_for(Purpose::Snapshot, request.spki_der(), &sent, &signature.0).is_ok());
    if !is_signed {
        return Err(SignError::Statement("what has arrived is not what the node has signed".to_owned()));
    }
    // A rehearsed machine has no PKI.
    let verified = whole.verifier.as_ref().filter(|_| !rehearsed);
    let stale_pki = server.ledger.read(|state| Some(verified?.stale_pki(state.clusters.get(&cluster)?)));
    store.work(move |disk| disk.keep(whole)).await.map_err(unstored)?;
    let content = SnapshotContent { bytes, sha256, revision, rehearsed, stale_pki: stale_pki.unwrap_or_default() };
    Ok(server.ledger.propose(RecordSnapshot { node, id, content, server: server.id, ceiling_bytes }).await?)
}

/// Unseals the key of the cluster's pending snapshot `id`.
fn verifier(server: &Server, cluster: &ClusterId, id: &str) -> Result<Verifier, SignError> {
    let pending = server.ledger.read(|state| state.clusters.get(cluster)?.snapshots.pending.clone());
    let (keys, sealed) = (server.keys()?, pending.ok_or(SignError::Moved)?.secret);
    let private = Secret::SnapshotKey(cluster, id).open(&keys.sealer, &sealed).ok();
    let private = private.and_then(|bytes| SealingPrivateKey::from_bytes(&bytes).ok());
    private.map(Verifier::new).ok_or_else(|| SignError::Request(format!("server {} cannot unseal its key", server.id)))
}
