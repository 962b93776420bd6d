//! The on-disk format of a backup.
//!
//! Format 4 (2026-12). [etcd snapshots](super::enclosed) may precede it. All integers are
//! big-endian:
//!
//! ```text
//! "MUSTBKUP" format:u32
//! length:u32 lock          the backup's public key, and its private key encrypted with the backup key
//! length:u32 header        of the archive
//! (length:u32 chunk)…      of the archive
//! 0:u32
//! sha256(all before)       detects corruption without the key
//! ```

use std::io::Write;
use std::ops::Range;
use std::path::Path;

use muster_trust::sealing::SealingPrivateKey;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::BackupError;
use super::archive::{ARCHIVE_BYTES_MAX, ArchiveDecryptor, Contents, HEADER_BYTES_MAX, Head, SEALED_CHUNK_BYTES_MAX};
use super::etcd_snapshots::{self, EmbeddedEtcdSnapshot, SnapshotSectionWriter};
use super::key::{BackupKey, LOCK_BYTES_MAX, Lock};

/// The current backup format number, described in the module documentation.
pub const FORMAT: u32 = 4;
const MAGIC: &[u8; 8] = b"MUSTBKUP";
const DIGEST_BYTES: usize = 32;

/// A writer for backup files. It decrypts each part once before writing it, to prove that the
/// backup can be opened, and discards the plaintext immediately.
#[derive(Debug)]
pub struct Writer<W> {
    out: W,
    digest: Sha256,
    private: SealingPrivateKey,
    opening: Option<ArchiveDecryptor>,
    lock: Lock,
    snapshots: SnapshotSectionWriter,
    bytes: u64,
}

impl<W: Write> Writer<W> {
    /// Starts a backup. `private` must be newly generated for each backup.
    ///
    /// # Errors
    /// Returns [`BackupError::Seal`] if the private key cannot be encrypted.
    pub fn new(out: W, key: &BackupKey, private: SealingPrivateKey) -> Result<Self, BackupError> {
        let (lock, snapshots) = (key.lock(&private)?, SnapshotSectionWriter::default());
        Ok(Self { out, digest: Sha256::new(), private, opening: None, lock, snapshots, bytes: 0 })
    }

    /// Starts an etcd snapshot of the given length.
    ///
    /// # Errors
    /// Returns an error if the previous snapshot is incomplete, or if the archive header was
    /// already written.
    pub fn snapshot(&mut self, bytes: u64) -> Result<(), BackupError> {
        if self.opening.is_some() {
            return Err(BackupError::Altered { part: 0 });
        }
        self.snapshots.begin(&mut self.out, bytes)
    }

    /// Writes the next bytes of the current etcd snapshot.
    ///
    /// # Errors
    /// Returns an error if the data exceeds the declared length.
    pub fn snapshot_data(&mut self, data: &[u8]) -> Result<(), BackupError> {
        self.snapshots.data(&mut self.out, data)
    }

    /// Writes the archive header, which follows the etcd snapshots, and returns its metadata.
    ///
    /// # Errors
    /// Returns an error if the archive was not sealed to this backup's key, or if a header was
    /// already written.
    pub fn header(&mut self, header: &[u8]) -> Result<Head, BackupError> {
        if self.opening.is_some() || header.len() > HEADER_BYTES_MAX {
            return Err(BackupError::Altered { part: 0 });
        }
        let opening = ArchiveDecryptor::new(&self.private, header)?;
        let head = opening.head().clone();
        self.opening = Some(opening);
        self.snapshots.end(&mut self.out)?;
        self.put(MAGIC)?;
        self.put(&FORMAT.to_be_bytes())?;
        self.put_part(&self.lock.to_bytes())?;
        self.put_part(header).map(|()| head)
    }

    /// Writes the next chunk of the archive.
    ///
    /// # Errors
    /// Returns [`BackupError::Altered`] if the chunk was modified or is out of order.
    pub fn chunk(&mut self, chunk: &[u8]) -> Result<(), BackupError> {
        let opening = self.opening.as_mut().ok_or(BackupError::Altered { part: 0 })?;
        drop(opening.open(chunk)?);
        self.put_part(chunk)
    }

    /// Writes the trailer. Returns the output and the total number of bytes.
    ///
    /// # Errors
    /// Returns [`BackupError::Incomplete`] if the archive's last chunk has not been written.
    pub fn finish(mut self) -> Result<(W, u64), BackupError> {
        if !self.opening.as_ref().is_some_and(ArchiveDecryptor::is_complete) {
            return Err(BackupError::Incomplete);
        }
        self.put(&0_u32.to_be_bytes())?;
        let digest = self.digest.finalize();
        self.out.write_all(&digest)?;
        self.out.flush()?;
        Ok((self.out, self.snapshots.written + self.bytes + DIGEST_BYTES as u64))
    }

    fn put_part(&mut self, part: &[u8]) -> Result<(), BackupError> {
        let length = u32::try_from(part.len()).map_err(|_| BackupError::TooLarge { limit: ARCHIVE_BYTES_MAX })?;
        self.put(&length.to_be_bytes())?;
        self.put(part)
    }

    fn put(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.bytes += bytes.len() as u64;
        if self.bytes > ARCHIVE_BYTES_MAX {
            return Err(BackupError::TooLarge { limit: ARCHIVE_BYTES_MAX });
        }
        self.digest.update(bytes);
        self.out.write_all(bytes).map_err(BackupError::Io)
    }
}

/// A backup that was read and passed its checksum, but is not decrypted yet.
#[derive(Debug)]
pub struct BackupFile {
    bytes: Vec<u8>,
    lock: Lock,
    header: Range<usize>,
    chunks: Vec<Range<usize>>,
    head: Head,
    snapshots: Vec<EmbeddedEtcdSnapshot>,
    /// The size of the file in bytes.
    size: u64,
}

