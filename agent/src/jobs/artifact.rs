//! Downloads the files of bundles and OS images from the Muster servers.

mod decompress;
pub(super) mod download_limit;

use std::io;
use std::time::Duration;

use futures_util::StreamExt as _;
use muster_common::files;
use muster_model::Cause;
use muster_model::maintenance::upgrade::NamedFile;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use crate::clients::files::FileSource;
use crate::host::Host;
use crate::jobs::JobReporter;
use crate::report::{Failure, JobResult, Progress};
use decompress::Decompressed;
use download_limit::{MIB, reserved_bytes};

/// The timeout for each chunk. Before the first one, the server may verify its copy, and queues the
/// call for up to 45 seconds.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(90);
/// How long the download is retried while no server answers or has the file. This outlasts a restart
/// of the servers, and the replication of a new upload.
const OUTAGE_MAX: Duration = Duration::from_secs(10 * 60);
/// The first and the longest delay between attempts.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(10));
/// The number of times that servers may refuse the download or send a damaged file. More than 1,
/// because a server's state may lag, and a power cut can damage the partial file.
const REFUSALS_MAX: u32 = 4;
/// The minimum interval between progress reports, each of which is written to the Raft log.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The number of bytes between fsyncs and checks of the free space. This bounds the unsynced data that
/// an fsync of etcd on the same disk may have to wait for.
const SYNC_BYTES: u64 = 16 * MIB;

/// Downloads `file` from the servers to `path`, with mode 0600, unless `path` already has its digest.
/// The file appears there only once it is durable and verified. Until then it is `PATH.partial`, from
/// which a later call resumes. A compressed file is verified as `PATH.zst`, and again after decompression.
///
/// # Errors
/// Returns [`JobResult::Stopped`] if `stop` is cancelled. Returns a failure if the file does not fit on
/// the disk, the servers refuse it or send it damaged, or no server answers for 10 minutes.
pub(crate) async fn download(
    host: &dyn Host,
    file: &NamedFile,
    path: &str,
    stop: &CancellationToken,
    reporter: &JobReporter,
) -> Result<(), JobResult> {
    let work = async {
        if has_digest(host, path, &file.sha256).await {
            return Ok(());
        }
        let source = reporter.file_source();
        let source = source.ok_or_else(|| Failure::untouched(Cause::Interrupted, "the agent has no server"))?;
        if file.compressed_sha256.is_empty() {
            return Download::new(host, file, path, source, reporter).run().await;
        }
        let (name, staged) = (format!("{}.zst", file.name), format!("{path}.zst"));
        let (sha256, size) = (file.compressed_sha256.clone(), file.compressed_size);
        let compressed = NamedFile { name, sha256, size, ..NamedFile::default() };
        if !has_digest(host, &staged, &compressed.sha256).await {
            Download::new(host, &compressed, &staged, source, reporter).run().await?;
        }
        let content = Decompressed(host.real_path(&staged));
        // Decompression is usually too short for a progress report.
        let copy = Download { reported: Some(Instant::now()), ..Download::new(host, file, path, &content, reporter) };
        let outcome = copy.run().await;
        drop(host.remove(&staged));
        outcome
    };
    let result = stop.run_until_cancelled(Box::pin(work)).await.ok_or(JobResult::Stopped)?;
    result.map_err(|Failure { cause, message, .. }| {
        JobResult::Failed(Failure::untouched(cause, format!("cannot download {}: {message}", file.name)))
    })
}

async fn has_digest(host: &dyn Host, path: &str, sha256: &str) -> bool {
    host.sha256(path).await.is_ok_and(|found| found == sha256)
}

struct Download<'a> {
    host: &'a dyn Host,
    file: &'a NamedFile,
    path: &'a str,
    partial: String,
    source: &'a dyn FileSource,
    reporter: &'a JobReporter,
    /// When progress was last reported.
    reported: Option<Instant>,
    /// The number of bytes that all attempts have received.
    received: u64,
}

/// The reason why an attempt ended without the file.
enum AttemptError {
    /// The server ended the stream early, to let other machines download.
    TimeSliceEnded,
    /// The server or the connection failed.
    Server(Status),
    /// This machine cannot store the file.
    Local(Failure),
}

