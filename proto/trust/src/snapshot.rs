//! The tar archive that holds an etcd snapshot, and its encryption during upload.
//!
//! ```text
//! key-digests.bin                 digests of the control plane's public keys
//! encryption-configuration.yaml   the API server's encryption keys for Secrets, if any
//! etcd.db
//! ```
//!
//! The agent may be connected to a learner, which must not see the plaintext. It therefore encrypts
//! each chunk with [`crate::sealing`] to a key that a voter generated for this snapshot. The voter
//! re-encrypts the archive with age for storage, which keeps age out of the agent binary.
//!
//! Anyone with the public key can encrypt. TLS authenticates the sender.

use std::io;

use rustls_pki_types::{CertificateDer, SubjectPublicKeyInfoDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use tar::Header;
use zeroize::Zeroizing;

use crate::pin::Pin;
use crate::sealing::{self, SealedToNode, SealingPrivateKey, SealingPublicKey};

/// The plaintext size of each chunk in which an agent uploads an etcd snapshot, in bytes. The last
/// chunk may be shorter. A chunk must fit in the server's message limit of 256 KiB.
pub const CHUNK_BYTES: u64 = 192 * 1024;
/// The size of the two empty blocks that end a tar archive, in bytes.
pub const TAR_END_BYTES: usize = 2 * TAR_BLOCK_BYTES;

const CONTEXT: &[u8] = b"muster/etcd-snapshot/v1";
const ENCAPSULATED_KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
const TAR_BLOCK_BYTES: usize = 512;
/// The maximum size of an encoded [`Preamble`]. It fits in one chunk of the `age` encryption
/// format, so decrypting the first chunk yields the whole preamble.
const PREAMBLE_BYTES_MAX: usize = 64 * 1024;
const KEY_DIGESTS: &str = "key-digests.bin";
const ENCRYPTION_CONFIGURATION: &str = "encryption-configuration.yaml";
const DATABASE: &str = "etcd.db";

/// An error from encoding, encrypting or decrypting an etcd snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Encryption failed because the public key is invalid or the random number generator failed.
    #[error("cannot encrypt the etcd snapshot: the public key is invalid, or the random number generator failed")]
    Key,
    /// An encrypted chunk of the snapshot was modified, truncated or reordered, or the decryption
    /// key belongs to another snapshot.
    #[error("the snapshot is damaged or truncated, or was encrypted for another key")]
    Altered,
    /// The API server's encryption configuration is too large to include in the snapshot archive.
    #[error("the API server's encryption configuration must not exceed 62 KiB")]
    Configuration,
    /// The plaintext is not the expected tar archive.
    #[error("the snapshot is not a tar archive with the expected files")]
    Malformed,
}

/// The files in `/etc/kubernetes/pki` whose public keys must not change between taking an etcd
/// snapshot and restoring it.
pub const PUBLIC_KEY_FILES: [&str; 4] = ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt", "sa.pub"];

/// Hashes the public keys in a PEM file of certificates or public keys. The hash does not change if
/// the entries are reordered, or if a certificate is renewed with the same key. If `pem` has no
/// such entries, hashes its contents instead.
#[must_use]
pub fn public_keys_digest(pem: &[u8]) -> [u8; 32] {
    let certified = CertificateDer::pem_slice_iter(pem).flatten().flat_map(|der| Pin::of_certificate(&der));
    let bare = SubjectPublicKeyInfoDer::pem_slice_iter(pem).flatten().map(|der| Pin::from_spki(&der));
    let pins: std::collections::BTreeSet<[u8; 32]> = certified.chain(bare).map(|pin| *pin.as_bytes()).collect();
    let pins = Vec::from_iter(pins).concat();
    Sha256::digest(if pins.is_empty() { pem.trim_ascii() } else { &pins }).into()
}

/// The metadata at the start of an etcd snapshot's tar archive, before the contents of `etcd.db`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Preamble {
    /// The contents of the API server's `--encryption-provider-config` file, or empty if there is
    /// none. The file's path is not stored, so that a compromised control plane node cannot make a
    /// restore write to an arbitrary path.
    pub encryption_configuration: Zeroizing<Vec<u8>>,
    /// The [`public_keys_digest`] of each of [`PUBLIC_KEY_FILES`] on the machine, in that order.
    pub key_digests: Vec<[u8; 32]>,
    /// The size of `etcd.db`, in bytes.
    pub database_bytes: u64,
}

