//! Exports an etcd snapshot as a decrypted tar archive, with everything else that a restore needs:
//!
//! ```text
//! kubeadm.yaml                  configuration for `kubeadm init`
//! files/etc/kubernetes/pki/…    the cluster's CAs and service account key
//! encryption-configuration.yaml the API server's encryption keys for Secrets, if any
//! etcd.db
//! ```

use anyhow::Context as _;
use muster_state::{ClusterId, command::ReleaseSnapshot, record::Snapshot};
use muster_trust::{
    sealing::SealingPrivateKey,
    snapshot::{Decryptor, Preamble, plain_bytes},
};
use tar::{Builder, Header};

use super::Source;
use crate::{
    ledger::ProposeError,
    operations::{OperationError, Server, payload, sealed_secret::Secret},
};

/// Size of a tar block, in bytes. Two empty blocks end an archive.
const BLOCK: u64 = 512;

/// A streaming export of an etcd snapshot as a tar archive.
pub struct Export {
    /// The record of the snapshot being exported.
    pub snapshot: Snapshot,
    source: Source,
    decryptor: Decryptor,
    /// The archive entries that precede `etcd.db`, or `None` once they have been sent.
    first: Option<Builder<Vec<u8>>>,
    /// Size of `etcd.db` in bytes, once it is known.
    bytes: u64,
}

impl Export {
    /// Starts an export: commits the release of etcd snapshot `number` to `caller`, and decrypts
    /// its key. Number 0 selects the newest snapshot.
    ///
    /// # Errors
    /// Returns an error if the snapshot does not exist, or no reachable server has a copy.
    pub async fn begin(server: &Server, id: &ClusterId, number: u64, caller: String) -> Result<Self, OperationError> {
        let keys = server.keys()?;
        let found = server.ledger.read(|state| {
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
        let source = Source::open(server, &snapshot).await.ok_or_else(|| OperationError::NotNow(lost()))?;
        server.ledger.propose(ReleaseSnapshot { cluster: id.clone(), number, caller }).await?;
        let private = Secret::SnapshotKey(id, &snapshot.key.id).open(&keys.sealer, &snapshot.key.secret)?;
        let decryptor = Decryptor::new(SealingPrivateKey::from_bytes(&private).context("parsing the snapshot's key")?);
        let (pki, configuration) = payload::restore::render(server, &cluster, &snapshot.node)?;
        let mut first = Builder::new(Vec::new());
        add(&mut first, &snapshot, ("kubeadm.yaml", 0o600), configuration.as_bytes())?;
        for file in pki {
            add(&mut first, &snapshot, (&format!("files{}", file.path), file.mode), &file.content)?;
        }
        Ok(Self { snapshot, source, decryptor, first: Some(first), bytes: 0 })
    }

    /// Checks whether the whole snapshot has been read and verified.
    pub const fn is_over(&self) -> bool {
        self.source.is_over()
    }

    /// Returns the next chunk of the archive, which may be empty.
    ///
    /// # Errors
    /// Returns an error if the snapshot cannot be read or is corrupt.
    pub async fn next_piece(&mut self) -> anyhow::Result<Vec<u8>> {
        let piece = self.source.next_piece().await?;
        let plain = self.decryptor.push(&piece, self.is_over())?;
        let mut out = match self.first.take_if(|_| !plain.is_empty()) {
            None => plain.to_vec(),
            Some(mut first) => {
                let (Preamble { encryption_configuration: file, .. }, database) = Preamble::split(&plain)?;
                if !file.is_empty() {
                    add(&mut first, &self.snapshot, ("encryption-configuration.yaml", 0o600), &file)?;
                }
                self.bytes = plain_bytes(self.source.bytes()).saturating_sub((plain.len() - database.len()) as u64);
                let mut header = header(&self.snapshot, 0o600, self.bytes);
                header.set_path("etcd.db")?;
                header.set_cksum();
                [first.get_ref().as_slice(), header.as_bytes(), database].concat()
            }
        };
        if self.is_over() {
            let end = self.bytes.next_multiple_of(BLOCK) - self.bytes + 2 * BLOCK;
            out.resize(out.len() + usize::try_from(end)?, 0);
        }
        Ok(out)
    }
}

fn header(snapshot: &Snapshot, mode: u32, bytes: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(snapshot.taken_ms / 1000);
    header.set_size(bytes);
    header
}

fn add(to: &mut Builder<Vec<u8>>, of: &Snapshot, (path, mode): (&str, u32), content: &[u8]) -> anyhow::Result<()> {
    Ok(to.append_data(&mut header(of, mode, content.len() as u64), path, content)?)
}
