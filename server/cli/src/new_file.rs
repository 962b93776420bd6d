//! Atomic creation of files that only their owner can read. A new file appears at its path only
//! once it is complete, and never overwrites an existing file.

use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use muster_common::files::{parent_dir, sync_directory};
use tempfile::NamedTempFile;

use crate::exit::{Exit, Failure};

/// Creates a temporary file with mode 0600 in the directory of `path`.
///
/// # Errors
/// Fails if the directory does not exist, or on any other I/O error.
pub(crate) fn create_temp(path: &Path) -> io::Result<NamedTempFile> {
    let directory = parent_dir(path);
    if !directory.is_dir() {
        let why = format!("directory {} does not exist", directory.display());
        return Err(io::Error::new(io::ErrorKind::NotFound, why));
    }
    let mode = std::fs::Permissions::from_mode(0o600);
    tempfile::Builder::new().permissions(mode).prefix(".muster").tempfile_in(directory)
}

/// Syncs the temporary file and renames it to `path`. On return the file is either durable or
/// absent.
///
/// # Errors
/// Returns [`io::ErrorKind::AlreadyExists`] if `path` was created in the meantime, or any other I/O
/// error.
pub(crate) fn persist(file: NamedTempFile, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist_noclobber(path).map_err(|error| error.error)?;
    sync_directory(parent_dir(path))
}

/// A new file for a secret. It is prepared before the secret is created, so that a wrong path does
/// not lose it.
pub(crate) struct SecretFile<'a> {
    path: &'a Path,
    file: NamedTempFile,
}

impl<'a> SecretFile<'a> {
    /// Prepares the file.
    ///
    /// # Errors
    /// Fails if `path` exists or its directory is not writable.
    pub(crate) fn prepare(path: &'a Path) -> Result<Self, Failure> {
        ensure_absent(path, "file")?;
        Ok(Self { path, file: create_temp(path).map_err(|error| unwritable(path, &error))? })
    }

    /// Writes `secret` and a newline, and returns the file's path.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub(crate) fn write(self, secret: &str) -> Result<&'a Path, Failure> {
        let Self { path, mut file } = self;
        writeln!(file, "{secret}").and_then(|()| persist(file, path)).map_err(|error| unwritable(path, &error))?;
        Ok(path)
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("cannot write {}: {error}", path.display()))
}

/// Checks that `path` does not exist yet.
///
/// # Errors
/// Fails if it exists, with a hint to choose another name.
pub(crate) fn ensure_absent(path: &Path, what: &str) -> Result<(), Failure> {
    // A dangling symlink also counts as existing. An unreadable directory is reported later, by the
    // write.
    if path.symlink_metadata().is_ok() { Err(already_exists(path, what)) } else { Ok(()) }
}

/// Returns the failure for a path that already exists.
pub(crate) fn already_exists(path: &Path, what: &str) -> Failure {
    Failure::new(
        Exit::Conflict,
        format!("{} already exists, and an existing {what} is never overwritten", path.display()),
    )
    .with_next("choose another name")
}
