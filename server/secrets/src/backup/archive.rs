//! Encryption and decryption of the archive that a voter produces for a backup.
//!
//! Format 2 (2026-12):
//!
//! ```text
//! header = {"format":4,"fleet":"…","made_ms":1,"index":9,"version":"0.1.0","enc":"…","content_key":"…"}
//! chunk  = is-last:u8 ciphertext tag
//! all chunks' plaintext = count:u32be (epoch:u32be key:32)… length:u64be state audit-log
//! ```
//!
//! A random content key encrypts the chunks with AES-256-GCM, and is itself sealed to the backup's
//! public key with `muster-trust`'s HPKE. The content key is used for only one archive, so the
//! nonce can be a counter. A chunk's associated data covers the header, the chunk's number and
//! whether it is the last. Removed, reordered, foreign and truncated chunks are therefore detected.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_state::{State, record::AuditRecord};
use muster_trust::sealing::{self, SealedToNode, SealingPrivateKey, SealingPublicKey};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::BackupError;
use super::file::FORMAT;
use crate::seal::{AssociatedData, DataKey};

const DOMAIN: &str = "muster/backup/v1";
const CHUNK_DOMAIN: &str = "muster/backup-chunk/v1";
const KEY_BYTES: usize = 32;
/// Plaintext bytes per chunk: small enough for one message, large enough that the tags are
/// negligible.
pub(crate) const CHUNK_BYTES: usize = 64 * 1024;
/// The maximum size of a sealed chunk in bytes: the is-last flag, the ciphertext and the tag.
pub const SEALED_CHUNK_BYTES_MAX: usize = 1 + CHUNK_BYTES + 16;
/// The maximum size of an archive header in bytes.
pub const HEADER_BYTES_MAX: usize = 4096;
/// The maximum size of an archive in bytes, like the limit for a Raft snapshot.
pub const ARCHIVE_BYTES_MAX: u64 = 1024 * 1024 * 1024;

/// The metadata of a backup, readable without its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The ID of the fleet that was backed up.
    pub fleet: String,
    /// The creation time according to the fleet's clock, in milliseconds since the Unix epoch.
    pub made_ms: u64,
    /// The index of the last Raft log entry in the backup.
    pub index: u64,
    /// The version of the server that created the backup.
    pub version: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderForm {
    format: u32,
    fleet: String,
    made_ms: u64,
    index: u64,
    version: String,
    enc: String,
    content_key: String,
}

#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

impl Head {
    fn context(&self) -> Vec<u8> {
        AssociatedData::new(DOMAIN)
            .text(&self.fleet)
            .bytes(&self.made_ms.to_be_bytes())
            .bytes(&self.index.to_be_bytes())
            .text(&self.version)
            .into_bytes()
    }

    /// Parses the metadata in an archive header. No key is needed.
    ///
    /// # Errors
    /// Returns [`BackupError::Format`] if the format version is unsupported, or
    /// [`BackupError::NotABackup`] if the header is malformed.
    pub fn from_header(header: &[u8]) -> Result<Self, BackupError> {
        parse_header(header).map(|(head, _)| head)
    }
}

fn parse_header(header: &[u8]) -> Result<(Head, SealedToNode), BackupError> {
    let none = |_| BackupError::NotABackup;
    let FormatOnly { format } = serde_json::from_slice(header).map_err(none)?;
    if format != FORMAT {
        return Err(BackupError::Format { found: format });
    }
    let form: HeaderForm = serde_json::from_slice(header).map_err(none)?;
    let decode = |text: &str| STANDARD.decode(text).map_err(|_| BackupError::NotABackup);
    let sealed = SealedToNode { enc: decode(&form.enc)?, ciphertext: decode(&form.content_key)? };
    let head = Head { fleet: form.fleet, made_ms: form.made_ms, index: form.index, version: form.version };
    Ok((head, sealed))
}

/// The key that encrypts the chunks of one archive, with the digest of its header.
struct ContentKey {
    key: LessSafeKey,
    header: [u8; 32],
}

impl ContentKey {
    fn new(bytes: &[u8], header: &[u8]) -> Result<Self, BackupError> {
        let key = UnboundKey::new(&AES_256_GCM, bytes).map_err(|_| BackupError::Seal)?;
        Ok(Self { key: LessSafeKey::new(key), header: Sha256::digest(header).into() })
    }

    fn nonce(number: u64) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        nonce[NONCE_LEN - 8..].copy_from_slice(&number.to_be_bytes());
        Nonce::assume_unique_for_key(nonce)
    }

    fn aad(&self, number: u64, is_last: u8) -> Aad<Vec<u8>> {
        let aad = AssociatedData::new(CHUNK_DOMAIN).bytes(&self.header).bytes(&number.to_be_bytes());
        Aad::from(aad.bytes(&[is_last]).into_bytes())
    }
}

/// A backup archive being encrypted. It provides a header and iterates over the encrypted chunks.
pub struct Archive {
    header: Vec<u8>,
    key: ContentKey,
    plain: Zeroizing<Vec<u8>>,
    /// The number of bytes of `plain` that have been encrypted.
    sealed: usize,
    next: u64,
    is_complete: bool,
}

