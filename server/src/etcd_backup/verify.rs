//! Verifies an etcd snapshot in memory as it arrives, and encrypts it with age for storage. An
//! unusable snapshot is thus rejected before it can displace a good one.

use std::io;

use muster_secrets::{
    backup::{BackupKey, Encryptor},
    pki::file::SA_PUB,
};
use muster_state::record::Cluster;
use muster_trust::{
    sealing::SealingPrivateKey,
    snapshot::{PUBLIC_KEY_FILES, Preamble, SnapshotError, decrypt_chunk, public_keys_digest},
};
use sha2::{Digest as _, Sha256};

/// Size in bytes of the SHA-256 checksum that etcd appends to its database.
const CHECKSUM_BYTES: u64 = 32;

/// The state of one snapshot's verification.
pub(super) struct Verifier {
    key: SealingPrivateKey,
    encryptor: Encryptor,
    /// The data that precedes the etcd database in a snapshot upload. Has the default value until
    /// the first chunk has arrived.
    preamble: Preamble,
    /// The number of database bytes that have yet to arrive, excluding the checksum.
    unhashed_bytes: u64,
    hash: Sha256,
    /// The bytes received after the database: etcd's checksum and the end of the archive.
    tail: Vec<u8>,
}

impl Verifier {
    /// Creates a verifier from the snapshot's private key. Returns `None` if the key is invalid.
    pub(super) fn new(key: &[u8]) -> Option<Self> {
        Some(Self {
            key: SealingPrivateKey::from_bytes(key).ok()?,
            encryptor: Encryptor::new(&BackupKey::for_snapshot(key)).ok()?,
            preamble: Preamble::default(),
            unhashed_bytes: 0,
            hash: Sha256::new(),
            tail: Vec::new(),
        })
    }

    /// Decrypts and checks one uploaded chunk, and returns its data re-encrypted for storage. After
    /// the last chunk, verifies the database against etcd's checksum.
    pub(super) fn push(&mut self, (offset, total_bytes): (u64, u64), chunk: &[u8]) -> io::Result<Vec<u8>> {
        let plain = decrypt_chunk(&self.key, (offset, total_bytes), chunk).map_err(io::Error::other)?;
        let mut rest = plain.as_slice();
        if offset == 0 {
            (self.preamble, rest) = Preamble::split(&plain).map_err(io::Error::other)?;
            self.unhashed_bytes = self.preamble.database_bytes.saturating_sub(CHECKSUM_BYTES);
        }
        let (database, tail) = rest.split_at(rest.len().min(self.unhashed_bytes.try_into().unwrap_or(usize::MAX)));
        self.hash.update(database);
        self.unhashed_bytes -= database.len() as u64;
        self.tail.extend_from_slice(tail);

        let (is_last, trailer) = (offset + chunk.len() as u64 == total_bytes, self.preamble.trailer());
        if self.tail.len() as u64 > CHECKSUM_BYTES + trailer.len() as u64 {
            return Err(io::Error::other(SnapshotError::Malformed));
        }
        if is_last && self.tail != [&self.hash.finalize_reset()[..], &trailer].concat() {
            return Err(io::Error::other("the snapshot's database does not match etcd's checksum"));
        }
        self.encryptor.push(&plain, is_last)
    }

    /// Returns the names of the PKI files for which Muster's stored copy is out of date. Compares
    /// the stored public keys with those on the node that took the snapshot.
    pub(super) fn stale_pki(&self, cluster: &Cluster) -> Vec<String> {
        let stored = |name: &str| match name {
            SA_PUB => cluster.service_account_public.as_str(),
            _ => cluster.certificates.iter().find(|ca| ca.name == name).map_or("", |ca| &ca.pem),
        };
        let in_use = &self.preamble.key_digests;
        let files = PUBLIC_KEY_FILES.into_iter().enumerate();
        let stale = files.filter(|(at, name)| in_use.get(*at) != Some(&public_keys_digest(stored(name).as_bytes())));
        stale.map(|(_, name)| name.to_owned()).collect()
    }
}
