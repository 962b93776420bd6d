//! The manifest of a backup and its signature.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use muster_bytes::Digest;
use muster_trust::Pin;
use rcgen::{KeyPair, SigningKey as _};
use rustls_pki_types::{PrivatePkcs8KeyDer, SubjectPublicKeyInfoDer, pem::PemObject as _};
use serde::{Deserialize, Serialize};

use super::{BackupError, ExpectedSigner};

/// The version of the archive's layout.
pub(super) const FORMAT: u32 = 1;

/// The first files of the archive, in order: the manifest, its signature and the signer's key.
pub(super) const SIGNED_MANIFEST: [&str; 3] = ["manifest.json", "manifest.sig", "root-ca.pub"];
pub(super) const DATA_KEYS: &str = "data-keys.txt";
pub(super) const STATE: &str = "state.json";
pub(super) const AUDIT_LOG: &str = "audit.jsonl";
/// The file name of an etcd snapshot in its cluster's directory.
pub(super) const SNAPSHOT: &str = "snapshot.tar.age";

/// The maximum total size in bytes of the backup files that are held in memory. Raft snapshots have
/// the same limit.
pub(super) const IN_MEMORY_BYTES_MAX: u64 = 1024 * 1024 * 1024;

/// The metadata of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The ID of the fleet that was backed up.
    pub fleet: String,
    /// The creation time, in milliseconds since the Unix epoch, according to the Muster servers.
    #[serde(rename = "created_ms")]
    pub created_ms: u64,
    /// The index of the last Raft log entry in the backup.
    pub index: u64,
    /// The version of the server that created the backup.
    pub version: String,
}

/// The contents of `manifest.json`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    #[serde(flatten)]
    pub(super) head: Head,
    /// The files that follow the [`SIGNED_MANIFEST`] files in the archive, in order.
    pub(super) files: Vec<ManifestEntry>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ManifestEntry {
    pub(super) path: String,
    pub(super) bytes: u64,
    pub(super) sha256: Digest,
}

#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

impl Manifest {
    /// Signs the manifest with the root CA's PKCS#8 key. Returns the [`SIGNED_MANIFEST`] files.
    ///
    /// Reusing the CA key is safe: everything else that it signs is a DER certificate or a prefixed
    /// receipt, and neither can be mistaken for the JSON manifest.
    pub(super) fn sign(&self, root_key: &[u8]) -> Result<[Vec<u8>; 3], BackupError> {
        let json = serde_json::to_vec_pretty(self).map_err(|_| BackupError::Signing)?;
        let (signature, public_key) = sign(&json, root_key)?;
        Ok([json, signature, public_key.into_bytes()])
    }

    /// Verifies the [`SIGNED_MANIFEST`] files. Returns the manifest and the signer's pin.
    pub(super) fn verify(
        [json, signature, public_key]: &[Vec<u8>; 3],
        expected: ExpectedSigner,
    ) -> Result<(Self, Pin), BackupError> {
        let signer = signer_of(json, signature, public_key, expected)?;
        match serde_json::from_slice(json).map_err(|_| BackupError::NotABackup)? {
            FormatOnly { format: FORMAT } => {
                Ok((serde_json::from_slice(json).map_err(|_| BackupError::NotABackup)?, signer))
            }
            FormatOnly { format } => Err(BackupError::Format { found: format }),
        }
    }
}

/// Signs `message` with the root CA's PKCS#8 key. Returns the DER signature and the PEM public key.
pub(super) fn sign(message: &[u8], root_key: &[u8]) -> Result<(Vec<u8>, String), BackupError> {
    let key = PrivatePkcs8KeyDer::from(root_key);
    let key = KeyPair::from_pkcs8_der_and_sign_algo(&key, &rcgen::PKCS_ECDSA_P256_SHA256);
    let key = key.map_err(|_| BackupError::Signing)?;
    Ok((key.sign(message).map_err(|_| BackupError::Signing)?, key.public_key_pem()))
}

/// Verifies the output of [`sign`], and returns the signer's pin.
pub(super) fn signer_of(
    message: &[u8],
    signature: &[u8],
    public_key: &[u8],
    expected: ExpectedSigner,
) -> Result<Pin, BackupError> {
    let public_key = SubjectPublicKeyInfoDer::from_pem_slice(public_key).map_err(|_| BackupError::Forged)?;
    let signer = Pin::from_spki(&public_key);
    if let ExpectedSigner::Pin(expected) = expected
        && expected != signer
    {
        return Err(BackupError::UnknownSigner { expected });
    }
    let verified = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &public_key).verify(message, signature);
    verified.map(|()| signer).map_err(|_| BackupError::Forged)
}
