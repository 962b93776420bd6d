//! Data keys, which encrypt the fleet's secrets and are shared by all voters. Each has a version
//! number, called its epoch. At rest, each voter stores the data keys encrypted with its own seal
//! key.

use std::fmt;

use zeroize::Zeroizing;

use super::aead::{self, AssociatedData, KEY_BYTES, Key};
use super::seal_key::SealKey;
use super::sealer::SealError;
use super::wrapping;

const DOMAIN: &str = "muster/data-key/v1";

/// A key that encrypts the fleet's secrets, with its version number (epoch). A new version is
/// generated when a server is removed.
#[derive(Clone)]
pub struct DataKey {
    epoch: u32,
    key: Key,
}

impl DataKey {
    /// Generates a random data key with the version number `epoch`.
    ///
    /// # Errors
    /// Returns [`SealError::Randomness`] if the random number generator fails.
    pub fn generate(epoch: u32) -> Result<Self, SealError> {
        let key = Zeroizing::new(aead::random().map_err(|_| SealError::Randomness)?);
        Ok(Self { epoch, key })
    }

    /// Creates a data key with the version number `epoch` from the output of [`DataKey::expose`].
    /// Returns `None` unless `bytes` is 32 bytes long.
    pub fn from_bytes(epoch: u32, bytes: &[u8]) -> Option<Self> {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        if bytes.len() != KEY_BYTES {
            return None;
        }
        key.copy_from_slice(bytes);
        Some(Self { epoch, key })
    }

    /// Returns the key's version number.
    pub const fn epoch(&self) -> u32 {
        self.epoch
    }

    /// Returns the raw key bytes, for inclusion in an encrypted backup.
    pub fn expose(&self) -> &[u8] {
        self.key.as_slice()
    }

    pub(super) const fn key(&self) -> &Key {
        &self.key
    }

    /// Encrypts this key with a server's seal key. With a passphrase, key derivation blocks the
    /// thread for about 0.3 s.
    ///
    /// # Errors
    /// Returns [`SealError::Randomness`] if the random number generator fails.
    pub fn wrap(&self, seal_key: &SealKey, context: &WrapContext<'_>) -> Result<WrappedDataKey, SealError> {
        let aad = |header: &[u8]| associated_data(context, self.epoch, header);
        Ok(WrappedDataKey { bytes: wrapping::wrap(seal_key, aad, self.key.as_slice())? })
    }

    /// Decrypts the output of [`DataKey::wrap`]. The server, fleet and key version (`epoch`) must
    /// be those used for encryption. If the seal key is a passphrase, the first call blocks for
    /// about 0.3 s.
    ///
    /// # Errors
    /// Returns [`UnwrapError::WrongKey`] if the data key was wrapped with a different seal key, or
    /// another [`UnwrapError`] if the key kind, context or data does not match.
    pub fn unwrap(
        seal_key: &SealKey,
        context: &WrapContext<'_>,
        epoch: u32,
        wrapped: &WrappedDataKey,
    ) -> Result<Self, UnwrapError> {
        let key = wrapping::unwrap(seal_key, |header| associated_data(context, epoch, header), &wrapped.bytes)?;
        Self::from_bytes(epoch, &key).ok_or(UnwrapError::Altered)
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DataKey").field("epoch", &self.epoch).field("key", &"[redacted]").finish()
    }
}

/// The fleet and server that an encrypted data key is bound to. Decryption fails if a different
/// fleet or server is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WrapContext<'a> {
    /// The fleet ID.
    pub fleet: &'a str,
    /// The server ID.
    pub server: &'a str,
}

/// A data key encrypted with a server's seal key. It contains no plaintext secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrappedDataKey {
    /// The encrypted key in its storage format.
    pub bytes: Vec<u8>,
}

fn associated_data(context: &WrapContext<'_>, epoch: u32, header: &[u8]) -> Vec<u8> {
    AssociatedData::new(DOMAIN)
        .text(context.fleet)
        .text(context.server)
        .bytes(&epoch.to_be_bytes())
        .bytes(header)
        .into_bytes()
}

/// An error unwrapping a data key. The stored key is never modified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnwrapError {
    /// The data key was encrypted with a different seal key.
    #[error(
        "this is not the seal key that this server's data keys are wrapped with; provide the correct key (nothing \
         was changed)"
    )]
    WrongKey,
    /// A passphrase was given for data wrapped with a key file, or vice versa.
    #[error(
        "this server's data keys are wrapped with the other kind of seal key (passphrase or key file); provide the \
         correct key (nothing was changed)"
    )]
    OtherKind,
    /// The wrapped key is corrupt, or belongs to another fleet, server or data key version.
    #[error("the wrapped data key is damaged, or belongs to another fleet, server or data key version")]
    Altered,
    /// The wrapped key has an unknown format.
    #[error("the wrapped data key has a format that this version does not support")]
    Format,
}

#[cfg(test)]
mod tests;
