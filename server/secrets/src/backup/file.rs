//! The file of a backup.
//!
//! Format 4 (2026-12); [snapshots of etcd](super::enclosed) may stand before it. All integers
//! big-endian:
//!
//! ```text
//! "MUSTBKUP" format:u32
//! length:u32 lock          the public half of its key pair, the private half under the operator's key
//! length:u32 header        of the archive
//! (length:u32 chunk)…      of the archive
//! 0:u32
//! sha256(all before)       tells a bad copy without the key
//! ```

use std::io::Write;
use std::ops::Range;
use std::path::Path;

use muster_trust::sealing::SealingPrivateKey;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::BackupError;
use super::archive::{ARCHIVE_BYTES_MAX, Contents, HEADER_BYTES_MAX, Head, Opening, SEALED_CHUNK_BYTES_MAX};
use super::enclosed::{self, Enclosed, Enclosing};
use super::key::{BackupKey, LOCK_BYTES_MAX, Lock};

/// The number of the format described in the header of this file.
pub const FORMAT: u32 = 4;
const MAGIC: &[u8; 8] = b"MUSTBKUP";
const DIGEST_BYTES: usize = 32;

/// Writes a backup file. Each part is decrypted once before it is written, to prove that the backup
/// can be opened. The plaintext is dropped at once.
#[derive(Debug)]
pub struct Writer<W> {
    out: W,
    digest: Sha256,
    private: SealingPrivateKey,
    opening: Option<Opening>,
    lock: Lock,
    snapshots: Enclosing,
    bytes: u64,
}

impl<W: Write> Writer<W> {
    /// Begins a backup. The key pair is made anew for each backup.
    ///
    /// # Errors
    /// [`BackupError::Seal`].
    pub fn new(out: W, key: &BackupKey, private: SealingPrivateKey) -> Result<Self, BackupError> {
        let (lock, snapshots) = (key.lock(&private)?, Enclosing::default());
        Ok(Self { out, digest: Sha256::new(), private, opening: None, lock, snapshots, bytes: 0 })
    }

    /// Begins a snapshot of etcd with so many bytes.
    ///
    /// # Errors
    /// If the one before is not whole, or the header has come.
    pub fn snapshot(&mut self, bytes: u64) -> Result<(), BackupError> {
        if self.opening.is_some() {
            return Err(BackupError::Altered { part: 0 });
        }
        self.snapshots.begin(&mut self.out, bytes)
    }

    /// The next bytes of that snapshot.
    ///
    /// # Errors
    /// If they are more than were announced.
    pub fn snapshot_data(&mut self, data: &[u8]) -> Result<(), BackupError> {
        self.snapshots.data(&mut self.out, data)
    }

    /// The archive's header, which comes after the snapshots.
    ///
    /// # Errors
    /// If it was not sealed to this backup's key, or it comes twice.
    pub fn header(&mut self, header: &[u8]) -> Result<Head, BackupError> {
        if self.opening.is_some() || header.len() > HEADER_BYTES_MAX {
            return Err(BackupError::Altered { part: 0 });
        }
        let opening = Opening::new(&self.private, header)?;
        let head = opening.head().clone();
        self.opening = Some(opening);
        self.snapshots.end(&mut self.out)?;
        self.put(MAGIC)?;
        self.put(&FORMAT.to_be_bytes())?;
        self.put_part(&self.lock.to_bytes())?;
        self.put_part(header).map(|()| head)
    }

    /// The archive's next chunk.
    ///
    /// # Errors
    /// [`BackupError::Altered`] unless it is the next one.
    pub fn chunk(&mut self, chunk: &[u8]) -> Result<(), BackupError> {
        let opening = self.opening.as_mut().ok_or(BackupError::Altered { part: 0 })?;
        drop(opening.open(chunk)?);
        self.put_part(chunk)
    }

    /// Writes the trailer. Returns the output and the total number of bytes.
    ///
    /// # Errors
    /// [`BackupError::Incomplete`] if the archive's last chunk has not come.
    pub fn finish(mut self) -> Result<(W, u64), BackupError> {
        if !self.opening.as_ref().is_some_and(Opening::is_complete) {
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
    snapshots: Vec<Enclosed>,
    /// The size of the file.
    size: u64,
}

impl BackupFile {
    /// Reads the file at `path`.
    ///
    /// # Errors
    /// [`BackupError`]: not a backup, cut off, damaged, of a newer version.
    pub fn read(path: &Path) -> Result<Self, BackupError> {
        let mut file = std::fs::File::open(path)?;
        let (snapshots, mut bytes) = enclosed::read(&mut file, path)?;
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

    /// Reads the bytes of a file without snapshots of etcd.
    ///
    /// # Errors
    /// As [`BackupFile::read`].
    pub fn parse(bytes: Vec<u8>) -> Result<Self, BackupError> {
        let parts = parts(&bytes)?;
        let (body, digest) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or(BackupError::NotABackup)?;
        if <[u8; DIGEST_BYTES]>::from(Sha256::digest(body)) != *digest {
            return Err(BackupError::Damaged);
        }
        let lock = Lock::from_bytes(&bytes[parts.lock])?;
        let head = Head::of_header(&bytes[parts.header.clone()])?;
        let size = bytes.len() as u64;
        Ok(Self { bytes, lock, header: parts.header, chunks: parts.chunks, head, snapshots: Vec::new(), size })
    }

    /// What is known without its key.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Its length.
    pub fn bytes(&self) -> u64 {
        self.size
    }

    /// Opens it. With a passphrase it takes a third of a second.
    ///
    /// # Errors
    /// [`BackupError`]: the wrong key, altered, or of contents that this version can't use.
    pub fn open(&self, key: &BackupKey) -> Result<Contents, BackupError> {
        let private = key.unlock(&self.lock)?;
        let mut opening = Opening::new(&private, &self.bytes[self.header.clone()])?;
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

/// Locates the parts. A file that ends before its end mark is reported as truncated. Other
/// corruption of the lengths is left to the checksum.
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
