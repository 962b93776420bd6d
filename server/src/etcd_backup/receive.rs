//! Receives the chunks of an etcd snapshot from a control-plane node.

use muster_model::{claim, etcd::DataIdentity};
use muster_state::{Bytes, ClusterId, Digest, NodeId, State, command::RecordSnapshot, record::SnapshotContent};

use super::verify::Verifier;
use crate::{
    context::{Server, sealed_secret::Secret},
    peers::backend::SignError,
};

/// One chunk of an encrypted etcd snapshot, uploaded by an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// The control-plane node that took the snapshot.
    pub node: NodeId,
    /// Fingerprint of the identity key that the node presented.
    pub key: Digest,
    /// ID of the snapshot's encryption key, which also identifies the snapshot.
    pub id: String,
    /// Byte offset of this chunk in the snapshot.
    pub offset: u64,
    /// Total size of the snapshot, in bytes.
    pub total_bytes: u64,
    /// The chunk's encrypted bytes.
    pub data: Bytes,
    /// Whether the snapshot is a fake one from a simulated machine.
    pub simulated: bool,
}

/// Writes one chunk of an etcd snapshot. After the last chunk, the snapshot is on this server's
/// disk and recorded in the state.
///
/// # Errors
/// Returns a [`SignError`] if the snapshot was not requested, does not fit, arrives out of order,
/// or cannot be decrypted.
pub async fn receive(server: &Server, chunk: SnapshotChunk) -> Result<(), SignError> {
    server.keys()?;
    let SnapshotChunk { node, key, id, offset, total_bytes: bytes, data, simulated } = chunk;
    let (store, ceiling_bytes) = (&server.snapshots, server.snapshots.ceiling_bytes());
    let check = |state: &State| {
        let cluster = state.check_snapshot(&node, &id, bytes, ceiling_bytes)?.cluster.clone();
        state
            .node(&node)?
            .identity
            .request_of(&key)
            .map(|_| cluster)
            .ok_or_else(|| muster_state::Refusal::not_found("key", key))
    };
    // The server that sent the machine its instruction may be ahead of this one.
    if server.store.read(check).is_err() {
        server.store.confirm().await.map_err(|error| SignError::Unavailable(error.to_string()))?;
    }
    let cluster = server.store.read(check)?;
    let verifier = (offset == 0).then(|| verifier(server, &cluster, &id)).transpose()?;
    let unstored = |error: std::io::Error| SignError::Request(format!("server {}: {error}", server.id));
    let written = Box::pin(store.receive(&id, (offset, bytes), data.0, verifier)).await;
    let Some(upload) = written.map_err(unstored)? else { return Ok(()) };
    let (bytes, sha256) = (upload.file_bytes, upload.sha256());
    // A simulated machine has no PKI.
    let verified = (!simulated).then_some(&upload.verifier);
    let stale_pki = server.store.read(|state| Some(verified?.stale_pki(state.clusters.get(&cluster)?)));
    let info = upload.verifier.info.clone();
    drop(upload);
    let content = SnapshotContent {
        bytes,
        sha256,
        revision: info.revision,
        kubernetes_version: claim::word(&info.kubernetes_version),
        etcd_version: claim::word(&info.etcd_version),
        simulated,
        stale_pki: stale_pki.unwrap_or_default(),
        identity: DataIdentity {
            kube_system_uid: claim::word(&info.identity.kube_system_uid),
            etcd_cluster_id: claim::word(&info.identity.etcd_cluster_id),
        },
    };
    Ok(server.store.propose(RecordSnapshot { node, id, content, server: server.id, ceiling_bytes }).await?)
}

/// Creates the verifier that decrypts and checks the uploaded chunks of etcd snapshot `id`.
fn verifier(server: &Server, cluster: &ClusterId, id: &str) -> Result<Verifier, SignError> {
    let pending = server.store.read(|state| state.clusters.get(cluster)?.snapshots.pending.clone());
    let (keys, sealed) = (server.keys()?, pending.ok_or(SignError::Moved)?.secret);
    let private = Secret::SnapshotKey(cluster, id).open(&keys.sealer, &sealed).ok();
    private
        .and_then(|key| Verifier::new(&key))
        .ok_or_else(|| SignError::Request(format!("server {} cannot unseal the snapshot's key", server.id)))
}
