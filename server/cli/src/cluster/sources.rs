//! Reads the local files that a cluster file names, and only beneath its directory. Otherwise its author
//! could have any file of whoever applies it, such as a key, delivered to the cluster.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use zeroize::Zeroizing;

use crate::console::plain;
use crate::exit::{Exit, Failure};

/// The maximum number of files in a chart's directory. It also ends a loop of symbolic links.
const TREE_ENTRIES_MAX: usize = 10_000;

/// The directories from which a cluster file may name local files.
#[derive(Debug, Clone, clap::Args)]
pub struct SourceDirs {
    /// Let the cluster file name files and add-ons in this directory, besides its own; can be repeated
    #[arg(long, value_name = "DIR")]
    allow_dir: Vec<PathBuf>,
}

/// The files that one cluster file may name. Each path is relative to the cluster file's directory.
pub(super) struct Sources {
    directory: PathBuf,
    roots: Vec<Root>,
}

/// An allowed directory.
struct Root {
    /// The absolute path, without symbolic links.
    path: PathBuf,
    handle: OwnedFd,
}

impl Root {
    fn open(path: &Path) -> io::Result<Self> {
        let path = path.canonicalize()?;
        let handle = rustix::fs::open(&path, OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
        Ok(Self { path, handle })
    }

    /// Opens the regular file at the resolved path `relative`. It follows no link, so a link that has
    /// appeared since the path was resolved cannot lead outside.
    fn open_beneath(&self, relative: &Path) -> io::Result<File> {
        let flags = OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let mut parent = self.handle.try_clone()?;
        for name in relative.parent().into_iter().flatten() {
            parent = rustix::fs::openat(&parent, name, flags | OFlags::PATH | OFlags::DIRECTORY, Mode::empty())?;
        }
        let not_regular = || io::Error::other("it is not a regular file");
        let name = relative.file_name().ok_or_else(not_regular)?;
        // Without NONBLOCK, opening a FIFO would wait for a writer.
        let flags = flags | OFlags::NONBLOCK | OFlags::NOCTTY;
        let file = File::from(rustix::fs::openat(&parent, name, flags, Mode::empty())?);
        if file.metadata()?.is_file() { Ok(file) } else { Err(not_regular()) }
    }
}

impl Sources {
    /// Opens a cluster file's `directory` and the `allowed` ones.
    pub(super) fn open(directory: &Path, allowed: &SourceDirs) -> Result<Self, Failure> {
        let open = |path: &Path| {
            Root::open(path).map_err(|error| Failure::new(Exit::Usage, format!("{}: {error}", path.display())))
        };
        let roots = allowed.allow_dir.iter().map(PathBuf::as_path).chain([directory]).map(open);
        Ok(Self { directory: directory.to_owned(), roots: roots.collect::<Result<_, _>>()? })
    }

    /// Checks whether nothing exists at `source`.
    pub(super) fn is_missing(&self, source: &Path) -> bool {
        self.directory.join(source).try_exists().is_ok_and(|exists| !exists)
    }

    /// Reads the file at `source`.
    ///
    /// # Errors
    /// Fails if its path cannot be resolved or leads outside, or if it is longer than `bytes_max`.
    pub(super) fn read(&self, source: &Path, bytes_max: u64) -> Result<Zeroizing<Vec<u8>>, Failure> {
        let (root, relative) = self.resolve(source)?;
        let mut content = Zeroizing::new(Vec::new());
        let read = root.open_beneath(&relative).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut content));
        if read.map_err(|error| self.unreadable(source, &error))? as u64 > bytes_max {
            return Err(self.unreadable(source, &io::Error::other(format!("it is longer than {bytes_max} bytes"))));
        }
        Ok(content)
    }

    /// Lists the files at or below `source` in a fixed order. Follows symbolic links, as Helm does.
    pub(super) fn files_below(&self, source: &Path) -> Result<Vec<PathBuf>, Failure> {
        let (mut files, mut pending) = (Vec::new(), vec![source.to_owned()]);
        for _ in 0..=TREE_ENTRIES_MAX {
            let Some(path) = pending.pop() else {
                files.sort();
                return Ok(files);
            };
            let (root, relative) = self.resolve(&path)?;
            match fs::read_dir(root.path.join(relative)) {
                Ok(entries) => {
                    for entry in entries {
                        pending.push(path.join(entry.map_err(|error| self.unreadable(&path, &error))?.file_name()));
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::NotADirectory => files.push(path),
                Err(error) => return Err(self.unreadable(&path, &error)),
            }
        }
        let why = format!("it has more than {TREE_ENTRIES_MAX} files: use `helm package`");
        Err(self.unreadable(source, &io::Error::other(why)))
    }

    /// Resolves the symbolic links in `source`, and returns its allowed directory and its path there.
    fn resolve(&self, source: &Path) -> Result<(&Root, PathBuf), Failure> {
        let real = self.directory.join(source).canonicalize().map_err(|error| self.unreadable(source, &error))?;
        let inside = self.roots.iter().find_map(|root| Some((root, real.strip_prefix(&root.path).ok()?.to_owned())));
        inside.ok_or_else(|| {
            let message = format!("the cluster file names {}, which is outside its directory", source.display());
            Failure::new(Exit::Invalid, plain(&message))
                .with_next("if the cluster may receive this file, name its directory with --allow-dir")
        })
    }

    fn unreadable(&self, source: &Path, error: &io::Error) -> Failure {
        Failure::new(Exit::Invalid, plain(&format!("cannot read {}: {error}", self.directory.join(source).display())))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn link_that_appears_after_the_path_was_resolved_is_not_followed() {
        let (inside, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (directory, file) = (inside.path().join("a"), Path::new("a/key"));
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("key"), "own").unwrap();
        fs::write(outside.path().join("key"), "private").unwrap();
        symlink(file, inside.path().join("link")).unwrap();
        let sources = Sources::open(inside.path(), &SourceDirs { allow_dir: Vec::new() }).unwrap();
        assert_eq!(*sources.read(Path::new("link"), 3).unwrap(), b"own");

        let (root, relative) = sources.resolve(file).unwrap();
        fs::remove_file(directory.join("key")).unwrap();
        symlink(outside.path().join("key"), directory.join("key")).unwrap();
        assert!(root.open_beneath(&relative).is_err());
        fs::remove_dir_all(&directory).unwrap();
        symlink(outside.path(), &directory).unwrap();
        assert!(root.open_beneath(&relative).is_err());
    }

    #[test]
    fn fifo_is_refused_without_waiting_for_a_writer() {
        let inside = tempfile::tempdir().unwrap();
        rustix::fs::mkfifoat(rustix::fs::CWD, inside.path().join("pipe"), Mode::RUSR).unwrap();
        let sources = Sources::open(inside.path(), &SourceDirs { allow_dir: Vec::new() }).unwrap();
        let refusal = sources.read(Path::new("pipe"), 3).unwrap_err().message;
        assert!(refusal.contains("not a regular file"), "{refusal}");
    }
}
