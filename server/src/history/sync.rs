//! Calls `fsync` on the files of a sled database. sled's own `flush()` is not durable on Linux: it
//! calls only `sync_file_range`, and skips the files that hold large pages (docs/decisions/0002).

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Syncs the files of one sled database to disk.
#[derive(Debug)]
pub(super) struct Syncer {
    directory: PathBuf,
    /// sled's main file. Opened before any write, so that `fsync` on it reports every writeback
    /// error.
    db: File,
    /// The auxiliary sled files that have already been synced. sled never modifies them, so each
    /// needs only one sync.
    synced: BTreeSet<PathBuf>,
}

impl Syncer {
    /// Opens the files of the database in `directory`, which sled must have created.
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        Ok(Self { directory: directory.to_owned(), db: File::open(directory.join("db"))?, synced: BTreeSet::new() })
    }

    /// Syncs everything that sled has flushed.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        let blobs = self.directory.join("blobs");
        let entries = fs::read_dir(&self.directory)?.chain(fs::read_dir(&blobs)?);
        let present = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<BTreeSet<_>>>()?;
        if present != self.synced {
            // The first write also creates the directory and its parent in the data directory.
            let directories = blobs.ancestors().take(4).filter(|path| !path.as_os_str().is_empty());
            for path in present.difference(&self.synced).map(PathBuf::as_path).chain(directories) {
                match File::open(path) {
                    // sled deletes obsolete files in the background.
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    file => fsync(&file?)?,
                }
            }
            self.synced = present;
        }
        fsync(&self.db)
    }
}

/// Syncs a file. An I/O error stops the server, because later reads could return data that never
/// reaches the disk. A full disk is returned as an ordinary error.
fn fsync(file: &File) -> io::Result<()> {
    match file.sync_all() {
        Err(error) if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
            muster_storage::process::end(&format!("fsync of the audit log failed: {error}"))
        }
        result => result,
    }
}