impl Archive {
    /// Creates an archive sealed to `public`. It contains `state` (a Raft snapshot), the data keys
    /// for its secrets, and the audit log (one line per record). Chunks are encrypted lazily.
    ///
    /// # Errors
    /// Returns [`BackupError::Seal`] if the public key is unusable, or [`BackupError::TooLarge`] if
    /// the contents exceed the size limit.
    pub fn new<'a>(
        public: &SealingPublicKey,
        head: &Head,
        keys: impl IntoIterator<Item = &'a DataKey>,
        state: &[u8],
        audit: &[u8],
    ) -> Result<Self, BackupError> {
        let plain = plaintext(keys, state, audit)?;
        let mut content_key = Zeroizing::new([0; 32]);
        aws_lc_rs::rand::fill(content_key.as_mut_slice()).map_err(|_| BackupError::Seal)?;
        let to = sealing::seal_to(public, &head.context(), content_key.as_slice()).map_err(|_| BackupError::Seal)?;
        let form = HeaderForm {
            format: FORMAT,
            fleet: head.fleet.clone(),
            made_ms: head.made_ms,
            index: head.index,
            version: head.version.clone(),
            enc: STANDARD.encode(to.enc),
            content_key: STANDARD.encode(to.ciphertext),
        };
        let header = serde_json::to_vec(&form).map_err(|error| BackupError::Contents(error.to_string()))?;
        let key = ContentKey::new(content_key.as_slice(), &header)?;
        Ok(Self { header, key, plain, sealed: 0, next: 0, is_complete: false })
    }

    /// Returns the archive header, which precedes the chunks and contains no secrets.
    pub fn header(&self) -> &[u8] {
        &self.header
    }

    fn seal_next(&mut self) -> Result<Vec<u8>, BackupError> {
        let end = (self.sealed + CHUNK_BYTES).min(self.plain.len());
        let is_last = u8::from(end == self.plain.len());
        let mut chunk = Zeroizing::new(Vec::with_capacity(SEALED_CHUNK_BYTES_MAX));
        chunk.extend_from_slice(&self.plain[self.sealed..end]);
        let (nonce, aad) = (ContentKey::nonce(self.next), self.key.aad(self.next, is_last));
        self.key.key.seal_in_place_append_tag(nonce, aad, &mut *chunk).map_err(|_| BackupError::Seal)?;
        self.sealed = end;
        self.next += 1;
        self.is_complete = is_last == 1;
        Ok([&[is_last], chunk.as_slice()].concat())
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").field("bytes", &self.plain.len()).finish_non_exhaustive()
    }
}

impl Iterator for Archive {
    type Item = Result<Vec<u8>, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.is_complete).then(|| self.seal_next())
    }
}

fn plaintext<'a>(
    keys: impl IntoIterator<Item = &'a DataKey>,
    state: &[u8],
    audit: &[u8],
) -> Result<Zeroizing<Vec<u8>>, BackupError> {
    let keys: Vec<&DataKey> = keys.into_iter().collect();
    let bytes = 4 + keys.len() * (4 + KEY_BYTES) + 8 + state.len() + audit.len();
    if bytes as u64 > ARCHIVE_BYTES_MAX {
        return Err(BackupError::TooLarge { limit: ARCHIVE_BYTES_MAX });
    }
    // Allocate the full size at once: reallocation would leave unwiped copies in memory.
    let mut plain = Zeroizing::new(Vec::with_capacity(bytes));
    // The number of keys is below `bytes`, which is at most 2^30.
    plain.extend_from_slice(&u32::try_from(keys.len()).unwrap_or(u32::MAX).to_be_bytes());
    for key in keys {
        plain.extend_from_slice(&key.epoch().to_be_bytes());
        plain.extend_from_slice(key.expose());
    }
    plain.extend_from_slice(&(state.len() as u64).to_be_bytes());
    plain.extend_from_slice(state);
    plain.extend_from_slice(audit);
    Ok(plain)
}

/// A decryptor that opens a backup archive chunk by chunk.
pub struct ArchiveDecryptor {
    head: Head,
    key: ContentKey,
    next: u64,
    is_complete: bool,
}

impl ArchiveDecryptor {
    /// Starts decrypting an archive, given its header.
    ///
    /// # Errors
    /// Returns [`BackupError::Altered`] if the archive was not sealed to this key, and the errors
    /// of [`Head::from_header`].
    pub fn new(private: &SealingPrivateKey, header: &[u8]) -> Result<Self, BackupError> {
        let (head, sealed) = parse_header(header)?;
        let key = sealing::open(private, &head.context(), &sealed).map_err(|_| BackupError::Altered { part: 0 })?;
        let key = ContentKey::new(&key, header)?;
        Ok(Self { head, key, next: 0, is_complete: false })
    }

