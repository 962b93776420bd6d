//! Stores the files of artifacts on this server's disk. A file is named after its SHA-256, and gets
//! that name only once it is durable and verified. Until then it has the suffix `.partial`, and
//! survives restarts so that its transfer can resume.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use muster_cluster::artifact::is_sha256;
use muster_common::files;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

use crate::context::files::{Directory, MIB, SYNC_BYTES, has_digest, read_chunk};

/// How long a verification of an unmodified file is trusted when the file is served. iPXE does not
/// verify what it boots.
pub(super) const VERIFY_BEFORE_SERVING: Duration = Duration::from_secs(10 * 60);
/// How long a verification of an unmodified file is trusted otherwise.
pub(super) const VERIFY_EVERY: Duration = Duration::from_secs(24 * 3_600);
/// How long the files of an unfinished upload are kept, so that it can be resumed.
const UPLOAD_KEPT: Duration = Duration::from_secs(24 * 3_600);
/// The maximum number of concurrent downloads by agents. Each buffers about 1 MiB, and a few
/// saturate the network.
const DOWNLOADS_MAX: usize = 32;
const PARTIAL: &str = ".partial";

/// A handle to this server's artifact directory. Cheap to clone.
#[derive(Clone)]
pub struct Store(Arc<Shared>);

struct Shared {
    directory: Arc<Directory>,
    /// The files by digest. The outer lock is held only for map operations.
    files: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<StoredFile>>>>,
    downloads: Semaphore,
    damaged: Arc<Notify>,
}

/// Exclusive, blocking access to the complete and the partial file of one digest.
pub(super) struct StoredFile {
    directory: Arc<Directory>,
    damaged: Arc<Notify>,
    sha256: String,
    /// When the complete file was last verified, and its stamp at that time.
    verified: Option<(Instant, Stamp)>,
    pub(super) last_use: LastUse,
}

/// The inode number, size and change time of a file.
type Stamp = (u64, u64, i64, i64);

fn stamp(metadata: &Metadata) -> Stamp {
    (metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec())
}

/// The last use of a file, which determines how long it is kept while no artifact has it.
#[derive(Clone, Copy)]
pub(super) enum LastUse {
    /// The file is from an earlier run of the server.
    Unknown,
    /// A user uploaded it at this time.
    Upload(Instant),
    /// An artifact had it.
    Artifact,
}

impl Store {
    /// Creates the store for `data_dir`. Its files leave `min_free_mib` MiB free on the disk. Its
    /// directory is created when the first file arrives.
    #[must_use]
    pub fn new(data_dir: &Path, min_free_mib: u32) -> Self {
        Self(Arc::new(Shared {
            directory: Arc::new(Directory::new(data_dir.join("artifacts"), min_free_mib)),
            files: Mutex::default(),
            downloads: Semaphore::new(DOWNLOADS_MAX),
            damaged: Arc::default(),
        }))
    }

    /// Returns the path of the complete file with this digest. Fails if the digest is malformed.
    pub(super) fn path(&self, sha256: &str) -> io::Result<PathBuf> {
        let malformed = || io::Error::new(ErrorKind::InvalidInput, "a SHA-256 is 64 lowercase hexadecimal digits");
        is_sha256(sha256).then(|| self.0.directory.path.join(sha256)).ok_or_else(malformed)
    }

    /// Returns the semaphore that limits concurrent downloads by agents.
    pub(super) fn downloads(&self) -> &Semaphore {
        &self.0.downloads
    }

    /// Waits until a damaged file has been deleted.
    pub(super) async fn damage_found(&self) {
        self.0.damaged.notified().await;
    }

