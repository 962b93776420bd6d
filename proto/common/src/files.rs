//! Atomic and durable file operations.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

/// Atomically replaces the file `path` with `content`: writes a temporary file beside it, fsyncs,
/// renames, and fsyncs the directory. When run as root, the file keeps its previous owner; a new
/// file gets the directory's owner.
///
/// # Errors
/// If the disk refuses; the old file is then whole.
pub fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let temporary = temporary_for(path);
    // Left over from a crash, perhaps with another mode.
    remove(&temporary)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
    let written = keep_owner(&file, if path.exists() { path } else { folder_of(path) })
        .and_then(|()| file.write_all(content))
        // The umask took bits away when the file was made.
        .and_then(|()| file.set_permissions(fs::Permissions::from_mode(mode)))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary, path));
    if let Err(error) = written {
        // Report the first error, not one from the cleanup.
        drop(fs::remove_file(&temporary));
        return Err(error);
    }
    sync_directory(folder_of(path))
}

/// Removes a file durably. A missing file is not an error.
///
/// # Errors
/// If the disk refuses.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
        Ok(()) => sync_directory(folder_of(path)),
    }
}

/// Makes a directory and its parents with `mode` where they are absent.
///
/// # Errors
/// If the disk refuses.
pub fn make_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(mode).create(path)
}

/// Fsyncs a directory, which makes new, renamed and removed entries durable.
///
/// # Errors
/// If the disk refuses.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// When run as root, gives a new file or directory to the owner of `like`, who has to read it. Does
/// nothing for other users, who cannot change owners.
///
/// # Errors
/// Those of the operating system.
pub fn keep_owner(made: &File, like: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let (owner, own) = (fs::metadata(like)?, made.metadata()?);
    if (owner.uid(), owner.gid()) == (own.uid(), own.gid()) {
        return Ok(());
    }
    fchown(made, Some(owner.uid()), Some(owner.gid()))
}

/// The directory of a file; the working directory for a bare name.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The name of the temporary file. It is hidden, so that programs that scan the directory ignore
/// it, as kubelet does with manifests.
fn temporary_for(path: &Path) -> PathBuf {
    path.with_file_name(format!(".{}.new", path.file_name().unwrap_or_default().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_file_has_its_content_and_mode_and_nothing_lies_beside_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        replace(&path, 0o600, b"one").unwrap();
        replace(&path, 0o644, b"two").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o7777, 0o644);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn what_a_crash_left_beside_a_file_does_not_matter() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        fs::write(temporary_for(&path), b"half").unwrap();
        replace(&path, 0o600, b"whole").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"whole");
    }

    #[test]
    fn removing_an_absent_file_is_fine() {
        let dir = tempfile::tempdir().unwrap();
        remove(&dir.path().join("absent")).unwrap();
    }

    #[test]
    #[ignore = "e2e: needs root"]
    fn what_root_replaces_goes_on_belonging_to_its_owner() {
        const NOBODY: u32 = 65_534;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config");
        replace(&path, 0o600, b"one").unwrap();
        std::os::unix::fs::chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
        replace(&path, 0o600, b"two").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().uid(), NOBODY);
    }
}
