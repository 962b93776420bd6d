//! Decrypts a backup and verifies its signature.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::sync::{Arc, Mutex, PoisonError};

use age::stream::StreamReader;
use muster_bytes::Digest;
use muster_trust::{Pin, snapshot::TAR_END_BYTES};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::contents::parse_data_keys;
use super::manifest::{AUDIT_LOG, DATA_KEYS, IN_MEMORY_BYTES_MAX, Manifest, SIGNED_MANIFEST, SNAPSHOT, STATE};
use super::stream::{CHUNK_BYTES, HEADER_BYTES_MAX};
use super::{BackupError, BackupKey, Head, RawContents};

const AGE_MAGIC: &[u8] = b"age-encryption.org/v1\n";
/// The maximum size in bytes of a backup's manifest. The same limit applies to its signature file
/// and its public key file. All three are read into memory before they can be verified.
const MANIFEST_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Specifies who must have signed a backup for it to be accepted.
#[derive(Clone, Copy, Debug)]
pub enum ExpectedSigner {
    /// The backup must be signed by the root CA with this pin (public key hash). The pin must not
    /// come from the backup or its storage location.
    Pin(Pin),
    /// Any signer. This detects corruption but not forgery, so use it only for a backup that was
    /// just received from an authenticated server.
    Any,
}

trait ReadSeek: Read + Seek + Send {}

impl<T: Read + Seek + Send> ReadSeek for T {}

/// An etcd snapshot or the audit log inside a backup file. The default is empty.
#[derive(Clone)]
pub struct EmbeddedFile {
    /// The SHA-256 digest of the content.
    pub sha256: Digest,
    archive: Arc<Mutex<dyn ReadSeek>>,
    offset: u64,
    bytes: u64,
}

impl Default for EmbeddedFile {
    fn default() -> Self {
        let (sha256, archive) = (Digest(Sha256::digest([]).into()), Arc::new(Mutex::new(io::empty())));
        Self { sha256, archive, offset: 0, bytes: 0 }
    }
}

impl EmbeddedFile {
    /// Calls `read` with a reader for the content. The bytes are read from the
    /// backup file again and are not verified, so the caller must compare their digest with
    /// [`Self::sha256`].
    ///
    /// # Errors
    /// Returns the error of `read`, or any error from seeking in the backup file.
    pub fn read_with<T>(&self, read: impl FnOnce(&mut dyn Read) -> io::Result<T>) -> io::Result<T> {
        let mut archive = self.archive.lock().unwrap_or_else(PoisonError::into_inner);
        archive.seek(SeekFrom::Start(self.offset))?;
        read(&mut Read::take(&mut *archive, self.bytes))
    }
}

impl fmt::Debug for EmbeddedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmbeddedFile").field("sha256", &self.sha256).finish_non_exhaustive()
    }
}

/// A decrypted backup whose files all match its signed manifest.
pub struct BackupFile {
    head: Head,
    signer: Pin,
    /// The files other than the audit log and etcd snapshots, by path.
    files: BTreeMap<String, Zeroizing<Vec<u8>>>,
    audit: Option<EmbeddedFile>,
    snapshots: Vec<EmbeddedFile>,
}

impl BackupFile {
    /// Decrypts and verifies a whole backup. With a passphrase, key derivation takes about 1 s.
    ///
    /// # Errors
    /// Returns a [`BackupError`] if the key is wrong, or the backup is unreadable, truncated,
    /// corrupt, forged or in an unsupported format.
    pub fn open(
        input: impl Read + Seek + Send + 'static,
        key: &BackupKey,
        expected: ExpectedSigner,
    ) -> Result<Self, BackupError> {
        let shared: Arc<Mutex<dyn ReadSeek>> = Arc::new(Mutex::new(decrypt(input, key)?));
        let mut plain = shared.lock().unwrap_or_else(PoisonError::into_inner);
        let mut archive = tar::Archive::new(&mut *plain as &mut dyn ReadSeek);
        // In raw mode, the tar crate does not buffer extension headers of unlimited size.
        let mut entries = archive.entries()?.raw(true);

        let mut signed: [Vec<u8>; 3] = Default::default();
        for (path, content) in SIGNED_MANIFEST.into_iter().zip(&mut signed) {
            let entry = next_file(&mut entries, path)?.filter(|entry| entry.size() <= MANIFEST_BYTES_MAX);
            entry.ok_or(BackupError::NotABackup)?.read_to_end(content).map_err(BackupError::from_read)?;
        }
        let (manifest, signer) = Manifest::verify(&signed, expected)?;

        let (mut files, mut snapshots, mut remaining) = (BTreeMap::new(), Vec::new(), IN_MEMORY_BYTES_MAX);
        let mut audit = None;
        for file in manifest.files {
            let entry = next_file(&mut entries, &file.path)?.filter(|entry| entry.size() == file.bytes);
            let entry = entry.ok_or(BackupError::Forged)?;
            let (offset, bytes) = (entry.raw_file_position(), file.bytes);
            let embedded = EmbeddedFile { sha256: file.sha256, archive: Arc::clone(&shared), offset, bytes };
            let sha256 = if file.path.ends_with(SNAPSHOT) {
                snapshots.push(embedded);
                copy(entry, io::sink())?
            } else if file.path == AUDIT_LOG {
                audit = Some(embedded);
                copy(entry, io::sink())?
            } else {
                remaining = remaining.checked_sub(bytes).ok_or(BackupError::TooLarge { limit: IN_MEMORY_BYTES_MAX })?;
                // Allocate the full size at once: reallocation would leave unwiped copies in memory.
                let mut content = Zeroizing::new(Vec::with_capacity(usize::try_from(bytes).unwrap_or_default()));
                let sha256 = copy(entry, &mut *content)?;
                files.insert(file.path, content);
                sha256
            };
            if sha256 != file.sha256 {
                return Err(BackupError::Forged);
            }
        }
        if entries.next().transpose().map_err(BackupError::from_read)?.is_some() {
            return Err(BackupError::Forged);
        }
        // Reading to the end authenticates age's final chunk, and finds entries after the end marker.
        let mut rest = Vec::new();
        archive.into_inner().take(TAR_END_BYTES as u64).read_to_end(&mut rest).map_err(BackupError::from_read)?;
        if rest.len() == TAR_END_BYTES || rest.iter().any(|byte| *byte != 0) {
            return Err(BackupError::Forged);
        }
        Ok(Self { head: manifest.head, signer, files, audit, snapshots })
    }

