//! The encrypted format in which etcd snapshots are uploaded and stored. Format 1 (2026-12):
//!
//! ```text
//! encrypted = enc:32 content-key:48 chunk…
//! plaintext = length:u16be encryption-configuration length:u16be key-digests database
//! ```
//!
//! A voter generates an X25519 key pair for each snapshot. A random content key is sealed to that
//! key ([`crate::sealing`]) and encrypts the chunks with AES-256-GCM. Each chunk has 64 KiB of
//! plaintext, except the last, which is shorter. The nonce consists of the chunk number and a
//! last-chunk flag (the STREAM construction), so modified, reordered or missing chunks are
//! detected.
//!
//! Anyone with the public key can encrypt. TLS authenticates the sender.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rustls_pki_types::{CertificateDer, SubjectPublicKeyInfoDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::pin::Pin;
use crate::sealing::{self, SealedToNode, SealingPrivateKey, SealingPublicKey};

const CONTEXT: &[u8] = b"muster/etcd-snapshot/v1";
const KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
const HEADER_BYTES: usize = 2 * KEY_BYTES + TAG_BYTES;
/// The plaintext size of a full chunk, in bytes.
const CHUNK_BYTES: usize = 64 * 1024;

/// An error from encrypting or decrypting an etcd snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The key is invalid, or the system's random number generator failed.
    #[error("the key of the snapshot is not usable")]
    Key,
    /// The ciphertext was modified or truncated, or the key belongs to another snapshot.
    #[error("the snapshot is damaged, cut off, or was encrypted for another key")]
    Altered,
    /// The preamble does not fit in the first chunk.
    #[error("the API server's encryption configuration must be smaller than 63 KiB")]
    Configuration,
}

/// The files in `/etc/kubernetes/pki` whose keys must be the same after a restore.
pub const PUBLIC_KEY_FILES: [&str; 4] = ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt", "sa.pub"];

/// Hashes the set of public keys in a PEM file of certificates or keys. The result does not depend
/// on their order, and survives a renewal with the same key. Other file formats are hashed as they
/// are.
#[must_use]
pub fn public_keys_digest(pem: &[u8]) -> [u8; 32] {
    let certified = CertificateDer::pem_slice_iter(pem).flatten().flat_map(|der| Pin::of_certificate(&der));
    let bare = SubjectPublicKeyInfoDer::pem_slice_iter(pem).flatten().map(|der| Pin::from_spki(&der));
    let pins: std::collections::BTreeSet<[u8; 32]> = certified.chain(bare).map(|pin| *pin.as_bytes()).collect();
    let pins = Vec::from_iter(pins).concat();
    Sha256::digest(if pins.is_empty() { pem.trim_ascii() } else { &pins }).into()
}

/// The metadata that precedes the database in a snapshot's plaintext.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Preamble {
    /// The contents of the API server's `--encryption-provider-config` file, or empty if there is
    /// none. The path is omitted so that a control plane node cannot choose where a restore writes.
    pub encryption_configuration: Zeroizing<Vec<u8>>,
    /// The [`public_keys_digest`] of each of [`PUBLIC_KEY_FILES`] on the machine, in that order.
    pub key_digests: Vec<[u8; 32]>,
}

impl Preamble {
    /// Encodes the preamble.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Configuration`] if it does not fit in the first chunk.
    pub fn encode(&self) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
        let parts = [self.encryption_configuration.as_slice(), self.key_digests.as_flattened()];
        let mut plain = Zeroizing::new(Vec::with_capacity(4 + parts[0].len() + parts[1].len()));
        for part in parts {
            plain.extend(u16::try_from(part.len()).map_err(|_| SnapshotError::Configuration)?.to_be_bytes());
            plain.extend_from_slice(part);
        }
        if plain.len() <= CHUNK_BYTES { Ok(plain) } else { Err(SnapshotError::Configuration) }
    }

    /// Splits the start of a snapshot's plaintext into the preamble and the first database bytes.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Configuration`] if the preamble does not end in the first chunk.
    pub fn split(plain: &[u8]) -> Result<(Self, &[u8]), SnapshotError> {
        fn part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
            let (length, rest) = bytes.split_first_chunk()?;
            rest.split_at_checked(u16::from_be_bytes(*length).into())
        }
        let (configuration, rest) = part(plain).ok_or(SnapshotError::Configuration)?;
        let (digests, database) = part(rest).ok_or(SnapshotError::Configuration)?;
        if plain.len() - database.len() > CHUNK_BYTES {
            return Err(SnapshotError::Configuration);
        }
        let key_digests = digests.chunks(32).flat_map(<[u8; 32]>::try_from).collect();
        Ok((Self { encryption_configuration: configuration.to_vec().into(), key_digests }, database))
    }
}

