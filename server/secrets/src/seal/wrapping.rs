//! Wraps secrets with a seal key. This is the at-rest format of data keys and of a server's private
//! keys.

use zeroize::Zeroizing;

use super::aead::{self, AssociatedData};
use super::data_key::UnwrapError;
use super::seal_key::{Derivation, KEY_ID_BYTES, SealKey, key_id};
use super::sealer::SealError;

/// The format version of a secret encrypted with a seal key. The layout is: this version, key
/// derivation parameters, key ID, nonce, ciphertext and tag.
const FORMAT: u8 = 1;
const DOMAIN: &str = "muster/kept/v1";

/// Encrypts `secret` with a seal key, and returns a header followed by the ciphertext. The `aad`
/// callback receives that header and returns the AEAD associated data.
pub(super) fn wrap(
    seal_key: &SealKey,
    aad: impl FnOnce(&[u8]) -> Vec<u8>,
    secret: &[u8],
) -> Result<Vec<u8>, SealError> {
    let derivation = seal_key.derivation().map_err(|_| SealError::Randomness)?;
    let wrapping = seal_key.derive(derivation).ok_or(SealError::Randomness)?;
    let mut bytes = vec![FORMAT];
    derivation.encode(&mut bytes);
    bytes.extend_from_slice(&key_id(&wrapping));
    let aad = aad(&bytes);
    let sealed = aead::seal(&wrapping, &aad, secret).map_err(|_| SealError::Randomness)?;
    bytes.extend_from_slice(&sealed);
    Ok(bytes)
}

/// Decrypts the output of [`wrap`], given the same key and associated data.
pub(super) fn unwrap(
    seal_key: &SealKey,
    aad: impl FnOnce(&[u8]) -> Vec<u8>,
    bytes: &[u8],
) -> Result<Zeroizing<Vec<u8>>, UnwrapError> {
    let rest = bytes.strip_prefix(&[FORMAT]).ok_or(UnwrapError::Format)?;
    let (derivation, rest) = Derivation::decode(rest).ok_or(UnwrapError::Format)?;
    let (id, sealed) = rest.split_first_chunk::<KEY_ID_BYTES>().ok_or(UnwrapError::Format)?;
    let header = &bytes[..bytes.len() - sealed.len()];
    let wrapping = seal_key.derive(derivation).ok_or(UnwrapError::OtherKind)?;
    if key_id(&wrapping) != *id {
        return Err(UnwrapError::WrongKey);
    }
    aead::open(&wrapping, &aad(header), sealed).map_err(|_| UnwrapError::Altered)
}

impl SealKey {
    /// Encrypts a local secret, such as a private key, with this seal key. Decryption requires the
    /// same `kind` (the type of secret) and `owner`. With a passphrase, key derivation blocks the
    /// thread for about 0.3 s.
    ///
    /// # Errors
    /// Returns [`SealError::Randomness`] if the random number generator fails.
    pub fn wrap_secret(&self, kind: &str, owner: &str, secret: &[u8]) -> Result<Vec<u8>, SealError> {
        wrap(self, |header| secret_associated_data(kind, owner, header), secret)
    }

    /// Decrypts the output of [`SealKey::wrap_secret`] for the same kind and owner.
    ///
    /// # Errors
    /// Returns an [`UnwrapError`] if the key, kind or owner differs, or if the data is corrupt.
    pub fn unwrap_secret(
        &self,
        kind: &str,
        owner: &str,
        wrapped_bytes: &[u8],
    ) -> Result<Zeroizing<Vec<u8>>, UnwrapError> {
        unwrap(self, |header| secret_associated_data(kind, owner, header), wrapped_bytes)
    }
}

fn secret_associated_data(kind: &str, owner: &str, header: &[u8]) -> Vec<u8> {
    AssociatedData::new(DOMAIN).text(kind).text(owner).bytes(header).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_key(byte: u8) -> SealKey {
        SealKey::from_bytes(&[byte; 32]).unwrap()
    }

    #[test]
    fn secret_cannot_be_unwrapped_with_a_different_seal_key_or_for_a_different_owner() {
        let wrapped = mk_key(1).wrap_secret("sealing-key", "server 2", b"private half").unwrap();
        assert_eq!(mk_key(1).unwrap_secret("sealing-key", "server 2", &wrapped).unwrap().as_slice(), b"private half");
        assert_eq!(mk_key(2).unwrap_secret("sealing-key", "server 2", &wrapped).unwrap_err(), UnwrapError::WrongKey);
        for (kind, owner) in [("identity-key", "server 2"), ("sealing-key", "server 3"), ("sealing-keys", "erver 2")] {
            assert_eq!(mk_key(1).unwrap_secret(kind, owner, &wrapped).unwrap_err(), UnwrapError::Altered);
        }
    }

    #[test]
    fn modified_or_truncated_wrapped_secret_is_rejected() {
        let wrapped = mk_key(1).wrap_secret("k", "o", b"secret").unwrap();
        for at in 0..wrapped.len() {
            let mut altered = wrapped.clone();
            altered[at] ^= 1;
            assert!(mk_key(1).unwrap_secret("k", "o", &altered).is_err(), "byte {at}");
            assert!(mk_key(1).unwrap_secret("k", "o", &wrapped[..at]).is_err(), "cut at {at}");
        }
    }

    #[test]
    fn wrapped_secret_round_trips_with_passphrase() {
        let key = |text: &str| SealKey::from_passphrase(text.to_owned().into()).unwrap();
        let wrapped = key("correct horse battery").wrap_secret("k", "o", b"secret").unwrap();
        assert_eq!(key("correct horse battery").unwrap_secret("k", "o", &wrapped).unwrap().as_slice(), b"secret");
        assert_eq!(
            key("incorrect horse battery").unwrap_secret("k", "o", &wrapped).unwrap_err(),
            UnwrapError::WrongKey
        );
        assert_eq!(mk_key(1).unwrap_secret("k", "o", &wrapped).unwrap_err(), UnwrapError::OtherKind);
    }
}