    /// Returns the backup's metadata.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the pin of the root CA that signed the backup.
    pub fn signer(&self) -> Pin {
        self.signer
    }

    /// Parses the data keys, and returns them with the other files.
    ///
    /// # Errors
    /// Returns [`BackupError::Contents`] if a file is missing or the data keys are malformed.
    pub fn contents(&self) -> Result<RawContents<'_>, BackupError> {
        let missing = |path: &str| BackupError::Contents(format!("{path} is missing"));
        let file = |path: &str| self.files.get(path).ok_or_else(|| missing(path));
        let keys = parse_data_keys(file(DATA_KEYS)?)?;
        let (state, audit) = (file(STATE)?.as_slice(), self.audit.clone().ok_or_else(|| missing(AUDIT_LOG))?);
        Ok(RawContents { head: self.head.clone(), keys, state, audit, snapshots: self.snapshots.clone() })
    }
}

impl fmt::Debug for BackupFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BackupFile").field("head", &self.head).finish_non_exhaustive()
    }
}

/// Decrypts an age file with the key `from`, and encrypts it to `output` with the key `to`.
///
/// # Errors
/// Returns a [`BackupError`] if the input cannot be decrypted or the output cannot be written.
pub fn reencrypt(
    input: impl Read + Seek,
    from: &BackupKey,
    output: impl Write,
    to: &BackupKey,
) -> Result<(), BackupError> {
    let mut output = to.encrypt(output)?;
    copy(decrypt(input, from)?, &mut output)?;
    Ok(output.finish()?.flush()?)
}

fn decrypt<R: Read + Seek>(mut input: R, key: &BackupKey) -> Result<StreamReader<BufReader<R>>, BackupError> {
    // Parse the header from a prefix first, to limit its size.
    let mut prefix = Vec::new();
    input.rewind()?;
    input.by_ref().take(HEADER_BYTES_MAX as u64).read_to_end(&mut prefix)?;
    if prefix.is_empty() || !(prefix.starts_with(AGE_MAGIC) || AGE_MAGIC.starts_with(&prefix)) {
        return Err(BackupError::NotABackup);
    }
    match age::Decryptor::new_buffered(prefix.as_slice()).map_err(BackupError::from_header) {
        Err(BackupError::Truncated) if prefix.len() == HEADER_BYTES_MAX => return Err(BackupError::Damaged),
        parsed => parsed?,
    };
    input.rewind()?;
    key.decrypt(age::Decryptor::new_buffered(BufReader::new(input)).map_err(BackupError::from_header)?)
}

/// Returns the next tar entry if it is a regular file named `path`.
fn next_file<'a, R: Read>(
    entries: &mut tar::Entries<'a, R>,
    path: &str,
) -> Result<Option<tar::Entry<'a, R>>, BackupError> {
    let entry = entries.next().transpose().map_err(BackupError::from_read)?;
    Ok(entry.filter(|entry| entry.header().entry_type().is_file() && *entry.path_bytes() == *path.as_bytes()))
}

/// Copies decrypted data to `output` and returns its SHA-256.
fn copy(mut plain: impl Read, mut output: impl Write) -> Result<Digest, BackupError> {
    let (mut hash, mut buffer) = (Sha256::new(), Zeroizing::new(vec![0; CHUNK_BYTES]));
    while let length @ 1.. = plain.read(&mut buffer).map_err(BackupError::from_read)? {
        hash.update(&buffer[..length]);
        output.write_all(&buffer[..length])?;
    }
    Ok(Digest(hash.finalize().into()))
}