    /// Returns the metadata from the archive header.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Checks whether the last chunk has been decrypted.
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Decrypts the next chunk.
    ///
    /// # Errors
    /// Returns [`BackupError::Altered`] if the chunk was modified, is out of order or belongs to
    /// another archive.
    pub fn open(&mut self, sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, BackupError> {
        let altered = BackupError::Altered { part: self.next };
        let Some((is_last, ciphertext)) = sealed.split_first().filter(|_| !self.is_complete) else {
            return Err(altered);
        };
        if sealed.len() > SEALED_CHUNK_BYTES_MAX || *is_last > 1 {
            return Err(altered);
        }
        let (nonce, aad) = (ContentKey::nonce(self.next), self.key.aad(self.next, *is_last));
        let mut chunk = Zeroizing::new(ciphertext.to_vec());
        let length = self.key.key.open_in_place(nonce, aad, &mut chunk).map_err(|_| altered)?.len();
        chunk.truncate(length);
        self.next += 1;
        self.is_complete = *is_last == 1;
        Ok(chunk)
    }
}

impl fmt::Debug for ArchiveDecryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opening").field("head", &self.head).field("next", &self.next).finish_non_exhaustive()
    }
}

/// The number of objects in a backup, by kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts {
    /// The number of clusters.
    pub clusters: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of sealed secrets.
    pub secrets: usize,
    /// The number of etcd snapshots that belong to a cluster in the backup.
    pub snapshots: usize,
}

/// The decrypted contents of a backup.
#[derive(Debug)]
pub struct Contents {
    /// The metadata from the archive header.
    pub head: Head,
    /// The fleet's data keys.
    pub keys: Vec<DataKey>,
    /// The fleet's state. Its secrets are still sealed with the data keys.
    pub state: State,
    /// The audit log, from the first record to the last one that the server had at backup time.
    pub audit: Vec<AuditRecord>,
    /// The etcd snapshots in the backup file.
    pub snapshots: Vec<super::EmbeddedEtcdSnapshot>,
}

impl Contents {
    /// Parses the concatenated plaintext of all chunks, and checks that its parts are consistent.
    ///
    /// # Errors
    /// Returns [`BackupError::Contents`] if the plaintext is malformed or inconsistent, or if the
    /// state is from a newer version.
    pub fn parse(head: Head, plain: &[u8]) -> Result<Self, BackupError> {
        let cut = || BackupError::Contents("the data keys are truncated".to_owned());
        let (count, mut rest) = plain.split_first_chunk::<4>().ok_or_else(cut)?;
        let mut keys = Vec::new();
        for _ in 0..u32::from_be_bytes(*count) {
            let (epoch, after) = rest.split_first_chunk::<4>().ok_or_else(cut)?;
            let (key, after) = after.split_at_checked(KEY_BYTES).ok_or_else(cut)?;
            keys.push(DataKey::from_bytes(u32::from_be_bytes(*epoch), key).ok_or_else(cut)?);
            rest = after;
        }
        let cut = || BackupError::Contents("the state is truncated".to_owned());
        let (length, rest) = rest.split_first_chunk::<8>().ok_or_else(cut)?;
        let length = usize::try_from(u64::from_be_bytes(*length)).map_err(|_| cut())?;
        let (state, audit) = rest.split_at_checked(length).ok_or_else(cut)?;
        let wrong = |error: &dyn fmt::Display| BackupError::Contents(error.to_string());
        let state = State::from_snapshot(state).map_err(|error| wrong(&error))?;
        let audit = audit.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).map(serde_json::from_slice);
        let audit = audit.collect::<Result<_, _>>().map_err(|error| wrong(&error))?;
        let contents = Self { head, keys, state, audit, snapshots: Vec::new() };
        contents.check().map(|()| contents)
    }

    /// Counts the clusters, nodes, secrets and etcd snapshots in the backup.
    pub fn counts(&self) -> Counts {
        let State { clusters, nodes, .. } = &self.state;
        let known = clusters.values().flat_map(|cluster| &cluster.snapshots.kept);
        let snapshots = known.filter(|known| self.snapshots.iter().any(|it| it.sha256 == known.content.sha256)).count();
        Counts { clusters: clusters.len(), nodes: nodes.len(), secrets: self.state.secrets().count(), snapshots }
    }

    fn check(&self) -> Result<(), BackupError> {
        let wrong = |what: String| Err(BackupError::Contents(what));
        let Some(fleet) = self.state.fleet.as_ref().filter(|fleet| fleet.id.as_str() == self.head.fleet) else {
            return wrong("the state does not belong to the fleet in the header".into());
        };
        let has = |epoch: u32| self.keys.iter().any(|key| key.epoch() == epoch);
        if !has(fleet.epoch) {
            return wrong(format!("the key of epoch {} is missing", fleet.epoch));
        }
        match self.state.secrets().find(|(_, secret)| !has(secret.sealed.epoch)) {
            None => Ok(()),
            Some((name, secret)) => wrong(format!("{name}: the key of epoch {} is missing", secret.sealed.epoch)),
        }
    }
}

#[cfg(test)]
mod tests;
