//! Exports an etcd snapshot as a decrypted tar archive, with everything else that a restore needs:
//!
//! ```text
//! kubeadm.yaml                  configuration for `kubeadm init`
//! files/etc/kubernetes/pki/…    the cluster's CAs and service account key
//! encryption-configuration.yaml the API server's encryption keys for Secrets, if any
//! etcd.db
//! ```

use muster_secrets::backup::{BackupKey, Decryptor};
use muster_state::{ClusterId, command::ReleaseSnapshot, record::Snapshot};
use muster_trust::snapshot::{Preamble, tar_header};
use tar::Builder;

use super::Source;
use crate::{
    context::{OperationError, Server, sealed_secret::Secret},
    join::payload,
    store::ProposeError,
};

/// A streaming export of an etcd snapshot as a tar archive.
pub struct Export {
    /// The record of the snapshot being exported.
    pub snapshot: Snapshot,
    source: Source,
    decryptor: Decryptor,
    /// The entries of the exported tar archive that come before the database file `etcd.db`. `None`
    /// once they have been sent.
    first: Option<Builder<Vec<u8>>>,
}

impl Export {
    /// Starts exporting etcd snapshot `number`, or the newest snapshot if `number` is 0. Records
    /// the export in the audit log before decrypting anything.
    ///
    /// # Errors
    /// Returns an error if the snapshot does not exist, or no reachable server has a copy.
    pub async fn begin(server: &Server, id: &ClusterId, number: u64, caller: String) -> Result<Self, OperationError> {
        let keys = server.keys()?;
        let found = server.store.read(|state| {
            let cluster = state.cluster(id)?;
            let named = cluster.snapshots.kept.iter().find(|snapshot| snapshot.number == number);
            Ok((Box::new(cluster.clone()), if number == 0 { state.newest_snapshot(cluster) } else { named }.cloned()))
        });
        let (cluster, snapshot) = found.map_err(ProposeError::Refused)?;
        let name = &cluster.spec.name;
        let none = || format!("there is no such snapshot; see `muster cluster snapshot list {name}`");
        let snapshot = snapshot.ok_or_else(|| OperationError::NotFound(none()))?;
        let number = snapshot.number;
        let lost = || format!("no reachable server has snapshot {number}; see `muster cluster snapshot list {name}`");
        let source = Source::open(server, &snapshot).await.ok_or_else(|| OperationError::FailedPrecondition(lost()))?;
        server.store.propose(ReleaseSnapshot { cluster: id.clone(), number, caller }).await?;
        let private = Secret::SnapshotKey(id, &snapshot.key.id).open(&keys.sealer, &snapshot.key.secret)?;
        let decryptor = Decryptor::new(BackupKey::for_snapshot(&private));
        let (pki, configuration) = payload::restore::render(server, &cluster, &snapshot.node)?;
        let mut first = Builder::new(Vec::new());
        add(&mut first, &snapshot, ("kubeadm.yaml", 0o600), configuration.as_bytes())?;
        for file in pki {
            add(&mut first, &snapshot, (&format!("files{}", file.path), file.mode), &file.content)?;
        }
        Ok(Self { snapshot, source, decryptor, first: Some(first) })
    }

    /// Checks whether the whole snapshot has been read and verified.
    pub const fn is_finished(&self) -> bool {
        self.source.is_finished()
    }

    /// Returns the next chunk of the archive, which may be empty.
    ///
    /// # Errors
    /// Returns an error if the snapshot cannot be read or is corrupt.
    pub async fn next_chunk(&mut self) -> anyhow::Result<Vec<u8>> {
        let chunk = self.source.next_chunk().await?;
        let plain = self.decryptor.push(&chunk, self.is_finished())?;
        let Some(mut first) = self.first.take_if(|_| !plain.is_empty()) else { return Ok(plain.to_vec()) };
        // From the contents of `etcd.db` on, the export is identical to the stored archive.
        let (Preamble { encryption_configuration: file, database_bytes, .. }, rest) = Preamble::split(&plain)?;
        if !file.is_empty() {
            add(&mut first, &self.snapshot, ("encryption-configuration.yaml", 0o600), &file)?;
        }
        let header = tar_header("etcd.db", database_bytes, self.snapshot.taken_ms / 1000)?;
        Ok([first.get_ref().as_slice(), header.as_bytes(), rest].concat())
    }
}

fn add(to: &mut Builder<Vec<u8>>, of: &Snapshot, (path, mode): (&str, u32), content: &[u8]) -> anyhow::Result<()> {
    let mut header = tar_header(path, content.len() as u64, of.taken_ms / 1000)?;
    header.set_mode(mode);
    header.set_cksum();
    Ok(to.append(&header, content)?)
}
