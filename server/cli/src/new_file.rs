//! New files that others must not read. They never replace an existing file, and get their name
//! only when they are complete.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use muster_common::files::{folder_of, sync_directory};
use tempfile::NamedTempFile;

use crate::exit::{Exit, Failure};

/// Begins a file for `path` in the same folder, mode 0600.
///
/// # Errors
/// Those of the disk.
pub(crate) fn begin(path: &Path) -> io::Result<NamedTempFile> {
    let folder = folder_of(path);
    if !folder.is_dir() {
        let why = format!("there is no folder {}", folder.display());
        return Err(io::Error::new(io::ErrorKind::NotFound, why));
    }
    let mode = std::fs::Permissions::from_mode(0o600);
    tempfile::Builder::new().permissions(mode).prefix(".muster").tempfile_in(folder)
}

/// Gives the file its name. On return it is either durable or absent.
///
/// # Errors
/// [`io::ErrorKind::AlreadyExists`] if the name was taken meanwhile; those of the disk.
pub(crate) fn keep(file: NamedTempFile, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist_noclobber(path).map_err(|error| error.error)?;
    sync_directory(folder_of(path))
}

/// Refuses a path that already exists.
///
/// # Errors
/// With what to do.
pub(crate) fn refuse_taken(path: &Path, what: &str) -> Result<(), Failure> {
    // A dangling symlink takes the name, too. An unreadable folder is reported later, by the write.
    if path.symlink_metadata().is_ok() { Err(taken(path, what)) } else { Ok(()) }
}

/// The failure for a name that is taken.
pub(crate) fn taken(path: &Path, what: &str) -> Failure {
    Failure::new(Exit::Conflict, format!("{} is there already, and no {what} is ever overwritten", path.display()))
        .with_next("choose another name")
}
