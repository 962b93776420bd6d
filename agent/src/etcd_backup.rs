//! The `take-snapshot` job: streams an etcd snapshot into an unlinked temporary file, verifies it,
//! and uploads it to a server. Memory use does not depend on the snapshot's size.

pub(crate) mod bolt;
mod encryption;
mod schedule;
pub(crate) mod upload;

use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use muster_trust::snapshot::{PUBLIC_KEY_FILES, Preamble, public_keys_digest};
use tokio::io::AsyncReadExt as _;
use tokio::time::timeout;

use crate::etcd;
use crate::executor::{Job, JobReporter};
use crate::host::Host;
use crate::kubeadm::Cause;
use crate::report::{Failure, JobResult, Observations};
use crate::simulator::etcd_snapshot;
use upload::SnapshotMetadata;

/// Takes and uploads a snapshot of the etcd on `host`. If `host` is `None`, uploads a fake snapshot
/// for a simulated machine.
pub(crate) async fn take(host: Option<&dyn Host>, job: &Job, reporter: &JobReporter) -> JobResult {
    let limit = job.limit.unwrap_or(Duration::from_millis(job.kind.limit_ms()));
    let work = Box::pin(timeout(limit, copy_and_send(host, job, reporter)));
    match job.stop.run_until_cancelled(work).await {
        None => JobResult::Stopped,
        Some(Ok(Ok(()))) => JobResult::Succeeded(Observations::default()),
        Some(Ok(Err(failure))) => JobResult::Failed(failure),
        Some(Err(_)) => {
            JobResult::Failed(Failure::untouched(Cause::TimedOut, "the etcd snapshot was not uploaded in time"))
        }
    }
}

async fn copy_and_send(host: Option<&dyn Host>, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
    let unwritten = |error: io::Error| {
        Failure::untouched(
            Cause::FilesNotWritten,
            format!("cannot write the snapshot in {}: {error}", job.state_dir.display()),
        )
    };
    let unsent = |why: String| Failure::untouched(Cause::Interrupted, why);
    let upload = reporter.upload().ok_or_else(|| unsent("the agent is not connected to a server".to_owned()))?;
    let (mut file, size_limit) = unnamed_file(&job.state_dir).map_err(unwritten)?;
    let preamble = match host {
        Some(host) => copy(host, file.try_clone().map_err(unwritten)?, size_limit).await?,
        None => file.write_all(&etcd_snapshot::database(1)).map(|()| Preamble::default()).map_err(unwritten)?,
    };
    let check = tokio::task::spawn_blocking(move || {
        let revision = bolt::check(&file)?;
        file.rewind()?;
        Ok((file.metadata()?.len(), revision, file))
    });
    let damaged = |error: io::Error| {
        Failure::untouched(Cause::EtcdUnhealthy, format!("etcd snapshot verification failed: {error}"))
    };
    let (bytes, revision, file) = check.await.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(damaged)?;
    let preamble = Preamble { database_bytes: bytes, ..preamble };
    let (first, trailer) = (preamble.encode(), preamble.trailer());
    let first = first.map_err(|error| Failure::untouched(Cause::InvalidConfiguration, error.to_string()))?;
    let bytes = bytes + (first.len() + trailer.len()) as u64;
    let described = SnapshotMetadata { bytes, revision, simulated: host.is_none() };
    let plain = first.as_slice().chain(tokio::fs::File::from_std(file)).chain(trailer.as_slice());
    upload.send(&job.argument, described, plain).await.map_err(unsent)
}

/// Writes an etcd snapshot of at most `size_limit` bytes to `file`. Returns the extra data needed
/// to restore it: the API server's encryption configuration and digests of the cluster's public
/// keys.
async fn copy(host: &dyn Host, file: File, size_limit: u64) -> Result<Preamble, Failure> {
    let unhealthy = |why: String| Failure::untouched(Cause::EtcdUnhealthy, why);
    let keys = || encryption::read(host).map_err(|why| Failure::untouched(Cause::InvalidConfiguration, why));
    // Require a quorum: a partitioned member would silently return stale data.
    host.etcd_members(true).await.map_err(|error| unhealthy(error.to_string()))?;
    let before = keys()?;
    etcd::snapshot(host, &mut tokio::fs::File::from_std(file), size_limit).await.map_err(unhealthy)?;
    if keys()? != before {
        return Err(Failure::untouched(Cause::Interrupted, "the encryption configuration changed during the snapshot"));
    }
    // A file that cannot be read matches no stored key, so the server warns of it.
    let digest = |name| public_keys_digest(&host.read(&format!("/etc/kubernetes/pki/{name}")).unwrap_or_default());
    Ok(Preamble {
        encryption_configuration: before,
        key_digests: PUBLIC_KEY_FILES.map(digest).into(),
        ..Preamble::default()
    })
}

/// Creates an unlinked temporary file and returns it with its size limit in bytes. The limit is
/// half of the free space, because etcd may use the same disk.
fn unnamed_file(directory: &Path) -> io::Result<(File, u64)> {
    let path = directory.join("snapshot.tmp");
    let file = File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(&path)?;
    std::fs::remove_file(&path)?;
    let disk = rustix::fs::fstatvfs(&file)?;
    Ok((file, disk.f_bavail.saturating_mul(disk.f_frsize) / 2))
}
