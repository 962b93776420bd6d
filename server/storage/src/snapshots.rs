//! Raft snapshot files. Each snapshot is written atomically to its own file, and the newest 2 are
//! kept.
//!
//! Format 1 (2026-11, first release). All integers are big-endian. The file name contains the
//! index, so that a directory listing is sorted.
//!
//! ```text
//! snapshot-<index>.muster = "MUSTSNAP" format:u32 index:u64 meta-length:u32 state-length:u64 meta state sha256(all before)
//! ```
//!
//! `meta` (the Raft log ID and membership) and `state` are opaque here. The second newest snapshot
//! is a fallback for a corrupt newest one. Nothing is lost as long as the log reaches back to it.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use muster_common::{errors::format_chain, files};
use sha2::{Digest as _, Sha256};

use super::Error;

/// The version of the snapshot format described in the module documentation.
pub const FORMAT: u32 = 1;

/// The number of snapshots to retain.
pub const RETAINED: usize = 2;

/// The maximum size of a snapshot file, in bytes. The limit prevents an unrelated file from
/// exhausting memory.
pub const FILE_BYTES_MAX: u64 = 1024 * 1024 * 1024;

const MAGIC: &[u8; 8] = b"MUSTSNAP";
const HEAD_BYTES: usize = 8 + 4 + 8 + 4 + 8;
const DIGEST_BYTES: usize = 32;
const PREFIX: &str = "snapshot-";
const SUFFIX: &str = ".muster";

/// A Raft snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The index of the last log record that the snapshot includes.
    pub index: u64,
    /// The opaque Raft metadata.
    pub meta: Vec<u8>,
    /// The serialised state.
    pub state: Vec<u8>,
}

/// The Raft snapshot store of one server. Cheap to clone. Its methods block on disk I/O.
#[derive(Clone, Debug)]
pub struct Snapshots {
    directory: PathBuf,
    /// A mutex that allows one save at a time, because a local snapshot and one received from the
    /// leader may have the same file name.
    saving: Arc<Mutex<()>>,
}

impl Snapshots {
    /// Opens the directory and removes incomplete files left by a crash.
    ///
    /// # Errors
    /// Returns [`Error::Io`] if the directory cannot be listed or a file cannot be removed.
    pub fn open(directory: PathBuf) -> Result<Self, Error> {
        let snapshots = Self { directory, saving: Arc::default() };
        for name in snapshots.names()? {
            if name.ends_with(".new") {
                snapshots.remove(&name)?;
            }
        }
        Ok(snapshots)
    }

    /// Saves a snapshot durably, then removes all but the newest [`RETAINED`].
    ///
    /// # Errors
    /// Returns [`Error::TooLarge`] if the snapshot exceeds [`FILE_BYTES_MAX`], or [`Error::Io`].
    pub fn save(&self, snapshot: &Snapshot) -> Result<(), Error> {
        let (head, digest) = frame(snapshot)?;
        let path = self.directory.join(file_name(snapshot.index));
        let _saving = self.saving.lock().unwrap_or_else(PoisonError::into_inner);
        let parts = [head.as_slice(), snapshot.state.as_slice(), digest.as_slice()];
        files::replace_vectored(&path, 0o600, &parts).map_err(Error::io("replace", &path))?;
        for index in self.indices()?.into_iter().rev().skip(RETAINED) {
            self.remove(&file_name(index))?;
        }
        Ok(())
    }

    /// Returns the newest intact snapshot that covers the purged part of the log. Corrupt snapshots
    /// are logged and skipped.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if no intact snapshot covers the purged records, or
    /// [`Error::Io`].
    pub fn newest(&self, purged: Option<u64>) -> Result<Option<Snapshot>, Error> {
        let mut reason = "there is none".to_owned();
        for index in self.indices()?.into_iter().rev() {
            match self.read(index) {
                Ok(snapshot) if purged.is_none_or(|purged| index >= purged) => {
                    return Ok(Some(snapshot));
                }
                Ok(_) => break,
                Err(error @ (Error::Damaged { .. } | Error::TooLarge { .. })) => {
                    reason = format_chain(&error);
                    tracing::error!(index, reason, "a snapshot is damaged and is not used");
                }
                Err(error) => return Err(error),
            }
        }
        match purged {
            None => Ok(None),
            Some(purged) => Err(Error::damaged(
                self.directory.display().to_string(),
                format!(
                    "the log begins after record {purged} and needs an intact snapshot that covers it, but {reason}"
                ),
            )),
        }
    }

    /// Returns the index of the older of the two retained snapshots. The log must not be purged
    /// beyond this index, so that the state can be rebuilt if the newer snapshot is corrupt.
    ///
    /// # Errors
    /// Returns [`Error::Io`] if the directory cannot be listed.
    pub fn fallback(&self) -> Result<Option<u64>, Error> {
        let indices = self.indices()?;
        Ok(indices.len().checked_sub(RETAINED).and_then(|oldest| indices.get(oldest)).copied())
    }

