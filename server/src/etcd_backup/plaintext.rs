//! Finds a stored etcd snapshot and decrypts it in chunks.

use anyhow::ensure;
use muster_secrets::backup::{BackupKey, Decryptor};
use muster_state::{
    ClusterId,
    record::{Cluster, Snapshot},
};
use muster_trust::snapshot::Preamble;
use zeroize::Zeroizing;

use super::Source;
use crate::{
    context::{OperationError, Server, sealed_secret::Secret},
    store::ProposeError,
};

/// A chunked reader of a snapshot's decrypted archive.
pub(super) struct Plaintext {
    pub(super) cluster: Box<Cluster>,
    pub(super) snapshot: Snapshot,
    source: Source,
    decryptor: Decryptor,
}

impl Plaintext {
    /// Opens an intact copy of snapshot `number`, or of the newest good snapshot if `number` is 0.
    ///
    /// # Errors
    /// Returns an error if the snapshot does not exist, or no reachable server has an intact copy.
    pub(super) async fn open(server: &Server, id: &ClusterId, number: u64) -> Result<Self, OperationError> {
        let keys = server.keys()?;
        let found = server.store.read(|state| {
            let cluster = state.cluster(id)?;
            let named = cluster.snapshots.kept.iter().find(|snapshot| snapshot.number == number);
            Ok((Box::new(cluster.clone()), if number == 0 { state.newest_snapshot(cluster) } else { named }.cloned()))
        });
        let (cluster, snapshot) = found.map_err(ProposeError::Refused)?;
        let list = format!("`muster get snapshots --cluster {}`", cluster.spec.name);
        let snapshot =
            snapshot.ok_or_else(|| OperationError::NotFound(format!("there is no such snapshot; see {list}")))?;
        let source = Box::pin(Source::open_intact(server, &snapshot)).await.ok_or_else(|| {
            OperationError::FailedPrecondition(format!(
                "no reachable server has an intact copy of snapshot {}: start a server that holds one, or choose \
                 another snapshot; see {list}",
                snapshot.number
            ))
        })?;
        let private = Secret::SnapshotKey(id, &snapshot.key.id).open(&keys.sealer, &snapshot.key.secret)?;
        Ok(Self { cluster, snapshot, source, decryptor: Decryptor::new(BackupKey::for_snapshot(&private)) })
    }

    /// Checks whether the whole snapshot has been read and verified.
    pub(super) const fn is_finished(&self) -> bool {
        self.source.is_finished()
    }

    /// Returns the next chunk of the archive, which may be empty.
    pub(super) async fn next_chunk(&mut self) -> anyhow::Result<Zeroizing<Vec<u8>>> {
        let chunk = self.source.next_chunk().await?;
        Ok(self.decryptor.push(&chunk, self.is_finished())?)
    }

    /// Reads the start of the archive. Returns its preamble and the bytes that were read after it.
    pub(super) async fn read_preamble(&mut self) -> anyhow::Result<(Preamble, Zeroizing<Vec<u8>>)> {
        let mut buffer = Zeroizing::new(Vec::new());
        loop {
            ensure!(!self.is_finished(), "the archive is truncated");
            buffer.extend_from_slice(&self.next_chunk().await?);
            if let Some((preamble, rest)) = Preamble::split(&buffer)? {
                return Ok((preamble, Zeroizing::new(rest.to_vec())));
            }
        }
    }
}
