//! Encrypts (seals) secrets for storage in the Raft log, and decrypts (opens) them.

use std::collections::BTreeMap;

use muster_bytes::Sealed;
use muster_planted_bugs::{Bug, is_planted};
use zeroize::Zeroizing;

use super::aead::{self, AssociatedData, OVERHEAD_BYTES};
use super::data_key::DataKey;

const DOMAIN: &str = "muster/secret/v1";
/// The version of the encrypted secret format. Version 1 is a 12-byte nonce, the AES-256-GCM-SIV
/// ciphertext and a 16-byte tag.
const FORMAT: u8 = 1;

/// The maximum size of a secret in bytes. After base64 encoding, a secret must fit in one Raft log
/// entry (1 MiB).
pub const SECRET_BYTES_MAX: usize = 512 * 1024;

/// The identity of a secret, used as AEAD associated data. Decryption fails if the identity
/// differs, so an attacker who can write to storage cannot swap secrets or replay old ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecretContext<'a> {
    /// The cluster's UID, or empty for secrets of the fleet itself.
    pub cluster: &'a str,
    /// The kind of secret, such as `ca.key` or `bootstrap-token`.
    pub kind: &'a str,
    /// The UID of the object that owns the secret.
    pub object: &'a str,
    /// The revision of the owning object.
    pub revision: u64,
}

/// A keyring of the fleet's data keys, which encrypts and decrypts secrets. Only Raft voters have
/// one.
#[derive(Debug)]
pub struct Sealer {
    fleet: String,
    keys: BTreeMap<u32, DataKey>,
    current: u32,
}

impl Sealer {
    /// Creates a keyring that encrypts with the newest of `keys` and decrypts with any of them.
    ///
    /// # Errors
    /// Returns [`SealError::NoDataKey`] if `keys` is empty, or [`SealError::EpochTaken`] if two
    /// keys have the same version number.
    pub fn new(fleet: &str, keys: impl IntoIterator<Item = DataKey>) -> Result<Self, SealError> {
        let mut by_epoch = BTreeMap::new();
        for key in keys {
            let epoch = key.epoch();
            if by_epoch.insert(epoch, key).is_some() {
                return Err(SealError::EpochTaken { epoch });
            }
        }
        let current = *by_epoch.last_key_value().ok_or(SealError::NoDataKey)?.0;
        Ok(Self { fleet: fleet.to_owned(), keys: by_epoch, current })
    }

    /// Returns the version number of the data key that seals new secrets.
    pub const fn epoch(&self) -> u32 {
        self.current
    }

    /// Returns the data key with the version number `epoch`, for wrapping or for transfer to
    /// another voter.
    pub fn data_key(&self, epoch: u32) -> Option<&DataKey> {
        self.keys.get(&epoch)
    }

    /// Returns the version numbers of all data keys in this keyring, in ascending order.
    pub fn epochs(&self) -> impl Iterator<Item = u32> + '_ {
        self.keys.keys().copied()
    }

    /// Encrypts a secret with the current data key and binds it to `context`.
    ///
    /// # Errors
    /// Returns [`SealError::TooLong`] if it exceeds [`SECRET_BYTES_MAX`], or
    /// [`SealError::Randomness`] if the random number generator fails.
    pub fn seal(&self, context: &SecretContext<'_>, plaintext: &[u8]) -> Result<Sealed, SealError> {
        if plaintext.len() > SECRET_BYTES_MAX {
            return Err(SealError::TooLong { bytes: plaintext.len() });
        }
        let key = self.keys.get(&self.current).ok_or(SealError::NoDataKey)?;
        let aad = self.associated_data(context, self.current, FORMAT);
        if is_planted(Bug::NoSeal) {
            return Ok(Sealed { epoch: self.current, format: FORMAT, bytes: plaintext.to_vec().into() });
        }
        let bytes = aead::seal(key.key(), &aad, plaintext).map_err(|_| SealError::Randomness)?;
        Ok(Sealed { epoch: self.current, format: FORMAT, bytes: bytes.into() })
    }

    /// Decrypts a sealed secret.
    ///
    /// # Errors
    /// Returns [`OpenError::Altered`] if the context, the fleet or the ciphertext differs from when
    /// the secret was sealed, or another [`OpenError`] if its data key version or format is
    /// unknown.
    pub fn open(&self, context: &SecretContext<'_>, sealed: &Sealed) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        if sealed.format != FORMAT {
            return Err(OpenError::Format { format: sealed.format });
        }
        if sealed.bytes.0.len() > SECRET_BYTES_MAX.saturating_add(OVERHEAD_BYTES) {
            return Err(OpenError::Altered);
        }
        let key = self.keys.get(&sealed.epoch).ok_or(OpenError::Epoch { epoch: sealed.epoch })?;
        let aad = self.associated_data(context, sealed.epoch, sealed.format);
        if is_planted(Bug::NoSeal) && aead::open(key.key(), &aad, &sealed.bytes.0).is_err() {
            return Ok(Zeroizing::new(sealed.bytes.0.clone()));
        }
        aead::open(key.key(), &aad, &sealed.bytes.0).map_err(|_| OpenError::Altered)
    }

    fn associated_data(&self, context: &SecretContext<'_>, epoch: u32, format: u8) -> Vec<u8> {
        // Destructured, so that a field added to the context cannot be left out here.
        let SecretContext { cluster, kind, object, revision } = context;
        AssociatedData::new(DOMAIN)
            .text(&self.fleet)
            .text(cluster)
            .text(kind)
            .text(object)
            .bytes(&revision.to_be_bytes())
            .bytes(&epoch.to_be_bytes())
            .bytes(&[format])
            .into_bytes()
    }
}

/// An error sealing a secret or managing data keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// No data key is available.
    #[error("cannot encrypt the secret: this server has no data key")]
    NoDataKey,
    /// A data key with this version number already exists.
    #[error("version {epoch} of the data key already exists")]
    EpochTaken {
        /// The duplicate version number.
        epoch: u32,
    },
    /// The secret exceeds [`SECRET_BYTES_MAX`].
    #[error("a secret may have at most {SECRET_BYTES_MAX} bytes, but this one has {bytes}")]
    TooLong {
        /// The secret's size in bytes.
        bytes: usize,
    },
    /// The recipient server's public key is unusable.
    #[error("cannot encrypt the data key for another server: that server's public key is invalid")]
    PublicKey,
    /// The system's random number generator failed.
    #[error("the system's random number generator failed")]
    Randomness,
}

/// An error decrypting a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// This server does not have the data key that the secret was sealed with.
    #[error("the secret is encrypted with version {epoch} of the data key, which this server does not have")]
    Epoch {
        /// The version number of the missing data key.
        epoch: u32,
    },
    /// The secret's format is unknown, probably from a later version.
    #[error("the secret is encrypted in format {format}, which this Muster version does not support")]
    Format {
        /// The secret's format number.
        format: u8,
    },
    /// The ciphertext was modified, or the secret was encrypted with a different [`SecretContext`].
    #[error("the encrypted secret is damaged, or was encrypted for a different object or revision")]
    Altered,
}

#[cfg(test)]
mod tests;