impl Preamble {
    /// Encodes the archive up to and including the header of `etcd.db`.
    ///
    /// # Errors
    /// Returns [`SnapshotError::Configuration`] if the result exceeds 64 KiB.
    pub fn encode(&self) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
        let header = |path, bytes| tar_header(path, bytes, 0).map_err(|_| SnapshotError::Malformed);
        let mut archive = Zeroizing::new(Vec::with_capacity(PREAMBLE_BYTES_MAX));
        let files = [
            (KEY_DIGESTS, self.key_digests.as_flattened()),
            (ENCRYPTION_CONFIGURATION, self.encryption_configuration.as_slice()),
        ];
        for (path, content) in files.into_iter().filter(|(_, content)| !content.is_empty()) {
            archive.extend_from_slice(header(path, content.len() as u64)?.as_bytes());
            archive.extend_from_slice(content);
            archive.extend_from_slice(tar_padding(content.len() as u64));
        }
        archive.extend_from_slice(header(DATABASE, self.database_bytes)?.as_bytes());
        if archive.len() <= PREAMBLE_BYTES_MAX { Ok(archive) } else { Err(SnapshotError::Configuration) }
    }

    /// Returns the zeros that follow the contents of `etcd.db` and end the archive.
    #[must_use]
    pub fn trailer(&self) -> Vec<u8> {
        vec![0; tar_padding(self.database_bytes).len() + TAR_END_BYTES]
    }

    /// Parses the [`Preamble`] at the start of an etcd snapshot's tar archive. Returns it and the
    /// remaining bytes.
    ///
    /// # Errors
    /// Fails unless `archive` starts with exactly what [`Preamble::encode`] produces. This prevents
    /// a compromised node from adding files or links to the archive.
    pub fn split(archive: &[u8]) -> Result<(Self, &[u8]), SnapshotError> {
        let preamble = Self::parse(archive).ok_or(SnapshotError::Malformed)?;
        let rest = archive.strip_prefix(preamble.encode()?.as_slice()).ok_or(SnapshotError::Malformed)?;
        Ok((preamble, rest))
    }

    fn parse(mut archive: &[u8]) -> Option<Self> {
        let mut preamble = Self::default();
        loop {
            let (header, rest) = archive.split_at_checked(TAR_BLOCK_BYTES)?;
            let header = Header::from_byte_slice(header);
            let (path, bytes) = (header.path_bytes(), header.entry_size().ok()?);
            if *path == *DATABASE.as_bytes() {
                return Some(Self { database_bytes: bytes, ..preamble });
            }
            let (content, rest) = rest.split_at_checked(usize::try_from(bytes).ok()?)?;
            if *path == *KEY_DIGESTS.as_bytes() {
                preamble.key_digests = content.chunks(32).flat_map(<[u8; 32]>::try_from).collect();
            } else {
                preamble.encryption_configuration = content.to_vec().into();
            }
            archive = rest.get(tar_padding(bytes).len()..)?;
        }
    }
}

/// Builds the tar header of a regular file of `bytes` bytes with mode 0600. `modified` is in Unix
/// seconds.
///
/// # Errors
/// Fails if `path` is absolute, contains `..`, or is too long for the ustar format.
pub fn tar_header(path: &str, bytes: u64, modified: u64) -> io::Result<Header> {
    let mut header = Header::new_ustar();
    header.set_path(path)?;
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o600);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(modified);
    header.set_size(bytes);
    header.set_cksum();
    Ok(header)
}

/// Returns the zeros that pad a file of `bytes` bytes to a whole number of tar blocks.
#[must_use]
pub fn tar_padding(bytes: u64) -> &'static [u8] {
    static ZEROS: [u8; TAR_BLOCK_BYTES] = [0; TAR_BLOCK_BYTES];
    &ZEROS[..(bytes.wrapping_neg() % TAR_BLOCK_BYTES as u64) as usize]
}

/// Returns the size in bytes of an archive of `plain` bytes after it is encrypted for upload.
#[must_use]
pub const fn encrypted_bytes(plain: u64) -> u64 {
    plain + plain.div_ceil(CHUNK_BYTES) * (ENCAPSULATED_KEY_BYTES + TAG_BYTES) as u64
}

fn chunk_context((offset, total_bytes): (u64, u64)) -> Vec<u8> {
    [CONTEXT, &offset.to_be_bytes(), &total_bytes.to_be_bytes()].concat()
}

/// Encrypts one chunk of an etcd snapshot for upload. `position` is `(chunk offset, total size)`,
/// both measured in bytes of the encrypted snapshot.
///
/// # Errors
/// Returns [`SnapshotError::Key`] if the key is invalid.
pub fn encrypt_chunk(key: &SealingPublicKey, position: (u64, u64), plain: &[u8]) -> Result<Vec<u8>, SnapshotError> {
    let sealed = sealing::seal_to(key, &chunk_context(position), plain).map_err(|_| SnapshotError::Key)?;
    Ok([sealed.enc, sealed.ciphertext].concat())
}