/// Returns the encrypted size of a snapshot with `plain` bytes of plaintext.
#[must_use]
pub const fn encrypted_bytes(plain: u64) -> u64 {
    HEADER_BYTES as u64 + plain + (plain / CHUNK_BYTES as u64 + 1) * TAG_BYTES as u64
}

/// Returns the plaintext size of a snapshot with `encrypted` bytes of ciphertext.
#[must_use]
pub const fn plain_bytes(encrypted: u64) -> u64 {
    let chunks = encrypted.saturating_sub(HEADER_BYTES as u64);
    chunks.saturating_sub((chunks / (CHUNK_BYTES + TAG_BYTES) as u64 + 1) * TAG_BYTES as u64)
}

/// The chunk cipher: a content key and the next chunk number.
struct Chunks {
    key: LessSafeKey,
    next: u64,
}

impl Chunks {
    fn new(key: &[u8]) -> Result<Self, SnapshotError> {
        let key = UnboundKey::new(&AES_256_GCM, key).map_err(|_| SnapshotError::Key)?;
        Ok(Self { key: LessSafeKey::new(key), next: 0 })
    }

    fn nonce(&mut self, plain_bytes: usize) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        nonce[0] = u8::from(plain_bytes < CHUNK_BYTES);
        nonce[NONCE_LEN - 8..].copy_from_slice(&self.next.to_be_bytes());
        self.next += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    fn seal(&mut self, plain: &[u8], out: &mut Vec<u8>) -> Result<(), SnapshotError> {
        let (nonce, start) = (self.nonce(plain.len()), out.len());
        out.extend_from_slice(plain);
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::empty(), &mut out[start..]);
        out.extend_from_slice(tag.map_err(|_| SnapshotError::Key)?.as_ref());
        Ok(())
    }

    fn open<'a>(&mut self, chunk: &'a mut [u8]) -> Result<&'a mut [u8], SnapshotError> {
        let nonce = self.nonce(chunk.len().saturating_sub(TAG_BYTES));
        self.key.open_in_place(nonce, Aad::empty(), chunk).map_err(|_| SnapshotError::Altered)
    }
}

/// Encrypts a snapshot incrementally.
pub struct Encryptor {
    chunks: Chunks,
    header: Vec<u8>,
    waiting: Zeroizing<Vec<u8>>,
}

impl Encryptor {
    /// Starts encrypting a snapshot to `public`.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Key`] if the key is invalid or no content key can be generated.
    pub fn new(public: &SealingPublicKey) -> Result<Self, SnapshotError> {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        aws_lc_rs::rand::fill(key.as_mut_slice()).map_err(|_| SnapshotError::Key)?;
        let sealed = sealing::seal_to(public, CONTEXT, key.as_slice()).map_err(|_| SnapshotError::Key)?;
        let header = [sealed.enc, sealed.ciphertext].concat();
        Ok(Self { chunks: Chunks::new(key.as_slice())?, header, waiting: Zeroizing::default() })
    }

    /// Appends plaintext and returns the ciphertext that is ready. Do not call this again after
    /// passing `is_last`.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Key`] if encryption fails.
    pub fn push(&mut self, plain: &[u8], is_last: bool) -> Result<Vec<u8>, SnapshotError> {
        let all = Zeroizing::new([self.waiting.as_slice(), plain].concat());
        let (mut out, mut full) = (std::mem::take(&mut self.header), all.chunks_exact(CHUNK_BYTES));
        full.try_for_each(|chunk| self.chunks.seal(chunk, &mut out))?;
        self.waiting = Zeroizing::new(full.remainder().to_vec());
        if is_last {
            self.chunks.seal(&self.waiting, &mut out)?;
        }
        Ok(out)
    }
}

/// Decrypts a snapshot incrementally.
pub struct Decryptor {
    private: SealingPrivateKey,
    chunks: Option<Chunks>,
    waiting: Vec<u8>,
}

impl Decryptor {
    /// Starts decrypting a snapshot with `private`.
    #[must_use]
    pub const fn new(private: SealingPrivateKey) -> Self {
        Self { private, chunks: None, waiting: Vec::new() }
    }

