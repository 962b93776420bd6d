//! Downloads, verifies and unpacks the etcd snapshot of a restore.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use muster_common::files;
use muster_model::Cause;
use muster_model::restore::{CLUSTER_CONFIGURATION, DATABASE, FILES, INFO, SnapshotInfo};
use muster_proto::join::v1::GetSnapshotRequest;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_trust::sealing::SealedToNode;
use muster_trust::snapshot::{ArchiveReader, Preamble, SnapshotError, open_download};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use zeroize::Zeroizing;

use super::{unwritten, usable_bytes, verify};
use crate::clients::upload::Upload;
use crate::jobs::{Job, JobReporter};
use crate::report::Failure;

/// The timeout for each chunk. Before the first one, the server verifies its whole copy.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(600);
/// The number of attempts and the delay between them. Together they outlast a Raft leader election.
const RETRIES: (u32, Duration) = (6, Duration::from_secs(10));

/// An unpacked etcd snapshot.
#[derive(Debug)]
pub(crate) struct Downloaded {
    /// The directory that holds the archive's entries, under the names in [`muster_model::restore`].
    pub(crate) directory: PathBuf,
    /// The node that took the snapshot, and its versions.
    pub(crate) info: SnapshotInfo,
    /// The absolute host path and the mode of each file below [`FILES`].
    pub(crate) files: Vec<(String, u32)>,
    /// The revision that the database itself records.
    pub(crate) revision: u64,
    /// The etcd version that the database itself records, as `MAJOR.MINOR.0`. Empty if it has none.
    pub(crate) etcd_version: String,
}

/// Downloads the snapshot of the cluster's running restore, verifies it, and unpacks it durably into
/// `directory`. Replaces `directory`, and removes it on failure.
///
/// # Errors
/// Fails without changing anything else if the server refuses or is unreachable, the job is
/// cancelled, the disk has too little space, or the snapshot is truncated or corrupt.
pub(crate) async fn download(job: &Job, reporter: &JobReporter, directory: &Path) -> Result<Downloaded, Failure> {
    let interrupted = |why: &str| Failure::untouched(Cause::Interrupted, why);
    let link = reporter.upload().ok_or_else(|| interrupted("the agent is not connected to a server"))?;
    let attempts = async {
        for _ in 1..RETRIES.0 {
            match fetch(link, directory).await {
                Err(failure) if failure.cause == Cause::Interrupted => sleep(RETRIES.1).await,
                result => return result,
            }
        }
        fetch(link, directory).await
    };
    let result = job.stop.run_until_cancelled(Box::pin(attempts)).await;
    let result = result.unwrap_or_else(|| Err(interrupted("the snapshot download was cancelled")));
    if result.is_err() {
        drop(tokio::fs::remove_dir_all(directory).await);
    }
    result
}

async fn fetch(link: &Upload, directory: &Path) -> Result<Downloaded, Failure> {
    let mut client = JoinServiceClient::new(link.channel.clone());
    let response = timeout(CHUNK_TIMEOUT, client.get_snapshot(GetSnapshotRequest {})).await.map_err(|_| timed_out())?;
    let mut offset = 0;
    let chunks = response.map_err(|status| refused(&status))?.into_inner().map(move |part| {
        let part = part.map_err(|status| refused(&status))?;
        let sealed = SealedToNode { enc: part.enc, ciphertext: part.ciphertext };
        let plain = open_download(&link.sealing, offset, &sealed).map_err(|error| damaged(&error))?;
        offset += plain.len() as u64;
        Ok(plain)
    });
    unpack(chunks, directory).await
}

/// Verifies the archive in `chunks` and writes its entries to `directory`.
pub(super) async fn unpack(
    mut chunks: impl Stream<Item = Result<Zeroizing<Vec<u8>>, Failure>> + Unpin,
    directory: &Path,
) -> Result<Downloaded, Failure> {
    let failed = |error: io::Error| unwritten(directory, &error);
    match tokio::fs::remove_dir_all(directory).await {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => files::make_directory(directory, 0o700).map_err(failed)?,
    }
    let (mut options, path) = (tokio::fs::File::options(), directory.join(DATABASE));
    let mut file = options.read(true).write(true).create_new(true).mode(0o600).open(path).await.map_err(failed)?;
    let (mut reader, usable) = (ArchiveReader::default(), usable_bytes(directory).map_err(failed)?);
    while let Some(chunk) = timeout(CHUNK_TIMEOUT, chunks.next()).await.map_err(|_| timed_out())? {
        let chunk = chunk?;
        let database = reader.push(&chunk).map_err(|error| damaged(&error))?;
        if let Some(bytes) = reader.preamble().map(|it| it.database_bytes).filter(|bytes| *bytes > usable) {
            let (needed, directory) = (bytes.saturating_mul(2), directory.display());
            let why = format!("the snapshot needs {needed} bytes of free space in {directory}: free some disk space");
            return Err(Failure::untouched(Cause::DiskFull, why));
        }
        file.write_all(database).await.map_err(failed)?;
    }
    let preamble = reader.finish().map_err(|error| damaged(&error))?;
    file.flush().await.map_err(failed)?;
    file.sync_all().await.map_err(failed)?;
    let (database, _) = verify(file.into_std().await).await?;
    let downloaded = Downloaded {
        directory: directory.to_owned(),
        info: serde_json::from_slice(&preamble.info).map_err(|_| damaged(&SnapshotError::Malformed))?,
        files: preamble.files.iter().map(|(path, file)| (path.clone(), file.mode)).collect(),
        revision: database.revision,
        etcd_version: database.version,
    };
    let target = directory.to_owned();
    let written = tokio::task::spawn_blocking(move || write_entries(&preamble, &target)).await;
    written.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(failed)?;
    Ok(downloaded)
}

pub(super) fn write_entries(preamble: &Preamble, directory: &Path) -> io::Result<()> {
    let mut entries = vec![(INFO.to_owned(), 0o600, preamble.info.as_slice())];
    if !preamble.cluster_configuration.is_empty() {
        entries.push((CLUSTER_CONFIGURATION.to_owned(), 0o600, preamble.cluster_configuration.as_slice()));
    }
    entries.extend(preamble.files.iter().map(|(path, it)| (format!("{FILES}{path}"), it.mode, it.content.as_slice())));
    for (name, mode, content) in entries {
        let path = directory.join(name);
        files::make_directory(files::parent_dir(&path), 0o700)?;
        std::fs::write(&path, content)?;
        let file = std::fs::File::open(&path)?;
        file.set_permissions(std::fs::Permissions::from_mode(mode))?;
        file.sync_all()?;
        files::sync_directory(files::parent_dir(&path))?;
    }
    Ok(())
}

fn timed_out() -> Failure {
    Failure::untouched(Cause::TimedOut, "timed out downloading the etcd snapshot")
}

fn damaged(error: &SnapshotError) -> Failure {
    Failure::untouched(Cause::EtcdUnhealthy, format!("{error}: restore another snapshot"))
}

/// Converts a gRPC error. Only those that a retry may fix get [`Cause::Interrupted`].
fn refused(status: &Status) -> Failure {
    let is_transient = matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Cancelled);
    let cause = if is_transient { Cause::Interrupted } else { Cause::PayloadUnreadable };
    Failure::untouched(cause, format!("cannot download the etcd snapshot: {}", status.message()))
}