impl BackupFile {
    /// Reads the backup file at `path` and verifies its checksum.
    ///
    /// # Errors
    /// Returns a [`BackupError`] if the file is unreadable, not a backup, truncated, corrupt or in
    /// an unsupported format.
    pub fn read(path: &Path) -> Result<Self, BackupError> {
        let mut file = std::fs::File::open(path)?;
        let (snapshots, mut bytes) = etcd_snapshots::read(&mut file, path)?;
        let size = file.metadata()?.len();
        std::io::Read::read_to_end(&mut std::io::Read::take(file, ARCHIVE_BYTES_MAX + 1), &mut bytes)?;
        if bytes.len() as u64 > ARCHIVE_BYTES_MAX {
            return Err(BackupError::TooLarge { limit: ARCHIVE_BYTES_MAX });
        }
        match Self::parse(bytes) {
            parsed if snapshots.is_empty() => parsed,
            Ok(rest) => Ok(Self { snapshots, size, ..rest }),
            Err(BackupError::Truncated { .. } | BackupError::NotABackup) => {
                Err(BackupError::Truncated { bytes: usize::try_from(size).unwrap_or(usize::MAX) })
            }
            Err(error) => Err(error),
        }
    }

    /// Parses the bytes of a backup file that has no etcd snapshots.
    ///
    /// # Errors
    /// Returns the same errors as [`BackupFile::read`].
    pub fn parse(bytes: Vec<u8>) -> Result<Self, BackupError> {
        let parts = parts(&bytes)?;
        let (body, digest) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or(BackupError::NotABackup)?;
        if <[u8; DIGEST_BYTES]>::from(Sha256::digest(body)) != *digest {
            return Err(BackupError::Damaged);
        }
        let lock = Lock::from_bytes(&bytes[parts.lock])?;
        let head = Head::from_header(&bytes[parts.header.clone()])?;
        let size = bytes.len() as u64;
        Ok(Self { bytes, lock, header: parts.header, chunks: parts.chunks, head, snapshots: Vec::new(), size })
    }

    /// Returns the backup's metadata, which is readable without the key.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the size of the file in bytes.
    pub fn bytes(&self) -> u64 {
        self.size
    }

    /// Decrypts the backup. With a passphrase, key derivation takes about 0.3 s.
    ///
    /// # Errors
    /// Returns a [`BackupError`] if the key is wrong, the backup was altered, or this version can't
    /// use its contents.
    pub fn open(&self, key: &BackupKey) -> Result<Contents, BackupError> {
        let private = key.unlock(&self.lock)?;
        let mut opening = ArchiveDecryptor::new(&private, &self.bytes[self.header.clone()])?;
        // Allocate the full size at once: reallocation would leave unwiped copies in memory.
        let mut plain = Zeroizing::new(Vec::with_capacity(self.bytes.len()));
        for chunk in &self.chunks {
            plain.extend_from_slice(&opening.open(&self.bytes[chunk.clone()])?);
        }
        if !opening.is_complete() {
            return Err(BackupError::Altered { part: self.chunks.len() as u64 });
        }
        Ok(Contents { snapshots: self.snapshots.clone(), ..Contents::parse(self.head.clone(), &plain)? })
    }
}

struct Parts {
    lock: Range<usize>,
    header: Range<usize>,
    chunks: Vec<Range<usize>>,
}

/// Locates the parts of a backup file. A file that ends before its end marker is reported as
/// truncated. Other corruption of the lengths is left to the checksum.
fn parts(bytes: &[u8]) -> Result<Parts, BackupError> {
    let head = bytes.split_first_chunk::<8>().filter(|(magic, _)| *magic == MAGIC);
    let Some((_, rest)) = head else {
        let is_cut = bytes.len() < MAGIC.len() && MAGIC.starts_with(bytes) && !bytes.is_empty();
        return Err(if is_cut { BackupError::Truncated { bytes: bytes.len() } } else { BackupError::NotABackup });
    };
    let truncated = || BackupError::Truncated { bytes: bytes.len() };
    let (format, _) = rest.split_first_chunk::<4>().ok_or_else(truncated)?;
    match u32::from_be_bytes(*format) {
        FORMAT => {}
        found @ 1..=2 => return Err(BackupError::PreRelease { found }),
        found => return Err(BackupError::Format { found }),
    }
    let mut at = MAGIC.len() + 4;
    let mut next = |longest: usize| -> Result<Range<usize>, BackupError> {
        let length = bytes.get(at..at + 4).and_then(|field| field.first_chunk::<4>()).ok_or_else(truncated)?;
        let length = usize::try_from(u32::from_be_bytes(*length)).map_err(|_| BackupError::Damaged)?;
        if length > longest {
            return Err(BackupError::Damaged);
        }
        let part = at + 4..at + 4 + length;
        at = part.end;
        if part.end > bytes.len() { Err(truncated()) } else { Ok(part) }
    };
    let (lock, header) = (next(LOCK_BYTES_MAX)?, next(HEADER_BYTES_MAX)?);
    let mut chunks = Vec::new();
    let end = loop {
        let part = next(SEALED_CHUNK_BYTES_MAX)?;
        if part.is_empty() {
            break part.end;
        }
        chunks.push(part);
    };
    match bytes.len() - end {
        DIGEST_BYTES => Ok(Parts { lock, header, chunks }),
        rest if rest < DIGEST_BYTES => Err(truncated()),
        _ => Err(BackupError::Damaged),
    }
}

#[cfg(test)]
mod tests;
