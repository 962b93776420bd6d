//! Limits the size of downloads, so that a faulty file server cannot fill a machine's disk.
//!
//! The agent polls the size of the file as it is written, because the download tools cannot enforce
//! a limit. wget and cp have no such option, and curl before 8.4 checks only the size that the file
//! server announces.

use std::time::Duration;

use muster_model::Cause;
use tokio::time::sleep;

use crate::host::Host;
use crate::jobs::failed;
use crate::report::JobResult;

pub(crate) const MIB: u64 = 1024 * 1024;
/// The maximum size of a binary. A kubelet is about 100 MiB.
pub(crate) const PROGRAM_BYTES_MAX: u64 = 512 * MIB;
/// The maximum size of an image archive. All images of a release total less than 1 GiB.
pub(crate) const ARCHIVE_BYTES_MAX: u64 = 4096 * MIB;
/// A download must leave 10% of the disk or this many bytes free, whichever is less. The value is
/// twice etcd's default storage quota.
const KEEP_FREE_BYTES_MAX: u64 = 4096 * MIB;
/// How often the size of a file is checked while it is being downloaded.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs `download`, which writes the file `path`, and cancels it if the file exceeds `bytes_max` or
/// the disk runs low. The caller must delete the file.
pub(crate) async fn limited<T>(
    host: &dyn Host,
    path: &str,
    bytes_max: u64,
    download: impl Future<Output = Result<T, JobResult>>,
) -> Result<T, JobResult> {
    tokio::select! {
        biased;
        outcome = until_exceeded(host, path, bytes_max) => Err(outcome),
        result = download => result,
    }
}

/// Returns the number of bytes that a download must leave free on a disk of `total` bytes.
pub(crate) fn reserved_bytes(total: u64) -> u64 {
    (total / 10).min(KEEP_FREE_BYTES_MAX)
}

async fn until_exceeded(host: &dyn Host, path: &str, bytes_max: u64) -> JobResult {
    loop {
        if host.size(path) > bytes_max {
            return failed(Cause::FilesNotWritten, format!("it is larger than {} MiB: check its URL", bytes_max / MIB));
        }
        let (free, total) = host.volume(path).free_and_total_bytes.unwrap_or_default();
        let keep_free = reserved_bytes(total);
        if free < keep_free {
            let message = format!("it would leave less than {} MiB free on the disk of {path}", keep_free / MIB);
            return failed(Cause::DiskFull, message + ": free some space, or check its URL");
        }
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::host::{Call, RealHost};

    #[tokio::test]
    #[ignore = "e2e: needs curl"]
    async fn real_curl_process_is_killed_when_an_endless_download_exceeds_the_limit() {
        let (host, dir) = (RealHost::new("/".into(), "", String::new()), tempfile::tempdir().unwrap());
        assert!(host.has_program("curl"), "curl is not installed");
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let server = tokio::spawn(async move {
            let mut stream = listener.accept().await.unwrap().0;
            stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n").await.unwrap();
            while stream.write_all(&[0; 4096]).await.is_ok() {}
        });
        let path = dir.path().join("download").display().to_string();
        let arguments = ["-s", "--noproxy", "*", "--limit-rate", "20M", "-o", &path, &url].map(str::to_owned).into();
        let limit = Duration::from_secs(60);
        let call = Call { program: "curl", arguments, stdin: None, limit, stop: CancellationToken::new() };
        let result = limited(&host, &path, MIB, async { Ok(host.run(call, &mut |_| {}).await) }).await;
        assert!(matches!(result, Err(JobResult::Failed(it)) if it.message.contains("larger than 1 MiB")));
        server.await.unwrap();
    }
}
