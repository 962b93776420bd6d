//! Test-decrypts an etcd snapshot in memory as it arrives, so that an unusable snapshot is rejected
//! before it displaces a good one.

use std::io;

use muster_secrets::pki::file::SA_PUB;
use muster_state::record::Cluster;
use muster_trust::{
    sealing::SealingPrivateKey,
    snapshot::{Decryptor, PUBLIC_KEY_FILES, Preamble, public_keys_digest},
};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// Size in bytes of the SHA-256 checksum that etcd appends to its database.
const CHECKSUM_BYTES: usize = 32;

/// The state of one snapshot's test decryption.
pub(super) struct Verifier {
    decryptor: Decryptor,
    /// Digests of the control plane's public keys, from the preamble. `None` until that has
    /// arrived.
    key_digests: Option<Vec<[u8; 32]>>,
    hash: Sha256,
    /// The last bytes so far, which are not hashed yet because they may be the checksum.
    tail: Zeroizing<Vec<u8>>,
}

impl Verifier {
    pub(super) fn new(key: SealingPrivateKey) -> Self {
        Self { decryptor: Decryptor::new(key), key_digests: None, hash: Sha256::new(), tail: Zeroizing::default() }
    }

    /// Decrypts the next chunk. After the last one, verifies the database against etcd's checksum.
    pub(super) fn push(&mut self, encrypted: &[u8], is_last: bool) -> io::Result<()> {
        let plain = self.decryptor.push(encrypted, is_last).map_err(io::Error::other)?;
        let mut database = plain.as_slice();
        if self.key_digests.is_none() && !plain.is_empty() {
            let (preamble, rest) = Preamble::split(&plain).map_err(io::Error::other)?;
            (self.key_digests, database) = (Some(preamble.key_digests), rest);
        }
        let unhashed = Zeroizing::new([&self.tail, database].concat());
        let (content, tail) = unhashed.split_at(unhashed.len().saturating_sub(CHECKSUM_BYTES));
        self.hash.update(content);
        self.tail = tail.to_vec().into();
        if is_last && self.hash.finalize_reset()[..] != *tail {
            return Err(io::Error::other("the snapshot's database does not match etcd's checksum"));
        }
        Ok(())
    }

    /// Returns the names of the cluster's stored PKI files whose public keys differ from those on
    /// the control plane.
    pub(super) fn stale_pki(&self, cluster: &Cluster) -> Vec<String> {
        let stored = |name: &str| match name {
            SA_PUB => cluster.service_account_public.as_str(),
            _ => cluster.certificates.iter().find(|ca| ca.name == name).map_or("", |ca| &ca.pem),
        };
        let in_use = self.key_digests.as_deref().unwrap_or_default();
        let files = PUBLIC_KEY_FILES.into_iter().enumerate();
        let stale = files.filter(|(at, name)| in_use.get(*at) != Some(&public_keys_digest(stored(name).as_bytes())));
        stale.map(|(_, name)| name.to_owned()).collect()
    }
}
