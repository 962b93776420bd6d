//! Verifies an etcd snapshot in memory as it arrives, and encrypts it with age for storage. An
//! unusable snapshot is thus rejected before it can displace a good one.

use std::io;

use muster_kubeadm::config::DEFAULT_CERTIFICATES_DIR;
use muster_model::{ca_rotation::SigningKey, restore::SnapshotInfo};
use muster_secrets::{
    backup::{BackupKey, Encryptor},
    pki::file::SA_PUB,
};
use muster_state::record::Cluster;
use muster_trust::{
    sealing::SealingPrivateKey,
    snapshot::{ArchiveReader, Preamble, SnapshotError, decrypt_chunk, public_keys_digest},
};

/// The state of one snapshot's verification.
pub(super) struct Verifier {
    key: SealingPrivateKey,
    encryptor: Encryptor,
    reader: ArchiveReader,
    /// The archive's files. Empty until the last chunk has been verified.
    preamble: Preamble,
    /// What the node claims about the snapshot. Empty until the last chunk has been verified.
    pub(super) info: SnapshotInfo,
}

impl Verifier {
    /// Creates a verifier from the snapshot's private key. Returns `None` if the key is invalid.
    pub(super) fn new(key: &[u8]) -> Option<Self> {
        Some(Self {
            key: SealingPrivateKey::from_bytes(key).ok()?,
            encryptor: Encryptor::new(&BackupKey::for_snapshot(key)).ok()?,
            reader: ArchiveReader::default(),
            preamble: Preamble::default(),
            info: SnapshotInfo::default(),
        })
    }

    /// Decrypts and checks one uploaded chunk, and returns its data re-encrypted for storage. After
    /// the last chunk, verifies the database against etcd's checksum.
    pub(super) fn push(&mut self, (offset, total_bytes): (u64, u64), chunk: &[u8]) -> io::Result<Vec<u8>> {
        let plain = decrypt_chunk(&self.key, (offset, total_bytes), chunk).map_err(io::Error::other)?;
        self.reader.push(&plain).map_err(io::Error::other)?;
        let is_last = offset + chunk.len() as u64 == total_bytes;
        if is_last {
            self.preamble = std::mem::take(&mut self.reader).finish().map_err(io::Error::other)?;
            self.info =
                serde_json::from_slice(&self.preamble.info).map_err(|_| io::Error::other(SnapshotError::Malformed))?;
        }
        self.encryptor.push(&plain, is_last)
    }

    /// Returns the names of the PKI files for which Muster stores other public keys than the
    /// snapshot contains.
    pub(super) fn stale_pki(&self, cluster: &Cluster) -> Vec<String> {
        let stored = |name: &str| match name {
            SA_PUB => cluster.service_account_public.as_str(),
            _ => cluster.certificates.iter().find(|ca| ca.name == name).map_or("", |ca| &ca.pem),
        };
        let is_stale = |name: &&str| {
            let in_use = self.preamble.file(&format!("{DEFAULT_CERTIFICATES_DIR}/{name}"));
            public_keys_digest(in_use) != public_keys_digest(stored(name).as_bytes())
        };
        // During a rotation, a node may be one pass behind.
        let keys = [SigningKey::Cluster, SigningKey::FrontProxy, SigningKey::Etcd, SigningKey::ServiceAccount];
        keys.into_iter()
            .filter(|key| !cluster.is_rotating(*key))
            // An external etcd has its own CA, which is not in kubeadm's directory.
            .filter(|key| *key != SigningKey::Etcd || !cluster.spec.has_external_etcd())
            .map(SigningKey::public_file)
            .filter(is_stale)
            .map(str::to_owned)
            .collect()
    }
}
