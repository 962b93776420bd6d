//! Decrypts a snapshot for an operator, into a tar archive with all else that a restore needs:
//!
//! ```text
//! kubeadm.yaml                  for `kubeadm init`
//! files/etc/kubernetes/pki/…    the cluster's CAs and the key of its service accounts
//! encryption-configuration.yaml the API server's keys for Secrets, if it has any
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

/// The size of a block of a tar archive. Two empty ones end it.
const BLOCK: u64 = 512;

/// An archive that is being made.
pub struct Export {
    /// The snapshot in it.
    pub snapshot: Snapshot,
    source: Source,
    decryptor: Decryptor,
    /// The files before `etcd.db`, until they are sent.
    first: Option<Builder<Vec<u8>>>,
    /// The size of `etcd.db`, once it is known.
    bytes: u64,
}

impl Export {
    /// Commits the release of a snapshot to `caller`, and opens its key. Number 0 is the newest.
    ///
    /// # Errors
    /// If there is no such snapshot, or no server gives a copy.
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
        let lost =
            || format!("no server that answers has snapshot {number}; see `muster cluster snapshot list {name}`");
        let source = Source::open(server, &snapshot).await.ok_or_else(|| OperationError::NotNow(lost()))?;
        server.ledger.propose(ReleaseSnapshot { cluster: id.clone(), number, caller }).await?;
        let private = Secret::SnapshotKey(id, &snapshot.key.id).open(&keys.sealer, &snapshot.key.secret)?;
        let decryptor = Decryptor::new(SealingPrivateKey::from_bytes(&private).context("the key of a snapshot")?);
        let (pki, configuration) = payload::restore::render(server, &cluster, &snapshot.node)?;
        let mut first = Builder::new(Vec::new());
        add(&mut first, &snapshot, ("kubeadm.yaml", 0o600), configuration.as_bytes())?;
        for file in pki {
            add(&mut first, &snapshot, (&format!("files{}", file.path), file.mode), &file.content)?;
        }
        Ok(Self { snapshot, source, decryptor, first: Some(first), bytes: 0 })
    }

    /// Whether the last piece was made, and all of the snapshot was verified.
    pub const fn is_over(&self) -> bool {
        self.source.is_over()
    }

    /// The next bytes of the archive; there may be none.
    ///
    /// # Errors
    /// If the snapshot can't be read, or is damaged.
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
