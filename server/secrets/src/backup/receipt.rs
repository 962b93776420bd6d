//! Receipts: signed statements that identify a stored backup without its key.

use muster_bytes::Digest;
use muster_trust::Pin;
use serde::{Deserialize, Serialize};

use super::manifest::{sign, signer_of};
use super::{BackupError, ExpectedSigner};

/// The text that precedes a receipt when it is signed, so that the signature is valid for nothing
/// else.
const CONTEXT: &[u8] = b"muster/backup-receipt/v1\n";

/// A fleet's statement that it stored a backup and read it back intact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Receipt {
    /// The name of the backup at its destination.
    pub name: String,
    /// The ID of the fleet.
    pub fleet: String,
    /// When the fleet was created or restored, in Unix milliseconds.
    pub fleet_created_ms: u64,
    /// When the backup was started, in Unix milliseconds.
    pub taken_ms: u64,
    /// The size of the encrypted backup, in bytes.
    pub bytes: u64,
    /// The SHA-256 of the encrypted backup.
    pub sha256: Digest,
    /// The names of the clusters whose etcd snapshots the backup lacks.
    pub missing_snapshots: Vec<String>,
}

/// The stored form of a receipt.
#[derive(Serialize, Deserialize)]
struct Envelope {
    receipt: Receipt,
    /// The ECDSA P-256 SHA-256 signature of [`Receipt::message`], as hexadecimal DER.
    signature: String,
    /// The signer's public key, in PEM.
    public_key: String,
}

impl Receipt {
    /// Signs the receipt with the root CA's key (PKCS#8 DER), and returns it as JSON.
    ///
    /// # Errors
    /// Returns [`BackupError::Signing`] if the key is invalid.
    pub fn sign(&self, root_key: &[u8]) -> Result<Vec<u8>, BackupError> {
        let (signature, public_key) = sign(&self.message().ok_or(BackupError::Signing)?, root_key)?;
        let envelope = Envelope { receipt: self.clone(), signature: hex::encode(signature), public_key };
        serde_json::to_vec_pretty(&envelope).map_err(|_| BackupError::Signing)
    }

    fn message(&self) -> Option<Vec<u8>> {
        Some([CONTEXT, &serde_json::to_vec(self).ok()?].concat())
    }
}

/// A receipt with a valid signature. Compare [`Self::signer`] with a trusted pin before using it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedReceipt {
    /// The signed statement.
    pub receipt: Receipt,
    /// The pin of the key that signed it.
    pub signer: Pin,
}

impl SignedReceipt {
    /// Parses the output of [`Receipt::sign`]. Returns `None` if it is malformed or was modified.
    #[must_use]
    pub fn verify(encoded: &[u8]) -> Option<Self> {
        let Envelope { receipt, signature, public_key } = serde_json::from_slice(encoded).ok()?;
        let (message, signature) = (receipt.message()?, hex::decode(signature).ok()?);
        let signer = signer_of(&message, &signature, public_key.as_bytes(), ExpectedSigner::Any).ok()?;
        Some(Self { receipt, signer })
    }
}
