//! The administrator's backup key: a passphrase or a key file. It encrypts the private key of each
//! backup's own key pair.

use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};

use muster_trust::sealing::{SealingPrivateKey, SealingPublicKey};
use zeroize::Zeroizing;

use super::BackupError;
use crate::seal::{
    KeySource, KeySourceError, PassphraseSource, ProcessEnvironment, SealKey, SealKeyError, SecretText, UnwrapError,
    create_key_file,
};

const KIND: &str = "backup-key";
/// The size of a raw public key in bytes.
const PUBLIC_BYTES: usize = 32;
/// The maximum size of a serialized [`Lock`] in bytes. It is well above the size of a private key
/// with its salt, nonce and tag.
pub const LOCK_BYTES_MAX: usize = 512;

/// The administrator's key for encrypting and decrypting backups. `Debug` output is redacted.
pub struct BackupKey(SealKey);

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupKey([redacted])")
    }
}

impl BackupKey {
    /// Loads the key from a file that holds 32 bytes or 64 hex digits.
    ///
    /// # Errors
    /// Returns an error if the file is missing, is accessible to other users, or does not hold a
    /// valid key.
    pub fn from_key_file(path: &Path) -> Result<Self, KeySourceError> {
        load(KeySource::File(path.to_owned()), &mut std::io::empty())
    }

    /// Generates a key and writes it to a new file with mode 0600. Never overwrites an existing
    /// file.
    ///
    /// # Errors
    /// Returns an error if the file already exists or cannot be written.
    pub fn new_file(path: &Path) -> Result<Self, KeySourceError> {
        create_key_file(path).map(Self)
    }

    /// Loads a passphrase from the first line of a file that only its owner can access.
    ///
    /// # Errors
    /// Returns an error if the file can't be read or the passphrase is too short.
    pub fn from_passphrase_file(path: PathBuf) -> Result<Self, KeySourceError> {
        load(KeySource::Passphrase(PassphraseSource::File(path)), &mut std::io::empty())
    }

    /// Reads a passphrase from the first line of `input`, normally standard input.
    ///
    /// # Errors
    /// Returns an error if the input can't be read or the passphrase is too short.
    pub fn from_passphrase_input(input: &mut dyn Read) -> Result<Self, KeySourceError> {
        load(KeySource::Passphrase(PassphraseSource::StandardInput), input)
    }

    /// Creates a key from a passphrase.
    ///
    /// # Errors
    /// Returns an error if the passphrase is too short.
    pub fn from_passphrase(passphrase: Zeroizing<String>) -> Result<Self, SealKeyError> {
        SealKey::from_passphrase(SecretText::from(passphrase)).map(Self)
    }

    /// Encrypts the private key of a backup's key pair. With a passphrase, key derivation takes
    /// about 0.3 s.
    ///
    /// # Errors
    /// Returns [`BackupError::Seal`] if the random number generator fails.
    pub fn lock(&self, private: &SealingPrivateKey) -> Result<Lock, BackupError> {
        let public = private.public();
        let kept = self.0.wrap_secret(KIND, &hex::encode(public.as_bytes()), private.to_bytes().as_slice());
        Ok(Lock { public, private: kept.map_err(|_| BackupError::Seal)? })
    }

    /// Decrypts the private key that [`BackupKey::lock`] encrypted. With a passphrase, key
    /// derivation takes about 0.3 s.
    ///
    /// # Errors
    /// Returns [`BackupError::WrongKey`] or [`BackupError::OtherKind`] if this key does not match,
    /// and [`BackupError::Altered`] or [`BackupError::NotABackup`] if the lock is corrupt.
    pub fn unlock(&self, lock: &Lock) -> Result<SealingPrivateKey, BackupError> {
        let owner = hex::encode(lock.public.as_bytes());
        let private = self.0.unwrap_secret(KIND, &owner, &lock.private).map_err(|error| match error {
            UnwrapError::WrongKey => BackupError::WrongKey,
            UnwrapError::OtherKind => BackupError::OtherKind,
            UnwrapError::Altered => BackupError::Altered { part: 0 },
            UnwrapError::Format => BackupError::NotABackup,
        })?;
        SealingPrivateKey::from_bytes(&private).map_err(|_| BackupError::Altered { part: 0 })
    }
}

fn load(source: KeySource, input: &mut dyn Read) -> Result<BackupKey, KeySourceError> {
    source.load(&mut ProcessEnvironment { environment: &|_| None, input }).map(BackupKey)
}

/// A backup's public key and encrypted private key, as stored in its file. It contains no plaintext
/// secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    public: SealingPublicKey,
    private: Vec<u8>,
}

impl Lock {
    /// Serializes the public key followed by the encrypted private key.
    pub fn to_bytes(&self) -> Vec<u8> {
        [self.public.as_bytes().as_slice(), &self.private].concat()
    }

    /// Parses the output of [`Lock::to_bytes`].
    ///
    /// # Errors
    /// Returns [`BackupError::NotABackup`] if the bytes do not start with a valid public key.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, BackupError> {
        let (public, private) = bytes.split_at_checked(PUBLIC_BYTES).ok_or(BackupError::NotABackup)?;
        let public = SealingPublicKey::from_bytes(public).map_err(|_| BackupError::NotABackup)?;
        Ok(Self { public, private: private.to_vec() })
    }
}