impl From<io::Error> for AttemptError {
    fn from(error: io::Error) -> Self {
        let cause = if error.kind() == io::ErrorKind::StorageFull { Cause::DiskFull } else { Cause::FilesNotWritten };
        Self::Local(Failure::untouched(cause, error.to_string()))
    }
}

impl<'a> Download<'a> {
    fn new(
        host: &'a dyn Host,
        file: &'a NamedFile,
        path: &'a str,
        source: &'a dyn FileSource,
        reporter: &'a JobReporter,
    ) -> Self {
        Self { host, file, path, partial: format!("{path}.partial"), source, reporter, reported: None, received: 0 }
    }

    async fn run(mut self) -> Result<(), Failure> {
        let (mut server, mut refusals, mut backoff, mut alive) = (0, 0, BACKOFF.0, Instant::now());
        loop {
            let before = self.received;
            let Err(error) = self.attempt(server).await else { return Ok(()) };
            let has_advanced = self.received > before;
            let status = match error {
                AttemptError::TimeSliceEnded if has_advanced => None,
                AttemptError::TimeSliceEnded => Some(Status::unavailable("the server sent no data")),
                AttemptError::Server(status) => Some(status),
                AttemptError::Local(failure) => {
                    // The partial file may be what fills the disk.
                    drop(self.host.remove(&self.partial));
                    return Err(failure);
                }
            };
            if has_advanced || status.as_ref().is_some_and(|it| it.code() == Code::ResourceExhausted) {
                (backoff, alive) = (BACKOFF.0, Instant::now());
            }
            let Some(status) = status else { continue };
            let refusal_codes = [Code::NotFound, Code::FailedPrecondition, Code::PermissionDenied, Code::DataLoss];
            refusals += u32::from(refusal_codes.contains(&status.code()));
            if refusals >= REFUSALS_MAX {
                return Err(Failure::untouched(Cause::FilesNotWritten, status.message()));
            }
            if alive.elapsed() >= OUTAGE_MAX {
                return Err(Failure::untouched(Cause::TimedOut, status.message()));
            }
            self.reporter.line(format!("[download] {}: {}; retrying", self.file.name, status.message()));
            sleep(backoff).await;
            (server, backoff) = (server + 1, (backoff * 2).min(BACKOFF.1));
        }
    }

    /// Appends to the partial file from one server. If that completes it, verifies and renames it.
    async fn attempt(&mut self, server: usize) -> Result<(), AttemptError> {
        let (partial, path) = (self.host.real_path(&self.partial), self.host.real_path(self.path));
        tokio::fs::create_dir_all(files::parent_dir(&partial)).await?;
        let mut output = tokio::fs::File::options().append(true).create(true).mode(0o600).open(&partial).await?;
        let received = self.receive(server, &mut output).await;
        // Tokio writes in the background, and the next attempt resumes at the file's length.
        output.flush().await?;
        received?;
        output.sync_all().await?;
        if self.host.sha256(&self.partial).await? != self.file.sha256 {
            self.host.remove(&self.partial)?;
            let why = "the received file has another SHA-256: check the disks of this machine and of the servers";
            return Err(AttemptError::Server(Status::data_loss(why)));
        }
        tokio::fs::rename(&partial, &path).await?;
        files::sync_directory(files::parent_dir(&path))?;
        self.reporter.line(format!("[download] {}: complete, SHA-256 verified", self.file.name));
        Ok(())
    }

    /// Appends to `output` until it has the file's size. Never writes beyond that size.
    async fn receive(&mut self, server: usize, output: &mut tokio::fs::File) -> Result<(), AttemptError> {
        let (mut offset, size) = (output.metadata().await?.len(), self.file.size);
        if offset >= size {
            return Ok(());
        }
        self.check_space(offset)?;
        self.report(offset);
        let stalled = |_| AttemptError::Server(Status::deadline_exceeded("the server stopped sending"));
        let opened = timeout(CHUNK_TIMEOUT, self.source.open(server, &self.file.sha256, offset)).await;
        let mut chunks = opened.map_err(stalled)?.map_err(AttemptError::Server)?;
        while offset < size {
            let next = timeout(CHUNK_TIMEOUT, chunks.next()).await.map_err(stalled)?;
            let chunk = next.ok_or(AttemptError::TimeSliceEnded)?.map_err(AttemptError::Server)?;
            let end = offset + chunk.len() as u64;
            if end > size {
                return Err(AttemptError::Server(Status::data_loss(format!("the file has more than {size} bytes"))));
            }
            output.write_all(&chunk).await?;
            if end / SYNC_BYTES > offset / SYNC_BYTES {
                output.flush().await?;
                output.sync_data().await?;
                self.check_space(end)?;
            }
            (offset, self.received) = (end, self.received + chunk.len() as u64);
            self.report(offset);
        }
        Ok(())
    }