    /// Appends ciphertext and returns the plaintext that has been authenticated. The snapshot is
    /// complete only if the call with `is_last` succeeds.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Altered`] if the ciphertext is modified, truncated or for another
    /// key.
    pub fn push(&mut self, encrypted: &[u8], is_last: bool) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
        self.waiting.extend_from_slice(encrypted);
        if self.chunks.is_none() && self.waiting.len() >= HEADER_BYTES {
            let mut enc: Vec<u8> = self.waiting.drain(..HEADER_BYTES).collect();
            let ciphertext = enc.split_off(KEY_BYTES);
            let key = sealing::open(&self.private, CONTEXT, &SealedToNode { enc, ciphertext });
            self.chunks = Some(Chunks::new(&key.map_err(|_| SnapshotError::Altered)?)?);
        }
        let mut plain = Zeroizing::new(Vec::with_capacity(self.waiting.len()));
        let Some(chunks) = &mut self.chunks else {
            return if is_last { Err(SnapshotError::Altered) } else { Ok(plain) };
        };
        let mut all = Zeroizing::new(std::mem::take(&mut self.waiting));
        let mut full = all.chunks_exact_mut(CHUNK_BYTES + TAG_BYTES);
        for chunk in &mut full {
            plain.extend_from_slice(chunks.open(chunk)?);
        }
        let rest = full.into_remainder();
        if is_last {
            plain.extend_from_slice(chunks.open(rest)?);
        } else {
            self.waiting = rest.to_vec();
        }
        Ok(plain)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encrypt(key: &SealingPrivateKey, plain: &[u8]) -> Vec<u8> {
        let mut encryptor = Encryptor::new(&key.public()).unwrap();
        let (first, second) = plain.split_at(plain.len() / 3);
        [encryptor.push(first, false).unwrap(), encryptor.push(second, true).unwrap()].concat()
    }

    fn decrypt(key: &SealingPrivateKey, encrypted: &[u8]) -> Result<Vec<u8>, SnapshotError> {
        let mut decryptor = Decryptor::new(SealingPrivateKey::from_bytes(key.to_bytes().as_slice()).unwrap());
        let (first, second) = encrypted.split_at(encrypted.len() / 2);
        Ok([decryptor.push(first, false)?.as_slice(), decryptor.push(second, true)?.as_slice()].concat())
    }

    #[test]
    fn snapshot_round_trips_with_predicted_size() {
        let key = SealingPrivateKey::generate().unwrap();
        for size in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES] {
            let encrypted = encrypt(&key, &vec![7; size]);
            assert_eq!(encrypted.len() as u64, encrypted_bytes(size as u64));
            assert_eq!(plain_bytes(encrypted.len() as u64), size as u64);
            assert_eq!(decrypt(&key, &encrypted).unwrap(), vec![7; size]);
        }
    }

    #[test]
    fn truncated_modified_or_reordered_snapshot_is_rejected() {
        let (key, full) = (SealingPrivateKey::generate().unwrap(), CHUNK_BYTES + TAG_BYTES);
        let whole = encrypt(&key, &vec![7; 2 * CHUNK_BYTES + 9]);
        for end in [0, 40, HEADER_BYTES, HEADER_BYTES + full, HEADER_BYTES + 2 * full, whole.len() - 1] {
            assert_eq!(decrypt(&key, &whole[..end]), Err(SnapshotError::Altered), "cut at {end}");
        }
        for at in [0, 40, HEADER_BYTES, whole.len() - 1] {
            let mut changed = whole.clone();
            changed[at] ^= 1;
            assert_eq!(decrypt(&key, &changed), Err(SnapshotError::Altered), "byte {at}");
        }
        let mut swapped = whole.clone();
        swapped[HEADER_BYTES..HEADER_BYTES + 2 * full].rotate_left(full);
        assert_eq!(decrypt(&key, &swapped), Err(SnapshotError::Altered));
        assert_eq!(decrypt(&SealingPrivateKey::generate().unwrap(), &whole), Err(SnapshotError::Altered));
    }

    #[test]
    fn preamble_round_trips_and_must_fit_first_chunk() {
        let full = Preamble { encryption_configuration: b"keys".to_vec().into(), key_digests: vec![[1; 32], [2; 32]] };
        for given in [Preamble::default(), full.clone()] {
            let plain = [given.encode().unwrap().as_slice(), b"db"].concat();
            assert!(Preamble::split(&plain).unwrap() == (given, b"db".as_slice()));
        }
        assert!(Preamble { encryption_configuration: vec![0; CHUNK_BYTES - 9].into(), ..full }.encode().is_err());
        for hostile in [b"\0\x09/x".as_slice(), &vec![0xff; 3 * CHUNK_BYTES]] {
            assert!(Preamble::split(hostile).is_err());
        }
    }

    #[test]
    fn pem_digest_depends_only_on_key_set() {
        let [one, other] = [(); 2].map(|()| rcgen::KeyPair::generate().unwrap());
        let certificate =
            |name: &str, key| rcgen::CertificateParams::new([name.to_owned()]).unwrap().self_signed(key).unwrap().pem();
        let digest = |parts: &[String]| public_keys_digest(parts.concat().as_bytes());
        assert_eq!(digest(&[certificate("old", &one)]), digest(&[certificate("renewed", &one)]));
        assert_ne!(digest(&[certificate("old", &one)]), digest(&[certificate("old", &other)]));
        let [one, other] = [one, other].map(|key| key.public_key_pem());
        assert_eq!(digest(&[one.clone(), other.clone()]), digest(&[other.clone(), one.clone()]));
        assert_ne!(digest(&[one.clone(), other]), digest(&[one]));
    }
}
