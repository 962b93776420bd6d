//! Backup keys: age identities, recipients and passphrases.

#![expect(deprecated, reason = "X25519 is the only key type that the age binaries of current distributions support")]

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, iter};

use age::secrecy::ExposeSecret as _;
use age::stream::{StreamReader, StreamWriter};
use age::{pq, scrypt, x25519};
use aws_lc_rs::hmac;
use muster_trust::Pin;
use muster_trust::sealing::{self, SealingPublicKey};
use zeroize::Zeroizing;

use super::BackupError;
use crate::seal::{
    KeySourceError, PassphraseSource, ProcessEnvironment, SealKeyError, SecretText, check_passphrase, create_private,
    read_private,
};

/// The base-2 logarithm of scrypt's cost, as in the `age` binary: about 1 s and 256 MiB.
const WORK_FACTOR: u8 = 18;
/// The base-2 logarithm of the highest scrypt cost accepted from a file. It limits memory use to 1
/// GiB.
const WORK_FACTOR_MAX: u8 = 20;

/// The start of the comment line that records the fleet's pin in a key file.
const PIN_COMMENT: &str = "# muster pin: ";

/// An age recipient (`age1…`): the public key with which a backup is encrypted.
#[derive(Clone)]
pub struct Recipient(RecipientKind);

#[derive(Clone)]
enum RecipientKind {
    X25519(x25519::Recipient),
    PostQuantum(Box<pq::Recipient>),
}

impl Recipient {
    pub(super) fn encrypt<W: Write>(&self, output: W) -> Result<StreamWriter<W>, BackupError> {
        match &self.0 {
            RecipientKind::X25519(recipient) => encrypt(recipient, output),
            RecipientKind::PostQuantum(recipient) => encrypt(recipient.as_ref(), output),
        }
    }
}

fn encrypt<W: Write>(recipient: &dyn age::Recipient, output: W) -> Result<StreamWriter<W>, BackupError> {
    let encryptor = age::Encryptor::with_recipients(iter::once(recipient)).map_err(|_| BackupError::Recipient)?;
    Ok(encryptor.wrap_output(output)?)
}

impl FromStr for Recipient {
    type Err = BackupError;

    fn from_str(text: &str) -> Result<Self, BackupError> {
        if let Ok(recipient) = text.parse() {
            return Ok(Self(RecipientKind::PostQuantum(Box::new(recipient))));
        }
        let recipient = text.parse().map_err(|_| BackupError::Recipient)?;
        // age 0.13.0 panics while encrypting to some recipients that it parses, so try the key first.
        let point = bech32::decode(text).ok().and_then(|(_, point)| SealingPublicKey::from_bytes(&point).ok());
        point.and_then(|point| sealing::seal_to(&point, &[], &[]).ok()).ok_or(BackupError::Recipient)?;
        Ok(Self(RecipientKind::X25519(recipient)))
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            RecipientKind::X25519(recipient) => fmt::Display::fmt(recipient, f),
            RecipientKind::PostQuantum(recipient) => fmt::Display::fmt(recipient, f),
        }
    }
}

impl fmt::Debug for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The age identities or the passphrase that decrypt a file. `Debug` output is redacted.
pub struct BackupKey(KeyKind);

enum KeyKind {
    Identities { identities: Vec<Box<dyn age::Identity + Send + Sync>>, recipient: Recipient },
    Passphrase(SecretText),
}

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupKey([redacted])")
    }
}

impl BackupKey {
    /// Generates an X25519 identity that exists only in memory.
    pub fn generate() -> Self {
        Self::from_identity(x25519::Identity::generate())
    }

    /// Derives the age key for a stored etcd snapshot. `key` is that snapshot's 32-byte secret.
    pub fn for_snapshot(key: &[u8]) -> Self {
        Self::from_identity(snapshot_identity(key))
    }

    fn from_identity(identity: x25519::Identity) -> Self {
        let recipient = Recipient(RecipientKind::X25519(identity.to_public()));
        Self(KeyKind::Identities { identities: vec![Box::new(identity)], recipient })
    }

    /// Loads an age identity file in `age-keygen` format. All identities in the file are used for
    /// decryption, but only the first for encryption.
    ///
    /// # Errors
    /// Returns an error if the file is missing, is accessible to other users, or is not an age
    /// identity file.
    pub fn from_key_file(path: &Path) -> Result<Self, KeySourceError> {
        let parse = |text: &[u8]| {
            let (file, mut recipients) = (age::IdentityFile::from_buffer(text).ok()?, Vec::new());
            file.write_recipients_file(&mut recipients).ok()?;
            let recipient = std::str::from_utf8(&recipients).ok()?.lines().next()?.parse().ok()?;
            Some(Self(KeyKind::Identities { identities: file.into_identities().ok()?, recipient }))
        };
        parse(&read_private(path)?).ok_or_else(|| KeySourceError::NotAnIdentity { path: path.to_owned() })
    }

    /// Generates an X25519 identity and writes it to a new file with mode 0600. Never overwrites an
    /// existing file.
    ///
    /// # Errors
    /// Returns an error if the file already exists or cannot be written.
    pub fn new_file(path: &Path) -> Result<Self, KeySourceError> {
        let identity = x25519::Identity::generate();
        create_private(path, identity_file(&identity).as_bytes())?;
        Ok(Self::from_identity(identity))
    }