    /// Fails unless the part of the file after `offset` fits on the disk.
    fn check_space(&self, offset: u64) -> Result<(), AttemptError> {
        let Some((free, total)) = self.host.volume(&self.partial).free_and_total_bytes else { return Ok(()) };
        let lacking = (self.file.size - offset).saturating_add(reserved_bytes(total)).saturating_sub(free);
        if lacking == 0 {
            return Ok(());
        }
        let why = format!("{} MiB more free space is needed for {}: free some space", lacking.div_ceil(MIB), self.path);
        Err(AttemptError::Local(Failure::untouched(Cause::DiskFull, why)))
    }

    fn report(&mut self, offset: u64) {
        if self.reported.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
            let text = format!("{}: {} of {} MiB", self.file.name, offset / MIB, self.file.size.div_ceil(MIB));
            self.reporter.line(format!("[download] {text}"));
            self.reporter.progress(Progress::Phase(format!("downloading {text}")));
            self.reported = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::sync::{Arc, Mutex};

    use sha2::{Digest as _, Sha256};

    use super::*;
    use crate::clients::files::Chunks;
    use crate::host::RealHost;
    use crate::instruction::Key;

    type Reply = Vec<Result<&'static str, Code>>;

    /// Servers that give scripted replies, and record the server and offset of each request.
    #[derive(Debug)]
    struct Scripted(Vec<Reply>, Mutex<Vec<(usize, u64)>>);

    #[async_trait::async_trait]
    impl FileSource for Scripted {
        async fn open(&self, server: usize, _: &str, offset: u64) -> Result<Chunks, Status> {
            let mut requests = self.1.lock().unwrap();
            let reply = self.0[requests.len().min(self.0.len() - 1)].clone();
            requests.push((server, offset));
            let chunks = reply.into_iter().map(|it| it.map(Vec::from).map_err(|code| Status::new(code, "scripted")));
            Ok(futures_util::stream::iter(chunks).boxed())
        }
    }

    /// Downloads `abcdef`, declared as `size` bytes, on a machine that already has `partial`. Returns
    /// the file's content or the failure's message, and the requests.
    async fn run(size: u64, partial: &str, replies: Vec<Reply>) -> (Result<String, String>, Vec<(usize, u64)>) {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("file.partial"), partial).unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let source = Arc::new(Scripted(replies, Mutex::default()));
        let key = Key { attempt: 0, step: "job".to_owned() };
        let reporter = JobReporter::new(key, tokio::sync::mpsc::channel(1).0).with_file_source(source.clone());
        let sha256 = hex::encode(Sha256::digest("abcdef"));
        let file = NamedFile { name: "kubelet".to_owned(), sha256, size, ..NamedFile::default() };
        let result = download(&host, &file, "/file", &CancellationToken::new(), &reporter).await;
        let content = std::fs::read_to_string(root.path().join("file"));
        assert_eq!(result.is_ok(), content.is_ok(), "{result:?}");
        let requests = source.1.lock().unwrap().clone();
        (result.map(|()| content.unwrap()).map_err(|it| format!("{it:?}")), requests)
    }

    #[tokio::test(start_paused = true)]
    async fn download_resumes_after_a_restart_the_end_of_a_turn_and_a_failover() {
        let replies = vec![vec![Ok("c")], vec![Ok("d"), Err(Code::Unavailable)], vec![Ok("e"), Ok("f")]];
        assert_eq!(run(6, "ab", replies).await, (Ok("abcdef".to_owned()), vec![(0, 2), (0, 3), (1, 4)]));
    }

    /// A server that has this file, and sends 5 bytes of it for each request.
    #[derive(Debug)]
    struct Stored(Vec<u8>, Mutex<Vec<u64>>);

