//! Stores files in one directory of this server's disk. A name is 64 lowercase hexadecimal digits, and
//! a file gets it only once it is durable and verified. Until then it has the suffix `.partial`, and
//! survives restarts so that its transfer can resume.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use muster_common::files;
use muster_model::artifact::is_sha256;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{Directory, MIB, SYNC_BYTES, has_digest};

/// How long a verification of an unmodified file is trusted when the file is served. iPXE does not
/// verify what it boots.
pub(crate) const VERIFY_BEFORE_SERVING: Duration = Duration::from_secs(10 * 60);
/// How long a verification of an unmodified file is trusted otherwise.
pub(crate) const VERIFY_EVERY: Duration = Duration::from_secs(24 * 3_600);
/// How long the files of an unfinished upload are kept, so that it can be resumed.
const UPLOAD_KEPT: Duration = Duration::from_secs(24 * 3_600);
const PARTIAL: &str = ".partial";

/// A handle to a directory of files. Cheap to clone.
#[derive(Clone)]
pub(crate) struct FileStore(Arc<Shared>);

struct Shared {
    directory: Arc<Directory>,
    /// The files by name. The outer lock is held only for map operations.
    files: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<StoredFile>>>>,
    damaged: Arc<Notify>,
}

/// What a complete file must contain.
#[derive(Clone)]
pub(crate) struct Content {
    /// The size in bytes.
    pub(crate) size: u64,
    /// The SHA-256, as 64 lowercase hexadecimal digits.
    pub(crate) sha256: String,
}

/// The names in a [`FileStore`].
pub(crate) struct Listing {
    /// The names of complete and of partial files.
    pub(crate) all: BTreeSet<String>,
    pub(crate) complete: BTreeSet<String>,
}

/// Exclusive, blocking access to the complete and the partial file of one name.
pub(crate) struct StoredFile {
    directory: Arc<Directory>,
    damaged: Arc<Notify>,
    name: String,
    /// When the complete file was last verified, and its stamp at that time.
    verified: Option<(Instant, Stamp)>,
    pub(crate) last_use: LastUse,
}

/// The inode number, size and change time of a file.
type Stamp = (u64, u64, i64, i64);

fn stamp(metadata: &Metadata) -> Stamp {
    (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec())
}

/// The last use of a file, which determines how long it is kept while no record names it.
#[derive(Clone, Copy)]
pub(crate) enum LastUse {
    /// The file is from an earlier run of the server.
    Unknown,
    /// A user uploaded it at this time.
    Upload(Instant),
    /// A record named it.
    Record,
}

impl FileStore {
    /// Creates the store for the directory `path`, which is created when the first file arrives. Its
    /// files leave `min_free_mib` MiB free on the disk.
    pub(crate) fn new(path: PathBuf, min_free_mib: u32) -> Self {
        let directory = Arc::new(Directory::new(path, min_free_mib));
        Self(Arc::new(Shared { directory, files: Mutex::default(), damaged: Arc::default() }))
    }

    /// Returns the path of the complete file `name`. Fails if the name is malformed.
    pub(crate) fn path(&self, name: &str) -> io::Result<PathBuf> {
        let malformed = || io::Error::new(ErrorKind::InvalidInput, "a SHA-256 is 64 lowercase hexadecimal digits");
        is_sha256(name).then(|| self.0.directory.path.join(name)).ok_or_else(malformed)
    }

    /// Waits until a damaged file has been deleted.
    pub(super) async fn damage_found(&self) {
        self.0.damaged.notified().await;
    }

    /// Returns access to the file `name` without a lock, for offline commands in which no other task
    /// runs. Elsewhere, use [`Self::work`].
    pub(crate) fn unlocked(&self, name: &str) -> io::Result<StoredFile> {
        self.path(name)?;
        let (directory, damaged, name) = (self.0.directory.clone(), self.0.damaged.clone(), name.to_owned());
        Ok(StoredFile { directory, damaged, name, verified: None, last_use: LastUse::Unknown })
    }

    /// Runs `work` on the file `name` in a blocking thread, after earlier work on that file has ended.
    /// Once started, `work` completes even if the returned future is dropped.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&mut StoredFile) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let new = Arc::new(tokio::sync::Mutex::new(self.unlocked(name)?));
        let file = self.0.files.lock().entry(name.to_owned()).or_insert(new).clone();
        let mut file = file.lock_owned().await;
        tokio::task::spawn_blocking(move || work(&mut file)).await?
    }

    /// Runs [`StoredFile::is_intact`].
    pub(crate) async fn is_intact(&self, name: &str, sha256: &str, max_age: Duration) -> io::Result<bool> {
        let sha256 = sha256.to_owned();
        self.work(name, move |file| file.is_intact(&sha256, max_age)).await
    }

    /// Lists the files on the disk, and forgets about other names.
    pub(crate) async fn list(&self) -> io::Result<Listing> {
        let directory = self.0.directory.clone();
        let names = tokio::task::spawn_blocking(move || directory.names()).await??;
        let all = names.iter().map(|name| name.strip_suffix(PARTIAL).unwrap_or(name));
        let all: BTreeSet<String> = all.filter(|it| is_sha256(it)).map(str::to_owned).collect();
        self.0.files.lock().retain(|name, file| all.contains(name) || Arc::strong_count(file) > 1);
        Ok(Listing { all, complete: names.into_iter().filter(|it| is_sha256(it)).collect() })
    }

    /// Returns the disk space available for new files, in bytes. May be negative.
    pub(crate) async fn available_bytes(&self) -> io::Result<i128> {
        let directory = self.0.directory.clone();
        tokio::task::spawn_blocking(move || directory.available_bytes()).await?
    }
}