    fn read(&self, index: u64) -> Result<Snapshot, Error> {
        let path = self.directory.join(file_name(index));
        let file = File::open(&path).map_err(Error::io("open", &path))?;
        let length = file.metadata().map_err(Error::io("read", &path))?.len().min(FILE_BYTES_MAX);
        let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or_default());
        file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(Error::io("read", &path))?;
        parse(&path, index, bytes)
    }

    fn indices(&self) -> Result<Vec<u64>, Error> {
        let mut indices: Vec<u64> = self.names()?.iter().filter_map(|name| index_of(name)).collect();
        indices.sort_unstable();
        Ok(indices)
    }

    fn names(&self) -> Result<Vec<String>, Error> {
        let list = Error::io("list", &self.directory);
        let entries = fs::read_dir(&self.directory).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(list)?;
        Ok(entries.iter().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect())
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.directory.join(name);
        fs::remove_file(&path).map_err(Error::io("remove", &path))
    }
}

fn file_name(index: u64) -> String {
    format!("{PREFIX}{index:020}{SUFFIX}")
}

fn index_of(name: &str) -> Option<u64> {
    let digits = name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?;
    (digits.len() == 20).then(|| digits.parse().ok()).flatten()
}

/// Returns the file's bytes before and after the state, which is too large to copy.
fn frame(snapshot: &Snapshot) -> Result<(Vec<u8>, [u8; DIGEST_BYTES]), Error> {
    let length = HEAD_BYTES + snapshot.meta.len() + snapshot.state.len() + DIGEST_BYTES;
    let meta_length = u32::try_from(snapshot.meta.len()).ok().filter(|_| length as u64 <= FILE_BYTES_MAX);
    let Some(meta_length) = meta_length else {
        let limit = usize::try_from(FILE_BYTES_MAX).unwrap_or(usize::MAX);
        return Err(Error::TooLarge { what: "a snapshot", bytes: length, limit });
    };
    let mut bytes = MAGIC.to_vec();
    bytes.extend_from_slice(&FORMAT.to_be_bytes());
    bytes.extend_from_slice(&snapshot.index.to_be_bytes());
    bytes.extend_from_slice(&meta_length.to_be_bytes());
    bytes.extend_from_slice(&(snapshot.state.len() as u64).to_be_bytes());
    bytes.extend_from_slice(&snapshot.meta);
    let digest = Sha256::new().chain_update(&bytes).chain_update(&snapshot.state).finalize();
    Ok((bytes, digest.into()))
}

fn parse(path: &Path, index: u64, mut bytes: Vec<u8>) -> Result<Snapshot, Error> {
    let what = path.display().to_string();
    let Some((body, digest)) = bytes.split_last_chunk::<DIGEST_BYTES>() else {
        return Err(Error::damaged(what, "it is too short"));
    };
    if <[u8; DIGEST_BYTES]>::from(Sha256::digest(body)) != *digest {
        return Err(Error::damaged(what, "its checksum is wrong"));
    }
    let Some(head) = Head::parse(body) else {
        return Err(Error::damaged(what, "it is not a snapshot"));
    };
    if head.format != FORMAT {
        return Err(Error::Format { what, found: head.format, known: FORMAT });
    }
    let lengths = head.meta_length.checked_add(head.state_length);
    if head.index != index || lengths != Some(body.len() - HEAD_BYTES) {
        return Err(Error::damaged(what, "its header does not match its contents"));
    }
    bytes.truncate(bytes.len() - DIGEST_BYTES);
    let meta = bytes.drain(..HEAD_BYTES + head.meta_length).skip(HEAD_BYTES).collect();
    Ok(Snapshot { index, meta, state: bytes })
}

struct Head {
    format: u32,
    index: u64,
    meta_length: usize,
    state_length: usize,
}

impl Head {
    fn parse(bytes: &[u8]) -> Option<Self> {
        let (magic, rest) = bytes.split_first_chunk::<8>()?;
        let (format, rest) = rest.split_first_chunk::<4>()?;
        let (index, rest) = rest.split_first_chunk::<8>()?;
        let (meta_length, rest) = rest.split_first_chunk::<4>()?;
        let (state_length, _) = rest.split_first_chunk::<8>()?;
        (magic == MAGIC).then_some(Self {
            format: u32::from_be_bytes(*format),
            index: u64::from_be_bytes(*index),
            meta_length: usize::try_from(u32::from_be_bytes(*meta_length)).ok()?,
            state_length: usize::try_from(u64::from_be_bytes(*state_length)).ok()?,
        })
    }
}

#[cfg(test)]
mod tests;
