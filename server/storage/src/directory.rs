//! The data directory: its lock, the location of the log, and atomic file writes.

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use muster_common::files::{self, keep_owner};
use muster_planted_bugs::{Bug, is_planted};

use super::Error;
use super::file_lock::FileLock;

/// The version of the layout described in [`super`]. Lower numbers are from pre-release builds.
const FORMAT: u32 = 6;
const MARKER: &str = "CURRENT";
const MARKER_PREFIX: &str = "muster data ";
const LOCK: &str = "LOCK";
const GENERATION: &str = "GENERATION";
const GENERATION_PREFIX: &str = "muster generation ";
const LOG: &str = "log";
/// The suffix of an incomplete file or directory, which is safe to remove.
const UNFINISHED: &str = ".new";
/// Maximum size of the format marker, lock and start counter files. Each holds one short line.
const SMALL_FILE_BYTES_MAX: u64 = 4096;

/// A data directory that is locked by this process until the value is dropped.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    /// Holds the lock. The kernel releases it when the process exits for any reason.
    _lock: FileLock,
}

impl DataDirectory {
    /// Creates the directory if needed (mode 0700) and locks it for this process.
    ///
    /// # Errors
    /// Returns [`Error::Locked`] if another process holds the lock, or [`Error::Io`].
    pub fn open(path: &Path) -> Result<Self, Error> {
        if !path.exists() {
            create_directory(path)?;
        }
        let lock_path = path.join(LOCK);
        let mut lock = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&lock_path)
            .map_err(Error::io("open", &lock_path))?;
        keep_owner(&lock, path).map_err(Error::io("chown", &lock_path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(Error::Locked { directory: path.to_owned(), holder: holder(&mut lock) });
            }
            Err(TryLockError::Error(source)) => return Err(Error::io("lock", &lock_path)(source)),
        }
        write_pid(&mut lock).map_err(Error::io("write", &lock_path))?;
        Ok(Self { path: path.to_owned(), _lock: FileLock(lock) })
    }

    /// Returns whether a server has ever created a log in `path`.
    #[must_use]
    pub fn was_used(path: &Path) -> bool {
        path.join(MARKER).exists()
    }

    /// Returns the Raft snapshot directory, creating it if needed.
    ///
    /// # Errors
    /// Returns [`Error::Io`] if it cannot be created.
    pub fn snapshots(&self) -> Result<PathBuf, Error> {
        let path = self.path.join("snapshots");
        if !path.exists() {
            create_directory(&path)?;
        }
        Ok(path)
    }

    /// Returns the path of the high-water mark file, which records the number of the log's last
    /// durable write batch.
    #[must_use]
    pub fn high_water_mark(&self) -> PathBuf {
        self.path.join("WITNESS")
    }

    /// Durably increments and returns the counter of server starts. The result is never less than
    /// `at_least`.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if the stored counter is malformed, or [`Error::Io`].
    pub fn next_generation(&self, at_least: u64) -> Result<u64, Error> {
        let path = self.path.join(GENERATION);
        let before = if path.exists() {
            let text = read_small(&path)?;
            let number = text.strip_prefix(GENERATION_PREFIX).and_then(|rest| rest.strip_suffix('\n'));
            let number = number.and_then(|digits| digits.parse::<u64>().ok());
            number.ok_or_else(|| Error::damaged(path.display().to_string(), "it is not a valid start counter"))?
        } else {
            0
        };
        let generation = before.saturating_add(1).max(at_least);
        replace_file(&path, format!("{GENERATION_PREFIX}{generation}\n").as_bytes())?;
        Ok(generation)
    }

    /// Returns the log directory. If there is none yet, calls `create` with an empty directory,
    /// which `create` must fill and sync.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if only one of the log and the format marker file exists, and
    /// [`Error::Format`] or [`Error::PreRelease`] for an unsupported layout. Also returns I/O
    /// errors and errors from `create`.
    pub fn log(&self, create: impl FnOnce(&Path) -> Result<(), Error>) -> Result<PathBuf, Error> {
        let (log, unfinished) = (self.path.join(LOG), self.path.join(format!("{LOG}{UNFINISHED}")));
        let marker = self.path.join(MARKER);
        if !has_marker(&marker)? {
            if log.exists() {
                // Creating a new log would lose votes and entries.
                let detail = format!("{LOG} is there, but {MARKER} is missing");
                return Err(Error::damaged(self.path.display().to_string(), detail));
            }
            remove_tree(&unfinished)?;
            create_directory(&unfinished)?;
            create(&unfinished)?;
            replace_file(&marker, format!("{MARKER_PREFIX}{FORMAT}\n").as_bytes())?;
        }
        // The server may have crashed between writing the marker and this rename.
        if !log.exists() {
            if !unfinished.exists() {
                return Err(Error::damaged(marker.display().to_string(), "the Raft log directory is missing"));
            }
            fs::rename(&unfinished, &log).map_err(Error::io("rename", &unfinished))?;
            sync_directory(&self.path)?;
        }
        Ok(log)
    }
}

/// Returns whether the data directory's format marker file exists. Fails if the file names an
/// unsupported layout.
fn has_marker(path: &Path) -> Result<bool, Error> {
    if !path.exists() {
        return Ok(false);
    }
    let text = read_small(path)?;
    let format = text.lines().next().and_then(|line| line.strip_prefix(MARKER_PREFIX)).and_then(|n| n.parse().ok());
    match format {
        Some(FORMAT) => Ok(true),
        Some(found @ ..FORMAT) => Err(Error::PreRelease { marker: path.to_owned(), found }),
        Some(found) => Err(Error::Format { what: path.display().to_string(), found, known: FORMAT }),
        None => Err(Error::damaged(path.display().to_string(), "it is not a marker")),
    }
}

fn holder(lock: &mut File) -> String {
    let mut text = String::new();
    let read = lock.take(SMALL_FILE_BYTES_MAX).read_to_string(&mut text);
    match (read, text.trim().parse::<u32>()) {
        (Ok(_), Ok(pid)) => format!("process {pid}"),
        _ => "another process".to_owned(),
    }
}

fn write_pid(lock: &mut File) -> std::io::Result<()> {
    lock.set_len(0)?;
    lock.rewind()?;
    writeln!(lock, "{}", std::process::id())
}

/// Reads a small file. Invalid UTF-8 is replaced, so that corruption is not reported as an I/O
/// error.
fn read_small(path: &Path) -> Result<String, Error> {
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(Error::io("open", path))?;
    file.take(SMALL_FILE_BYTES_MAX).read_to_end(&mut bytes).map_err(Error::io("read", path))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn create_directory(path: &Path) -> Result<(), Error> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(Error::io("create", path))?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync_directory(parent),
        _ => Ok(()),
    }
}

fn remove_tree(path: &Path) -> Result<(), Error> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Error::io("remove", path)(error)),
        _ => Ok(()),
    }
}

/// Fsyncs a directory. Without this, even an fsynced file can disappear in a power failure.
pub(super) fn sync_directory(path: &Path) -> Result<(), Error> {
    if is_planted(Bug::NoDirectoryFsync) {
        return Ok(());
    }
    let directory = File::open(path).map_err(Error::io("open", path))?;
    directory.sync_all().map_err(Error::io("fsync", path))
}

/// Atomically and durably replaces a file, with mode 0600.
///
/// # Errors
/// Returns [`Error::Io`] on failure. The file is never left partially written.
pub fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    files::replace(path, 0o600, bytes).map_err(Error::io("replace", path))
}

#[cfg(test)]
mod tests;
