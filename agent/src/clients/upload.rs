//! Encrypts an etcd snapshot and uploads it to a server in chunks.

use std::time::Duration;

use muster_proto::join::v1::SnapshotChunk;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_trust::sealing::{SealingPrivateKey, SealingPublicKey};
use muster_trust::snapshot::{CHUNK_BYTES, encrypt_chunk, encrypted_bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::timeout;
use tonic::transport::Channel;
use zeroize::Zeroizing;

/// The timeout for uploading one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// A server connection for snapshot transfers and kubelet certificate requests.
#[derive(Debug)]
pub(crate) struct Upload {
    pub(crate) channel: Channel,
    /// The node's key, which decrypts a downloaded snapshot.
    pub(crate) sealing: SealingPrivateKey,
}

/// The metadata of an etcd snapshot to upload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotMetadata {
    /// The plaintext size in bytes.
    pub(crate) bytes: u64,
    pub(crate) simulated: bool,
}

impl Upload {
    /// Encrypts and uploads an etcd snapshot, and waits until a Muster server has stored it. The
    /// snapshot's `id` is a hex-encoded public key, which is used for the encryption.
    pub(crate) async fn send(
        &self,
        id: &str,
        it: SnapshotMetadata,
        mut plain: impl AsyncRead + Unpin,
    ) -> Result<(), String> {
        let SnapshotMetadata { bytes: mut left, simulated } = it;
        let public = hex::decode(id).ok().and_then(|key| SealingPublicKey::from_bytes(&key).ok());
        let public = public.ok_or("the server sent no valid encryption key for the snapshot")?;
        let mut client = JoinServiceClient::new(self.channel.clone());
        let (total_bytes, mut offset) = (encrypted_bytes(left), 0);
        while offset < total_bytes {
            let mut read = Zeroizing::new(vec![0; usize::try_from(left.min(CHUNK_BYTES)).unwrap_or_default()]);
            plain
                .read_exact(&mut read)
                .await
                .map_err(|error| format!("cannot read the snapshot for upload: {error}"))?;
            left -= read.len() as u64;
            let data = encrypt_chunk(&public, (offset, total_bytes), &read).map_err(|error| error.to_string())?;
            let next = offset + data.len() as u64;
            let chunk = SnapshotChunk { id: id.to_owned(), offset, total_bytes, data, simulated };
            let answer = timeout(CHUNK_TIMEOUT, client.put_snapshot(chunk)).await;
            let answer = answer.map_err(|_| "timed out uploading a snapshot chunk")?;
            answer.map_err(|status| format!("the server rejected the snapshot: {}", status.message()))?;
            offset = next;
        }
        Ok(())
    }
}
