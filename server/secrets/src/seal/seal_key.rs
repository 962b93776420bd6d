//! A server's seal key, which encrypts the fleet's data keys at rest. It is either 32 raw bytes or
//! derived from a passphrase.

use std::fmt;
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};

use aws_lc_rs::hmac;
use aws_lc_rs::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use zeroize::Zeroizing;

use super::aead::{self, KEY_BYTES, Key};
use super::secret::SecretText;

/// The minimum passphrase length in characters. PBKDF2 slows down guessing, but does not make short
/// passphrases strong.
pub const PASSPHRASE_CHARACTERS_MIN: usize = 16;

/// The PBKDF2-HMAC-SHA256 iteration count that OWASP recommends (Password Storage Cheat Sheet,
/// 2023). It takes about 0.3 s.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(600_000).expect("600,000 is not zero");
/// The maximum PBKDF2 iteration count accepted from the header of an encrypted key. This many
/// iterations take about 30 s.
const ITERATIONS_MAX: u32 = 60_000_000;
const SALT_BYTES: usize = 16;
pub(super) const KEY_ID_BYTES: usize = 8;

/// The key with which a server encrypts its data keys at rest. `Debug` output is redacted.
pub struct SealKey(Kind);

enum Kind {
    Bytes(Key),
    Passphrase {
        passphrase: SecretText,
        /// A cache of the last key derived from the passphrase, with its PBKDF2 parameters. Each
        /// derivation takes about 0.3 s.
        last: Mutex<Option<(Derivation, Key)>>,
    },
}

impl SealKey {
    /// Creates a seal key from 32 raw bytes.
    ///
    /// # Errors
    /// Returns [`SealKeyError::Length`] if `bytes` has a different length.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SealKeyError> {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        if bytes.len() != KEY_BYTES {
            return Err(SealKeyError::Length { bytes: bytes.len() });
        }
        key.copy_from_slice(bytes);
        Ok(Self(Kind::Bytes(key)))
    }

    /// Creates a seal key that is derived from a passphrase. The PBKDF2 salt and iteration count
    /// are stored with each secret that the key encrypts.
    ///
    /// # Errors
    /// Returns [`SealKeyError::ShortPassphrase`] if the passphrase has fewer than 16 characters.
    pub fn from_passphrase(passphrase: SecretText) -> Result<Self, SealKeyError> {
        check_passphrase(&passphrase)?;
        Ok(Self(Kind::Passphrase { passphrase, last: Mutex::new(None) }))
    }

    /// Returns the key derivation parameters for wrapping a new secret. The most recent parameters
    /// are reused, so that unwrapping all of a server's secrets needs only one slow derivation.
    pub(super) fn derivation(&self) -> Result<Derivation, aead::Failed> {
        match &self.0 {
            Kind::Bytes(_) => Ok(Derivation::None),
            Kind::Passphrase { last, .. } => match &*last.lock().unwrap_or_else(PoisonError::into_inner) {
                Some((derivation, _)) => Ok(*derivation),
                None => Ok(Derivation::Pbkdf2 { iterations: ITERATIONS, salt: aead::random()? }),
            },
        }
    }

    /// Derives the encryption key from this seal key. Returns `None` if `derivation` is for a
    /// passphrase and this seal key is raw bytes, or vice versa.
    pub(super) fn derive(&self, derivation: Derivation) -> Option<Key> {
        match (&self.0, derivation) {
            (Kind::Bytes(key), Derivation::None) => Some(key.clone()),
            (Kind::Passphrase { passphrase, last }, Derivation::Pbkdf2 { iterations, salt }) => {
                // Hold the lock while deriving, so that concurrent callers do not derive twice.
                let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some((_, key)) = last.as_ref().filter(|(known, _)| *known == derivation) {
                    return Some(key.clone());
                }
                let mut key = Zeroizing::new([0; KEY_BYTES]);
                let passphrase = passphrase.expose().as_bytes();
                pbkdf2::derive(PBKDF2_HMAC_SHA256, iterations, &salt, passphrase, key.as_mut_slice());
                *last = Some((derivation, key.clone()));
                Some(key)
            }
            (Kind::Bytes(_), Derivation::Pbkdf2 { .. }) | (Kind::Passphrase { .. }, Derivation::None) => None,
        }
    }
}

impl fmt::Debug for SealKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealKey([redacted])")
    }
}

/// Rejects a passphrase with fewer than [`PASSPHRASE_CHARACTERS_MIN`] characters.
pub(crate) fn check_passphrase(passphrase: &SecretText) -> Result<(), SealKeyError> {
    let characters = passphrase.expose().chars().count();
    if characters < PASSPHRASE_CHARACTERS_MIN { Err(SealKeyError::ShortPassphrase { characters }) } else { Ok(()) }
}

/// Returns a short ID for `key`, used to distinguish a wrong key from corrupt ciphertext. The ID is
/// safe to store unencrypted.
pub(super) fn key_id(key: &Key) -> [u8; KEY_ID_BYTES] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_slice());
    let tag = hmac::sign(&key, b"muster/seal-key-id/v1");
    let mut id = [0; KEY_ID_BYTES];
    id.copy_from_slice(&tag.as_ref()[..KEY_ID_BYTES]);
    id
}

/// The parameters for deriving an encryption key from a seal key. They are stored in the header of
/// each encrypted secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Derivation {
    None,
    Pbkdf2 { iterations: NonZeroU32, salt: [u8; SALT_BYTES] },
}

impl Derivation {
    pub(super) fn encode(self, bytes: &mut Vec<u8>) {
        match self {
            Derivation::None => bytes.push(0),
            Derivation::Pbkdf2 { iterations, salt } => {
                bytes.push(1);
                bytes.extend_from_slice(&iterations.get().to_be_bytes());
                bytes.extend_from_slice(&salt);
            }
        }
    }

    /// Parses the output of [`Derivation::encode`] and returns it with the remaining bytes.
    pub(super) fn decode(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (kind, rest) = bytes.split_first()?;
        match kind {
            0 => Some((Derivation::None, rest)),
            1 => {
                let (iterations, rest) = rest.split_first_chunk::<4>()?;
                let (salt, rest) = rest.split_first_chunk::<SALT_BYTES>()?;
                let iterations = NonZeroU32::new(u32::from_be_bytes(*iterations))?;
                // Fewer iterations would make guessing cheap; more would be a denial of service.
                let bearable = (ITERATIONS.get()..=ITERATIONS_MAX).contains(&iterations.get());
                bearable.then_some((Derivation::Pbkdf2 { iterations, salt: *salt }, rest))
            }
            _ => None,
        }
    }
}

/// An error for an invalid seal key or passphrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealKeyError {
    /// The key is not 32 bytes long.
    #[error("a seal key must be 32 bytes or 64 hexadecimal digits, but this one has {bytes} bytes")]
    Length {
        /// The actual length in bytes.
        bytes: usize,
    },
    /// The passphrase is too short to withstand guessing.
    #[error("a passphrase must have at least {PASSPHRASE_CHARACTERS_MIN} characters, but this one has {characters}")]
    ShortPassphrase {
        /// The actual length in characters.
        characters: usize,
    },
}
