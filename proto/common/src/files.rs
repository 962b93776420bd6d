//! Atomic and durable file operations.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

/// Atomically and durably replaces the file at `path` with `content`.
///
/// If the process runs as root, an existing file keeps its owner, and a new file gets the owner of
/// its directory.
///
/// # Errors
/// Returns any I/O error. The file is never left partially written.
pub fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    replace_vectored(path, mode, &[content])
}

/// Replaces a file like [`replace`], with the concatenation of `parts`.
///
/// # Errors
/// Returns any I/O error. The file is never left partially written.
pub fn replace_vectored(path: &Path, mode: u32, parts: &[&[u8]]) -> io::Result<()> {
    let temporary = temporary_for(path);
    // A crash may have left a temporary file with a different mode.
    remove(&temporary)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
    let written = keep_owner(&file, if path.exists() { path } else { parent_dir(path) })
        .and_then(|()| parts.iter().try_for_each(|part| file.write_all(part)))
        // The umask may have cleared mode bits at creation.
        .and_then(|()| file.set_permissions(fs::Permissions::from_mode(mode)))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary, path));
    if let Err(error) = written {
        // Report the first error, not one from the cleanup.
        drop(fs::remove_file(&temporary));
        return Err(error);
    }
    sync_directory(parent_dir(path))
}

/// Removes a file durably. A missing file is not an error.
///
/// # Errors
/// Returns any I/O error from removing the file or syncing its directory.
pub fn remove(path: &Path) -> io::Result<()> {
    sync_removal(path, fs::remove_file(path))
}

/// Removes a file, or a directory with all that it contains, durably. Does not follow a symlink. A
/// missing path is not an error.
///
/// # Errors
/// Returns any I/O error from the removal or from syncing the parent directory.
pub fn remove_all(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => sync_removal(path, fs::remove_dir_all(path)),
        Ok(_) => remove(path),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(()),
        Err(error) => Err(error),
    }
}

fn sync_removal(path: &Path, removal: io::Result<()>) -> io::Result<()> {
    match removal {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
        Ok(()) => sync_directory(parent_dir(path)),
    }
}

/// Creates a directory and any missing parents with `mode`.
///
/// # Errors
/// Returns an I/O error if a directory cannot be created.
pub fn make_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(mode).create(path)
}

/// Fsyncs a directory, which makes new, renamed and removed entries durable.
///
/// # Errors
/// Returns an I/O error if the directory cannot be opened or synced.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Gives the newly created file or directory `created` the same owner as the path `like`, so that
/// this owner can read it. Does nothing unless the process runs as root.
///
/// # Errors
/// Returns any I/O error from reading the metadata or changing the owner.
pub fn keep_owner(created: &File, like: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let (owner, own) = (fs::metadata(like)?, created.metadata()?);
    if (owner.uid(), owner.gid()) == (own.uid(), own.gid()) {
        return Ok(());
    }
    fchown(created, Some(owner.uid()), Some(owner.gid()))
}

/// Returns the parent directory of `path`, or `.` for a bare file name.
pub fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns the path of the temporary file used to replace `path` atomically. The file is hidden, so
/// that the kubelet does not read it as a static Pod manifest.
fn temporary_for(path: &Path) -> PathBuf {
    path.with_file_name(format!(".{}.new", path.file_name().unwrap_or_default().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacing_a_file_sets_its_content_and_mode_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        replace(&path, 0o600, b"one").unwrap();
        replace(&path, 0o644, b"two").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o7777, 0o644);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn replacing_a_file_succeeds_even_if_a_stale_temporary_file_exists() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        fs::write(temporary_for(&path), b"half").unwrap();
        replace(&path, 0o600, b"whole").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"whole");
    }

    #[test]
    fn removing_missing_file_succeeds() {
        let dir = tempfile::tempdir().unwrap();
        remove(&dir.path().join("absent")).unwrap();
    }

    #[test]
    fn removing_a_tree_does_not_follow_a_symlink() {
        let dir = tempfile::tempdir().unwrap();
        let (tree, link) = (dir.path().join("tree"), dir.path().join("link"));
        make_directory(&tree.join("inner"), 0o700).unwrap();
        std::os::unix::fs::symlink(&tree, &link).unwrap();
        remove_all(&link).unwrap();
        assert!(tree.join("inner").exists());
        remove_all(&tree).unwrap();
        remove_all(&tree).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    #[ignore = "e2e: needs root"]
    fn file_keeps_its_owner_when_root_replaces_it() {
        const NOBODY: u32 = 65_534;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config");
        replace(&path, 0o600, b"one").unwrap();
        std::os::unix::fs::chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
        replace(&path, 0o600, b"two").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().uid(), NOBODY);
    }
}