impl StoredFile {
    /// Returns the paths of the complete file and of the partial file.
    fn paths(&self) -> [PathBuf; 2] {
        ["", PARTIAL].map(|suffix| self.directory.path.join(format!("{}{suffix}", self.name)))
    }

    /// Checks whether the complete file exists and has the digest `sha256`, which must be the same in
    /// every call. Reads the file unless it was verified within `max_age` and is unmodified. Deletes a
    /// damaged file, so that it is fetched again.
    pub(crate) fn is_intact(&mut self, sha256: &str, max_age: Duration) -> io::Result<bool> {
        let [path, _] = self.paths();
        let Some(now) = metadata(&path)?.as_ref().map(stamp) else { return Ok(false) };
        if self.verified.is_some_and(|(at, then)| then == now && at.elapsed() < max_age) {
            return Ok(true);
        }
        self.verified = has_digest(&path, sha256)?.then(|| (Instant::now(), now));
        if self.verified.is_none() {
            tracing::error!(path = %path.display(), "deleting a damaged file; check the disk");
            files::remove(&path)?;
            self.damaged.notify_one();
        }
        Ok(self.verified.is_some())
    }

    /// Checks whether the complete file [is intact](Self::is_intact) and has the size of `content`.
    pub(crate) fn has(&mut self, content: &Content, max_age: Duration) -> io::Result<bool> {
        Ok(self.is_intact(&content.sha256, max_age)? && fs::metadata(&self.paths()[0])?.len() == content.size)
    }

    /// Appends `data` if `offset` is the number of bytes stored so far, and returns the number of
    /// bytes stored now. A result of `content.size` means that the file is complete, durable and
    /// verified. `reserved` bytes must stay available on the disk.
    ///
    /// # Errors
    /// Returns `InvalidInput` if the data does not fit the size, `StorageFull` if the rest of the file does
    /// not fit on the disk, and `InvalidData` after discarding a file with another digest.
    pub(crate) fn append(&mut self, content: &Content, offset: u64, data: &[u8], reserved: u64) -> io::Result<u64> {
        let ([path, partial], size) = (self.paths(), content.size);
        let wrong_size = || io::Error::new(ErrorKind::InvalidInput, "the file's size differs from the declared size");
        if self.is_intact(&content.sha256, VERIFY_BEFORE_SERVING)? {
            return if fs::metadata(&path)?.len() == size { Ok(size) } else { Err(wrong_size()) };
        }
        let mut stored = metadata(&partial)?.map_or(0, |it| it.len());
        if stored > size {
            self.discard_partial()?;
            stored = 0;
        }
        if stored < size {
            self.require_space(size - stored, reserved)?;
        }
        if offset == stored && !data.is_empty() {
            stored = Some(stored + data.len() as u64).filter(|end| *end <= size).ok_or_else(wrong_size)?;
            self.write(offset, data)?;
        }
        if stored == size {
            if !has_digest(&partial, &content.sha256)? {
                self.discard_partial()?;
                let why = "the received file has another SHA-256 and was discarded";
                return Err(io::Error::new(ErrorKind::InvalidData, why));
            }
            self.commit()?;
        }
        Ok(stored)
    }

    /// Checks that `bytes` more fit on the disk and leave `reserved` bytes for etcd snapshots. Call it
    /// for every chunk, because other writers share the disk.
    ///
    /// # Errors
    /// Returns `StorageFull` if they do not.
    pub(crate) fn require_space(&self, bytes: u64, reserved: u64) -> io::Result<()> {
        let lacking = i128::from(bytes) + i128::from(reserved) - self.directory.available_bytes()?;
        if lacking <= 0 {
            return Ok(());
        }
        let why = format!(
            "{} MiB more free space is needed in {}, in addition to snapshots.min_free_mib{}: free some space, or \
             delete unused bundles and OS images",
            lacking.unsigned_abs().div_ceil(MIB.into()),
            self.directory.path.display(),
            if reserved > 0 { " and room for etcd snapshots" } else { "" }
        );
        Err(io::Error::new(ErrorKind::StorageFull, why))
    }

