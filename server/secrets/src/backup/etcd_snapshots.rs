//! The etcd snapshots in a backup file. They can be several GB, so they precede the rest of the
//! file and are streamed instead of held in memory. A backup without snapshots uses format 4.
//!
//! Format 3 (2026-12). All integers are big-endian:
//!
//! ```text
//! "MUSTBKUP" 3:u32
//! (length:u64 snapshot sha256(snapshot))…      encrypted, as the servers store it
//! 0:u64
//! a complete file in format 4
//! ```
//!
//! The key and the SHA-256 of each snapshot are in the sealed state. A substituted snapshot
//! therefore matches no cluster and is not restored.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::path::{Path, PathBuf};

use muster_state::Digest;
use sha2::{Digest as _, Sha256};

use super::BackupError;

const START: &[u8; 12] = b"MUSTBKUP\0\0\0\x03";

/// An etcd snapshot inside a backup file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmbeddedEtcdSnapshot {
    /// The SHA-256 digest of the stored snapshot.
    pub sha256: Digest,
    file: PathBuf,
    at: u64,
    bytes: u64,
}

impl EmbeddedEtcdSnapshot {
    /// Returns a reader for the encrypted snapshot.
    ///
    /// # Errors
    /// Returns any I/O error from opening or seeking in the backup file.
    pub fn open(&self) -> io::Result<impl Read + use<>> {
        let mut file = File::open(&self.file)?;
        file.seek(SeekFrom::Start(self.at))?;
        Ok(file.take(self.bytes))
    }
}

/// Verifies the etcd snapshots at the start of `file`. Returns them along with any bytes already
/// read from the rest of the backup.
pub(super) fn read(file: &mut File, path: &Path) -> Result<(Vec<EmbeddedEtcdSnapshot>, Vec<u8>), BackupError> {
    let mut start = Vec::new();
    Read::take(&mut *file, START.len() as u64).read_to_end(&mut start)?;
    if start != START {
        return Ok((Vec::new(), start));
    }
    let size = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    let fill = |file: &mut File, buffer: &mut [u8]| match file.read_exact(buffer) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(BackupError::Truncated { bytes: size }),
        other => Ok(other?),
    };
    let (mut found, mut buffer) = (Vec::new(), vec![0; 64 * 1024]);
    loop {
        let (mut length, mut sha256, mut hash) = ([0; 8], [0; 32], Sha256::new());
        fill(file, &mut length)?;
        let (bytes, at) = (u64::from_be_bytes(length), file.stream_position()?);
        if bytes == 0 {
            return Ok((found, Vec::new()));
        }
        let mut left = bytes;
        while left > 0 {
            let length = usize::try_from(left).map_or(buffer.len(), |left| left.min(buffer.len()));
            fill(file, &mut buffer[..length])?;
            hash.update(&buffer[..length]);
            left -= length as u64;
        }
        fill(file, &mut sha256)?;
        if sha256 != <[u8; 32]>::from(hash.finalize()) {
            return Err(BackupError::Damaged);
        }
        found.push(EmbeddedEtcdSnapshot { sha256: Digest(sha256), file: path.to_owned(), at, bytes });
    }
}

/// A writer for the etcd snapshots of a backup.
#[derive(Debug, Default)]
pub(super) struct SnapshotSectionWriter {
    /// The number of bytes written.
    pub(super) written: u64,
    /// The number of bytes remaining in the current snapshot.
    left: u64,
    hash: Sha256,
}

impl SnapshotSectionWriter {
    /// Starts a snapshot of the given length.
    pub(super) fn begin(&mut self, out: &mut impl Write, bytes: u64) -> Result<(), BackupError> {
        if self.left > 0 || bytes == 0 {
            return Err(BackupError::Incomplete);
        }
        if self.written == 0 {
            self.put(out, START)?;
        }
        self.left = bytes;
        self.put(out, &bytes.to_be_bytes())
    }

    pub(super) fn data(&mut self, out: &mut impl Write, data: &[u8]) -> Result<(), BackupError> {
        self.left = self.left.checked_sub(data.len() as u64).ok_or(BackupError::Incomplete)?;
        self.hash.update(data);
        self.put(out, data)?;
        if self.left == 0 && !data.is_empty() {
            let sha256 = self.hash.finalize_reset();
            self.put(out, &sha256)?;
        }
        Ok(())
    }

    /// Ends the snapshot section.
    pub(super) fn end(&mut self, out: &mut impl Write) -> Result<(), BackupError> {
        match (self.left, self.written) {
            (0, 0) => Ok(()),
            (0, _) => self.put(out, &0_u64.to_be_bytes()),
            _ => Err(BackupError::Incomplete),
        }
    }

    fn put(&mut self, out: &mut impl Write, bytes: &[u8]) -> Result<(), BackupError> {
        self.written += bytes.len() as u64;
        Ok(out.write_all(bytes)?)
    }
}
