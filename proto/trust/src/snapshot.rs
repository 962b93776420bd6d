//! The tar archive that holds an etcd snapshot, and its encryption between agents and servers.
//!
//! ```text
//! snapshot.json                the node, versions and revision
//! cluster-configuration.yaml   kubeadm's ClusterConfiguration, if it is known
//! files/ABSOLUTE/PATH          the control plane's manifests, shared keys and configuration files
//! etcd.db
//! ```
//!
//! The agent may be connected to a learner, which must not see the plaintext. It therefore encrypts
//! each chunk with [`crate::sealing`] to a key that a voter generated for this snapshot. The voter
//! re-encrypts the archive with age for storage, which keeps age out of the agent binary.
//!
//! Anyone with the public key can encrypt. TLS authenticates the sender.

mod archive;

use std::{collections::BTreeSet, io};

use rustls_pki_types::{CertificateDer, SubjectPublicKeyInfoDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use tar::Header;
use zeroize::Zeroizing;

pub use self::archive::{ArchiveReader, HostFile, PREAMBLE_BYTES_MAX, Preamble, is_host_path};
use crate::pin::Pin;
use crate::sealing::{self, SealedToNode, SealingPrivateKey, SealingPublicKey};

/// The plaintext size of each chunk in which an etcd snapshot is transferred, in bytes. The last
/// chunk may be shorter. A chunk must fit in the server's message limit of 256 KiB.
pub const CHUNK_BYTES: u64 = 192 * 1024;
/// The size of the two empty blocks that end a tar archive, in bytes.
pub const TAR_END_BYTES: usize = 2 * TAR_BLOCK_BYTES;

const CONTEXT: &[u8] = b"muster/etcd-snapshot/v1";
const DOWNLOAD_CONTEXT: &[u8] = b"muster/etcd-snapshot-download/v1";
const ENCAPSULATED_KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
const TAR_BLOCK_BYTES: usize = 512;

/// An error from encoding, encrypting or decrypting an etcd snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Encryption failed because the public key is invalid or the random number generator failed.
    #[error("cannot encrypt the etcd snapshot: the public key is invalid, or the random number generator failed")]
    Key,
    /// An encrypted chunk of the snapshot was modified, truncated or reordered, or the decryption
    /// key belongs to another snapshot.
    #[error("the snapshot is damaged or truncated, or was encrypted for another key")]
    Altered,
    /// The control plane's files exceed [`PREAMBLE_BYTES_MAX`].
    #[error("the control plane's configuration files must not exceed 4 MiB in total")]
    TooLarge,
    /// A file cannot be archived under this path.
    #[error("cannot include {0:?} in a snapshot: move the file to a short absolute path without control characters")]
    Path(String),
    /// The database is truncated, or differs from the SHA-256 that etcd appended.
    #[error("the snapshot's database is truncated or does not match etcd's checksum")]
    Checksum,
    /// The plaintext is not the expected tar archive.
    #[error("the snapshot is not a tar archive with the expected files")]
    Malformed,
}

/// Returns the hashes of the public keys in a PEM file of certificates or public keys.
#[must_use]
pub fn public_keys(pem: &[u8]) -> BTreeSet<[u8; 32]> {
    let certified = CertificateDer::pem_slice_iter(pem).flatten().flat_map(|der| Pin::of_certificate(&der));
    let bare = SubjectPublicKeyInfoDer::pem_slice_iter(pem).flatten().map(|der| Pin::from_spki(&der));
    certified.chain(bare).map(|pin| *pin.as_bytes()).collect()
}

/// Hashes the public keys in a PEM file of certificates or public keys. The hash does not change if
/// the entries are reordered, or if a certificate is renewed with the same key. If `pem` has no
/// such entries, hashes its contents instead.
#[must_use]
pub fn public_keys_digest(pem: &[u8]) -> [u8; 32] {
    let pins = Vec::from_iter(public_keys(pem)).concat();
    Sha256::digest(if pins.is_empty() { pem.trim_ascii() } else { &pins }).into()
}

/// Checks whether 2 PEM files of certificates or public keys have a public key in common.
#[must_use]
pub fn share_public_key(one: &[u8], other: &[u8]) -> bool {
    !public_keys(one).is_disjoint(&public_keys(other))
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

fn download_context(offset: u64) -> Vec<u8> {
    [DOWNLOAD_CONTEXT, &offset.to_be_bytes()].concat()
}

/// Encrypts one chunk of a snapshot archive to the node that restores it. `offset` is the number of
/// plaintext bytes before the chunk.
///
/// # Errors
/// Returns [`SnapshotError::Key`] if the key is invalid.
pub fn seal_download(key: &SealingPublicKey, offset: u64, plain: &[u8]) -> Result<SealedToNode, SnapshotError> {
    sealing::seal_to(key, &download_context(offset), plain).map_err(|_| SnapshotError::Key)
}

/// Decrypts the output of [`seal_download`].
///
/// # Errors
/// Returns [`SnapshotError::Altered`] if the chunk was modified, or the key or offset differs.
pub fn open_download(
    key: &SealingPrivateKey,
    offset: u64,
    sealed: &SealedToNode,
) -> Result<Zeroizing<Vec<u8>>, SnapshotError> {
    sealing::open(key, &download_context(offset), sealed).map_err(|_| SnapshotError::Altered)
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn downloaded_chunk_opens_only_with_the_nodes_key_at_its_offset() {
        let [key, other] = [(); 2].map(|()| SealingPrivateKey::generate().unwrap());
        let sealed = seal_download(&key.public(), 9, b"db").unwrap();
        assert_eq!(*open_download(&key, 9, &sealed).unwrap(), b"db");
        assert!(open_download(&key, 0, &sealed).is_err() && open_download(&other, 9, &sealed).is_err());
    }

    #[test]
    fn digest_of_a_pem_file_depends_only_on_the_set_of_public_keys_in_it() {
        let [one, other] = [(); 2].map(|()| rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
        let certificate =
            |name: &str, key| rcgen::CertificateParams::new([name.to_owned()]).unwrap().self_signed(key).unwrap().pem();
        let digest = |parts: &[String]| public_keys_digest(parts.concat().as_bytes());
        assert_eq!(digest(&[certificate("old", &one)]), digest(&[certificate("renewed", &one)]));
        assert_ne!(digest(&[certificate("old", &one)]), digest(&[certificate("old", &other)]));
        let bundle = certificate("new", &other) + &certificate("renewed", &one);
        assert!(share_public_key(bundle.as_bytes(), certificate("old", &one).as_bytes()));
        assert!(!share_public_key(certificate("old", &other).as_bytes(), certificate("old", &one).as_bytes()));
        assert!(!share_public_key(b"", b""));
        let [one, other] = [one, other].map(|key| key.public_key_pem());
        assert_eq!(digest(&[one.clone(), other.clone()]), digest(&[other.clone(), one.clone()]));
        assert_ne!(digest(&[one.clone(), other]), digest(&[one]));
    }
}