    /// Returns the fleet's pin that a key file records, if any.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, or the recorded pin is malformed.
    pub fn recorded_pin(path: &Path) -> Result<Option<Pin>, KeySourceError> {
        let (text, malformed) = (read_private(path)?, || KeySourceError::NotAnIdentity { path: path.to_owned() });
        let mut lines = std::str::from_utf8(&text).map_err(|_| malformed())?.lines();
        let pin = lines.find_map(|line| line.strip_prefix(PIN_COMMENT));
        pin.map(|pin| pin.trim().parse().map_err(|_| malformed())).transpose()
    }

    /// Records the fleet's pin in a key file, as a comment that age ignores. Replaces an earlier pin.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or replaced.
    pub fn record_pin(path: &Path, pin: Pin) -> Result<(), KeySourceError> {
        let (text, comment) = (read_private(path)?, format!("{PIN_COMMENT}{pin}\n"));
        let rest = text.split_inclusive(|byte| *byte == b'\n').filter(|line| !line.starts_with(PIN_COMMENT.as_bytes()));
        let text = Zeroizing::new(iter::once(comment.as_bytes()).chain(rest).collect::<Vec<_>>().concat());
        let replaced = path.canonicalize().and_then(|target| muster_common::files::replace(&target, 0o600, &text));
        replaced.map_err(|error| KeySourceError::Unwritable { path: path.to_owned(), cause: error.to_string() })
    }

    /// Loads a passphrase from the first line of a file that only its owner can access.
    ///
    /// # Errors
    /// Returns an error if the file can't be read or the passphrase is too short.
    pub fn from_passphrase_file(path: PathBuf) -> Result<Self, KeySourceError> {
        Self::load_passphrase(&PassphraseSource::File(path), &mut std::io::empty())
    }

    /// Reads a passphrase from the first line of `input`, normally standard input.
    ///
    /// # Errors
    /// Returns an error if the input can't be read or the passphrase is too short.
    pub fn from_passphrase_input(input: &mut dyn Read) -> Result<Self, KeySourceError> {
        Self::load_passphrase(&PassphraseSource::StandardInput, input)
    }

    fn load_passphrase(source: &PassphraseSource, input: &mut dyn Read) -> Result<Self, KeySourceError> {
        source.load(&mut ProcessEnvironment { environment: &|_| None, input }, Self::from_secret_text)
    }

    /// Creates a key from a passphrase.
    ///
    /// # Errors
    /// Returns an error if the passphrase is too short.
    pub fn from_passphrase(passphrase: Zeroizing<String>) -> Result<Self, SealKeyError> {
        Self::from_secret_text(SecretText::from(passphrase))
    }

    fn from_secret_text(passphrase: SecretText) -> Result<Self, SealKeyError> {
        check_passphrase(&passphrase).map(|()| Self(KeyKind::Passphrase(passphrase)))
    }

    /// Returns the public half of the key, or `None` for a passphrase.
    pub fn recipient(&self) -> Option<&Recipient> {
        match &self.0 {
            KeyKind::Identities { recipient, .. } => Some(recipient),
            KeyKind::Passphrase(_) => None,
        }
    }

    pub(super) fn encrypt<W: Write>(&self, output: W) -> Result<StreamWriter<W>, BackupError> {
        match &self.0 {
            KeyKind::Identities { recipient, .. } => recipient.encrypt(output),
            KeyKind::Passphrase(passphrase) => {
                let mut recipient = scrypt::Recipient::new(passphrase.expose().into());
                recipient.set_work_factor(WORK_FACTOR);
                encrypt(&recipient, output)
            }
        }
    }

    pub(super) fn decrypt<R: Read>(&self, file: age::Decryptor<R>) -> Result<StreamReader<R>, BackupError> {
        let decrypted = match (&self.0, file.is_scrypt()) {
            (KeyKind::Identities { identities, .. }, false) => {
                file.decrypt(identities.iter().map(|identity| identity.as_ref() as &dyn age::Identity))
            }
            (KeyKind::Passphrase(passphrase), true) => {
                let mut identity = scrypt::Identity::new(passphrase.expose().into());
                identity.set_max_work_factor(WORK_FACTOR_MAX);
                file.decrypt(iter::once(&identity as &dyn age::Identity))
            }
            _ => return Err(BackupError::OtherKind),
        };
        decrypted.map_err(BackupError::from_header)
    }
}

/// Derives the age identity (private key) for an etcd snapshot from `key`. A separate key is
/// derived because `key` is also used to encrypt the snapshot during upload.
pub(super) fn snapshot_identity(key: &[u8]) -> x25519::Identity {
    let secret = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), b"muster/etcd-snapshot-identity/v1");
    let text = bech32::encode_upper::<bech32::Bech32>(bech32::Hrp::parse_unchecked("AGE-SECRET-KEY-"), secret.as_ref());
    let text = Zeroizing::new(text.expect("32 bytes are within the Bech32 length limit"));
    text.parse().expect("any 32 bytes are an X25519 identity")
}

/// Formats an identity as `age-keygen` does.
pub(super) fn identity_file(identity: &x25519::Identity) -> Zeroizing<String> {
    let comment = format!("# public key: {}\n", identity.to_public());
    Zeroizing::new([comment.as_str(), identity.to_string().expose_secret(), "\n"].concat())
}