    #[async_trait::async_trait]
    impl FileSource for Stored {
        async fn open(&self, _: usize, sha256: &str, offset: u64) -> Result<Chunks, Status> {
            assert_eq!(sha256, hex::encode(Sha256::digest(&self.0)));
            self.1.lock().unwrap().push(offset);
            let chunk: Vec<u8> = self.0.iter().skip(usize::try_from(offset).unwrap()).take(5).copied().collect();
            Ok(futures_util::stream::iter([Ok::<_, Status>(chunk)]).boxed())
        }
    }

    /// Downloads `stored`, which is declared to decompress to `content`, to `file` in `root`. Returns
    /// the offset of the first request, or the failure's message.
    async fn run_compressed(root: &std::path::Path, stored: &[u8], content: &[u8]) -> Result<Option<u64>, String> {
        let host = RealHost::new(root.to_owned(), "", String::new());
        let source = Arc::new(Stored(stored.to_vec(), Mutex::default()));
        let key = Key { attempt: 0, step: "job".to_owned() };
        let reporter = JobReporter::new(key, tokio::sync::mpsc::channel(1).0).with_file_source(source.clone());
        let [(sha256, size), (compressed_sha256, compressed_size)] =
            [content, stored].map(|it| (hex::encode(Sha256::digest(it)), it.len() as u64));
        let file = NamedFile { sha256, size, compressed_sha256, compressed_size, ..NamedFile::default() };
        let result = download(&host, &file, "/file", &CancellationToken::new(), &reporter).await;
        let first = source.1.lock().unwrap().first().copied();
        result.map(|()| first).map_err(|it| format!("{it:?}"))
    }

    #[tokio::test(start_paused = true)]
    async fn compressed_file_resumes_and_only_its_content_is_kept() {
        let (root, content) = (tempfile::tempdir().unwrap(), b"abcdefg".repeat(200_000));
        let stored = zstd::encode_all(&content[..], 1).unwrap();
        std::fs::write(root.path().join("file.zst.partial"), &stored[..7]).unwrap();
        std::fs::write(root.path().join("file.partial"), &content[..3]).unwrap();
        let started = Instant::now();
        assert_eq!(run_compressed(root.path(), &stored, &content).await, Ok(Some(7)));
        assert!(started.elapsed() < BACKOFF.0, "an attempt has failed");
        assert!(std::fs::read(root.path().join("file")).unwrap() == content);
        assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 1);
        assert_eq!(run_compressed(root.path(), &stored, &content).await, Ok(None));
    }

    #[tokio::test(start_paused = true)]
    async fn corrupt_stream_or_decompression_bomb_writes_no_more_than_the_declared_size() {
        let compress = |content: &[u8]| zstd::encode_all(content, 1).unwrap();
        for (stored, expected) in [
            (compress(&b"abcdef".repeat(1 << 20)), "more than 6 bytes"),
            (compress(b"abcdeX"), "another SHA-256"),
            (compress(b"abc"), "cannot decompress"),
            (b"abcdef".to_vec(), "cannot decompress"),
            // The header of a frame with a window of 1 GiB.
            (vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0xa0, 1, 0, 0], "too much memory"),
        ] {
            let root = tempfile::tempdir().unwrap();
            let failure = run_compressed(root.path(), &stored, b"abcdef").await.unwrap_err();
            assert!(failure.contains(expected) && !root.path().join("file").exists(), "{failure}");
            let sizes = std::fs::read_dir(root.path()).unwrap().map(|it| it.unwrap().metadata().unwrap().len());
            assert!(sizes.sum::<u64>() <= 6, "{expected}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn damaged_partial_file_is_downloaded_again() {
        let replies = vec![vec![Ok("cdef")], vec![Ok("abcdef")]];
        assert_eq!(run(6, "aX", replies).await, (Ok("abcdef".to_owned()), vec![(0, 2), (1, 0)]));
    }

    #[tokio::test(start_paused = true)]
    async fn damaged_oversized_or_unavailable_file_never_appears() {
        for (size, reply, expected) in [
            (6, Ok("abcdeX"), "another SHA-256"),
            (6, Ok("abcdefg"), "more than 6 bytes"),
            (6, Err(Code::FailedPrecondition), "cannot download kubelet: scripted"),
            (6, Err(Code::Unavailable), "TimedOut"),
            (u64::MAX, Ok("abcdef"), "more free space"),
        ] {
            let failure = run(size, "", vec![vec![reply]]).await.0.unwrap_err();
            assert!(failure.contains(expected), "{failure}");
        }
    }
}