/// Decrypts the output of [`encrypt_chunk`].
///
/// # Errors
/// Returns [`SnapshotError::Altered`] if the chunk was modified, or the key or position differs.
pub fn decrypt_chunk(
    key: &SealingPrivateKey,
    position: (u64, u64),
    chunk: &[u8],
) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
    let (enc, ciphertext) = chunk.split_at_checked(ENCAPSULATED_KEY_BYTES).ok_or(SnapshotError::Altered)?;
    let sealed = SealedToNode { enc: enc.to_vec(), ciphertext: ciphertext.to_vec() };
    sealing::open(key, &chunk_context(position), &sealed).map_err(|_| SnapshotError::Altered)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn preamble() -> Preamble {
        let encryption_configuration = b"keys".to_vec().into();
        Preamble { encryption_configuration, key_digests: vec![[1; 32], [2; 32]], database_bytes: 2 }
    }

    #[test]
    fn encrypted_upload_has_the_predicted_size_and_decrypts_to_the_original() {
        let (key, full) = (SealingPrivateKey::generate().unwrap(), CHUNK_BYTES as usize);
        for size in [1, full - 1, full, full + 1, 3 * full] {
            let (total, mut offset) = (encrypted_bytes(size as u64), 0);
            for plain in vec![7; size].chunks(full) {
                let chunk = encrypt_chunk(&key.public(), (offset, total), plain).unwrap();
                assert_eq!(*decrypt_chunk(&key, (offset, total), &chunk).unwrap(), plain);
                offset += chunk.len() as u64;
            }
            assert_eq!(offset, total);
        }
    }

    #[test]
    fn truncated_modified_or_reordered_chunk_is_rejected() {
        let key = SealingPrivateKey::generate().unwrap();
        let chunk = encrypt_chunk(&key.public(), (0, 900), &[7; 100]).unwrap();
        let altered = Err(SnapshotError::Altered);
        for at in [0, 20, 40, chunk.len() - 1] {
            assert_eq!(decrypt_chunk(&key, (0, 900), &chunk[..at]), altered, "truncated at {at}");
            let mut changed = chunk.clone();
            changed[at] ^= 1;
            assert_eq!(decrypt_chunk(&key, (0, 900), &changed), altered, "byte {at}");
        }
        assert_eq!(decrypt_chunk(&key, (148, 900), &chunk), altered, "moved");
        assert_eq!(decrypt_chunk(&key, (0, 148), &chunk), altered, "presented as the last chunk");
        assert_eq!(decrypt_chunk(&SealingPrivateKey::generate().unwrap(), (0, 900), &chunk), altered);
    }

    #[test]
    fn snapshot_metadata_round_trips_unless_its_encryption_configuration_is_too_large() {
        let with_configuration = |bytes| Preamble { encryption_configuration: vec![1; bytes].into(), ..preamble() };
        let huge_database = Preamble { database_bytes: u64::MAX, ..preamble() };
        for given in [Preamble::default(), preamble(), with_configuration(62 * 1024), huge_database] {
            let archive = [given.encode().unwrap().as_slice(), b"db"].concat();
            assert!(Preamble::split(&archive).unwrap() == (given, b"db".as_slice()));
        }
        assert_eq!(with_configuration(62 * 1024 + 1).encode(), Err(SnapshotError::Configuration));
    }

    #[test]
    fn snapshot_is_a_tar_archive() {
        let archive = [preamble().encode().unwrap().as_slice(), b"db", &preamble().trailer()].concat();
        let mut archive = tar::Archive::new(archive.as_slice());
        let entries = archive.entries().unwrap().map(Result::unwrap).skip(1);
        let files: Vec<String> = entries
            .map(|entry| {
                format!("{}={}", entry.path().unwrap().into_owned().display(), io::read_to_string(entry).unwrap())
            })
            .collect();
        assert_eq!(files, ["encryption-configuration.yaml=keys", "etcd.db=db"]);
    }

    #[test]
    fn snapshot_archive_with_unexpected_entries_is_rejected() {
        let extra = tar_header(".bashrc", 0, 0).unwrap();
        let with_extra = [extra.as_bytes(), preamble().encode().unwrap().as_slice()].concat();
        let mut link = tar_header(DATABASE, 0, 0).unwrap();
        link.set_entry_type(tar::EntryType::Symlink);
        link.set_cksum();
        for hostile in [with_extra.as_slice(), link.as_bytes(), b"short", &[0xff; 2048], &[0; 2048]] {
            assert_eq!(Preamble::split(hostile).err(), Some(SnapshotError::Malformed));
        }
    }

    #[test]
    fn digest_of_a_pem_file_depends_only_on_the_set_of_public_keys_in_it() {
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