    /// Runs `work` on the file with this digest in a blocking thread, after earlier work on that file
    /// has ended. Once started, `work` completes even if the returned future is dropped.
    pub(super) async fn work<T: Send + 'static>(
        &self,
        sha256: &str,
        work: impl FnOnce(&mut StoredFile) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.path(sha256)?;
        let new = || {
            let (directory, damaged, sha256) = (self.0.directory.clone(), self.0.damaged.clone(), sha256.to_owned());
            Arc::new(StoredFile { directory, damaged, sha256, verified: None, last_use: LastUse::Unknown }.into())
        };
        let file = self.0.files.lock().entry(sha256.to_owned()).or_insert_with(new).clone();
        let mut file = file.lock_owned().await;
        tokio::task::spawn_blocking(move || work(&mut file)).await?
    }

    /// Runs [`StoredFile::is_intact`].
    pub(super) async fn is_intact(&self, sha256: &str, max_age: Duration) -> io::Result<bool> {
        self.work(sha256, move |file| file.is_intact(max_age)).await
    }

    /// Returns the digests of all complete and partial files, and forgets about other digests.
    pub(super) async fn list(&self) -> io::Result<BTreeSet<String>> {
        let directory = self.0.directory.clone();
        let names = tokio::task::spawn_blocking(move || directory.names()).await??;
        let digests = names.iter().map(|name| name.strip_suffix(PARTIAL).unwrap_or(name));
        let digests: BTreeSet<String> = digests.filter(|it| is_sha256(it)).map(str::to_owned).collect();
        self.0.files.lock().retain(|sha256, file| digests.contains(sha256) || Arc::strong_count(file) > 1);
        Ok(digests)
    }
}

/// Reads the chunk at `offset` of the file at `path`. The chunk is empty at the end of the file.
pub(super) async fn read(path: PathBuf, offset: u64) -> io::Result<Vec<u8>> {
    tokio::task::spawn_blocking(move || read_chunk(&path, offset)).await?
}

impl StoredFile {
    /// Returns the paths of the complete file and of the partial file.
    fn paths(&self) -> [PathBuf; 2] {
        ["", PARTIAL].map(|suffix| self.directory.path.join(format!("{}{suffix}", self.sha256)))
    }

    fn has_own_digest(&self, path: &Path) -> io::Result<bool> {
        has_digest(path, &hex::decode(&self.sha256).map_err(io::Error::other)?)
    }

    /// Checks whether the complete file exists and has its digest. Reads the file unless it was
    /// verified within `max_age` and is unmodified. Deletes a damaged file, so that it is fetched again.
    pub(super) fn is_intact(&mut self, max_age: Duration) -> io::Result<bool> {
        let [path, _] = self.paths();
        let Some(now) = metadata(&path)?.as_ref().map(stamp) else { return Ok(false) };
        if self.verified.is_some_and(|(at, then)| then == now && at.elapsed() < max_age) {
            return Ok(true);
        }
        self.verified = self.has_own_digest(&path)?.then(|| (Instant::now(), now));
        if self.verified.is_none() {
            tracing::error!(sha256 = self.sha256, "deleting a damaged file of a bundle or OS image; check the disk");
            files::remove(&path)?;
            self.damaged.notify_one();
        }
        Ok(self.verified.is_some())
    }

    /// Checks whether the complete file [is intact](Self::is_intact) and has `size` bytes.
    pub(super) fn has_size(&mut self, size: u64, max_age: Duration) -> io::Result<bool> {
        Ok(self.is_intact(max_age)? && fs::metadata(&self.paths()[0])?.len() == size)
    }