    /// Appends `data` to the partial file, which must have `offset` bytes.
    pub(crate) fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let [_, partial] = self.paths();
        files::make_directory(&self.directory.path, 0o700)?;
        let mut file = File::options().append(true).create(true).mode(0o600).open(partial)?;
        if file.metadata()?.len() != offset {
            return Err(io::Error::other("another transfer has changed the file"));
        }
        file.write_all(data)?;
        if (offset + data.len() as u64) / SYNC_BYTES > offset / SYNC_BYTES {
            file.sync_data()?;
        }
        Ok(())
    }

    /// Makes the partial file durable, and gives it its final name. The caller has verified it.
    pub(crate) fn commit(&mut self) -> io::Result<()> {
        let [path, partial] = self.paths();
        File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &path)?;
        files::sync_directory(&self.directory.path)?;
        self.verified = Some((Instant::now(), stamp(&fs::metadata(&path)?)));
        Ok(())
    }

    /// Deletes the partial file.
    pub(crate) fn discard_partial(&self) -> io::Result<()> {
        files::remove(&self.paths()[1])
    }

    /// Returns the size of the partial file, or 0 if there is none.
    pub(crate) fn partial_bytes(&self) -> u64 {
        fs::metadata(&self.paths()[1]).map_or(0, |it| it.len())
    }

    /// Checks whether the file may belong to an upload that can still be resumed.
    pub(crate) fn is_awaiting_record(&self) -> bool {
        // A modification time in the future counts as recent.
        let is_recent = |path: &PathBuf| {
            let modified = fs::metadata(path).and_then(|it| it.modified());
            modified.is_ok_and(|at| at.elapsed().unwrap_or_default() < UPLOAD_KEPT)
        };
        match self.last_use {
            LastUse::Unknown => self.paths().iter().any(is_recent),
            LastUse::Upload(at) => at.elapsed() < UPLOAD_KEPT,
            LastUse::Record => false,
        }
    }

    /// Deletes the complete and the partial file.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.paths().iter().try_for_each(|path| files::remove(path))
    }
}

/// Returns the metadata of `path`, or `None` if it does not exist.
fn metadata(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    fn digest() -> String {
        hex::encode(Sha256::digest(b"abcd"))
    }

    async fn append(store: &FileStore, offset: u64, data: &'static str) -> Result<u64, ErrorKind> {
        let content = Content { size: 4, sha256: digest() };
        store
            .work(&digest(), move |file| file.append(&content, offset, data.as_bytes(), 0))
            .await
            .map_err(|it| it.kind())
    }

    #[tokio::test]
    async fn transfer_resumes_after_a_restart_and_only_a_verified_file_gets_its_name() {
        let data_dir = tempfile::tempdir().unwrap();
        let open = |min_free_mib| FileStore::new(data_dir.path().join("files"), min_free_mib);
        assert_eq!(append(&open(u32::MAX), 0, "ab").await, Err(ErrorKind::StorageFull));
        assert_eq!(
            open(0).is_intact("../log", &digest(), VERIFY_EVERY).await.unwrap_err().kind(),
            ErrorKind::InvalidInput
        );
        let steps = [
            (0, "ab", Ok(2)),
            (0, "ab", Ok(2)),
            (3, "d", Ok(2)),
            (2, "cde", Err(ErrorKind::InvalidInput)),
            (2, "cX", Err(ErrorKind::InvalidData)),
            (0, "", Ok(0)),
            (0, "abc", Ok(3)),
        ];
        for (offset, data, expected) in steps {
            assert_eq!(append(&open(0), offset, data).await, expected, "{data:?} at {offset}");
            assert!(!open(0).path(&digest()).unwrap().exists());
        }
        let store = open(0);
        assert_eq!(append(&store, 3, "d").await, Ok(4));
        assert_eq!(append(&open(u32::MAX), 0, "").await, Ok(4), "a stored file needs no space");
        fs::write(store.path(&digest()).unwrap(), "abc").unwrap();
        assert!(!store.is_intact(&digest(), &digest(), VERIFY_EVERY).await.unwrap());
        assert!(store.list().await.unwrap().all.is_empty());
    }

    #[tokio::test]
    async fn partial_file_of_an_earlier_run_is_kept_for_a_day() {
        let data_dir = tempfile::tempdir().unwrap();
        let store = FileStore::new(data_dir.path().join("files"), 0);
        append(&store, 0, "ab").await.unwrap();
        let check = store
            .work(&digest(), |file| {
                assert!(file.is_awaiting_record());
                let partial = File::open(&file.paths()[1])?;
                partial.set_modified(partial.metadata()?.modified()? - 2 * UPLOAD_KEPT)?;
                Ok(file.is_awaiting_record())
            })
            .await;
        assert!(!check.unwrap());
    }
}