    /// Appends `data` if `offset` is the number of bytes stored so far, and returns the number of
    /// bytes stored now. A result of `size` means that the file is complete, durable and verified.
    /// `reserved` bytes must stay available on the disk.
    ///
    /// # Errors
    /// Returns `InvalidInput` if the data does not fit `size`, `StorageFull` if the rest of the file does
    /// not fit on the disk, and `InvalidData` after discarding a file with another digest.
    pub(super) fn append(&mut self, (offset, size): (u64, u64), data: &[u8], reserved: u64) -> io::Result<u64> {
        let [path, partial] = self.paths();
        let wrong_size = || io::Error::new(ErrorKind::InvalidInput, "the file's size differs from the declared size");
        if self.is_intact(VERIFY_BEFORE_SERVING)? {
            return if fs::metadata(&path)?.len() == size { Ok(size) } else { Err(wrong_size()) };
        }
        let mut stored = metadata(&partial)?.map_or(0, |it| it.len());
        if stored > size {
            files::remove(&partial)?;
            stored = 0;
        }
        // Check for every chunk, because other writers share this disk.
        let lacking = i128::from(size - stored) + i128::from(reserved) - self.directory.available_bytes()?;
        if stored < size && lacking > 0 {
            let why = format!(
                "{} MiB more free space is needed in {}, in addition to snapshots.min_free_mib and room for etcd \
                 snapshots: free some space, or delete unused bundles and OS images",
                lacking.unsigned_abs().div_ceil(MIB.into()),
                self.directory.path.display()
            );
            return Err(io::Error::new(ErrorKind::StorageFull, why));
        }
        if offset == stored && !data.is_empty() {
            stored = Some(stored + data.len() as u64).filter(|end| *end <= size).ok_or_else(wrong_size)?;
            files::make_directory(&self.directory.path, 0o700)?;
            let mut file = File::options().append(true).create(true).open(&partial)?;
            file.write_all(data)?;
            if stored / SYNC_BYTES > offset / SYNC_BYTES {
                file.sync_data()?;
            }
        }
        if stored == size {
            self.finish()?;
        }
        Ok(stored)
    }

    /// Verifies the partial file, and gives it its final name.
    fn finish(&mut self) -> io::Result<()> {
        let [path, partial] = self.paths();
        File::open(&partial)?.sync_all()?;
        if !self.has_own_digest(&partial)? {
            files::remove(&partial)?;
            return Err(io::Error::new(
                ErrorKind::InvalidData,
                "the received file has another SHA-256 and was discarded",
            ));
        }
        fs::rename(&partial, &path)?;
        files::sync_directory(&self.directory.path)?;
        self.verified = Some((Instant::now(), stamp(&fs::metadata(&path)?)));
        Ok(())
    }

    /// Checks whether the file may belong to an upload that can still be resumed.
    pub(super) fn is_awaiting_record(&self) -> bool {
        // A modification time in the future counts as recent.
        let is_recent = |path: &PathBuf| {
            let modified = fs::metadata(path).and_then(|it| it.modified());
            modified.is_ok_and(|at| at.elapsed().unwrap_or_default() < UPLOAD_KEPT)
        };
        match self.last_use {
            LastUse::Unknown => self.paths().iter().any(is_recent),
            LastUse::Upload(at) => at.elapsed() < UPLOAD_KEPT,
            LastUse::Artifact => false,
        }
    }

    /// Deletes the complete and the partial file.
    pub(super) fn remove(&self) -> io::Result<()> {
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

    async fn append(store: &Store, offset: u64, data: &'static str) -> Result<u64, ErrorKind> {
        store.work(&digest(), move |file| file.append((offset, 4), data.as_bytes(), 0)).await.map_err(|it| it.kind())
    }

    #[tokio::test]
    async fn transfer_resumes_after_a_restart_and_only_a_verified_file_gets_its_name() {
        let data_dir = tempfile::tempdir().unwrap();
        let open = |min_free_mib| Store::new(data_dir.path(), min_free_mib);
        assert_eq!(append(&open(u32::MAX), 0, "ab").await, Err(ErrorKind::StorageFull));
        assert_eq!(open(0).is_intact("../log", VERIFY_EVERY).await.unwrap_err().kind(), ErrorKind::InvalidInput);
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
        assert!(!store.is_intact(&digest(), VERIFY_EVERY).await.unwrap());
        assert!(store.list().await.unwrap().is_empty());
    }

    #[tokio::test]
    async fn partial_file_of_an_earlier_run_is_kept_for_a_day() {
        let data_dir = tempfile::tempdir().unwrap();
        let store = Store::new(data_dir.path(), 0);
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
