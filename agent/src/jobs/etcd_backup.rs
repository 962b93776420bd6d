//! The `take-snapshot` job, and the [`download()`] of a snapshot for a restore. The job copies etcd's
//! database into an unlinked temporary file, verifies it, and uploads it to a server together with
//! the control plane's files. Memory use does not depend on the database's size.

pub(crate) mod bolt;
mod cluster_configuration;
mod download;
mod files;
mod local;
mod salvage;
#[cfg(feature = "simulator")]
mod simulated;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Seek as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use muster_model::etcd::DataIdentity;
use muster_model::restore::{SnapshotInfo, SnapshotJob};
use muster_model::{Cause, JobArgument};
use muster_trust::snapshot::Preamble;
use serde_json::json;
use tokio::io::AsyncReadExt as _;

use crate::clients::upload::SnapshotMetadata;
use crate::clients::{ClusterHost, api, etcd};
use crate::host::Host;
use crate::host::static_pods::{API, ETCD};
use crate::jobs::configuration::manifest;
use crate::jobs::deadline::Deadline;
use crate::jobs::{Job, JobReporter};
use crate::report::{Failure, JobResult, Observations};
use files::Files;

pub(crate) use download::{Downloaded, download};
pub(crate) use files::files_named_by;
pub(crate) use local::take_locally;

/// The machine whose etcd is copied.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    /// A real control plane.
    Host(&'a dyn ClusterHost),
    /// A simulated control plane that runs this Kubernetes version. Its snapshot is fake.
    #[cfg(feature = "simulator")]
    Simulated(&'a str),
}

/// Takes and uploads a snapshot of the etcd on `source`.
pub(crate) async fn take(source: Source<'_>, job: &Job, reporter: &JobReporter) -> JobResult {
    let work = Box::pin(async { copy_and_send(source, job, reporter).await.map_err(JobResult::Failed) });
    let work = Deadline::of(job, reporter).interrupt("copying and uploading the etcd snapshot", work);
    match job.stop.run_until_cancelled(work).await {
        None => JobResult::Stopped,
        Some(Ok(())) => JobResult::Succeeded(Observations::default()),
        Some(Err(outcome)) => outcome,
    }
}

async fn copy_and_send(source: Source<'_>, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
    let unsent = |why: String| Failure::untouched(Cause::Interrupted, why);
    let upload = reporter.upload().ok_or_else(|| unsent("the agent is not connected to a server".to_owned()))?;
    let JobArgument::Snapshot(SnapshotJob { id, without_quorum }) = &job.argument else {
        return Err(job.wrong_argument());
    };
    let (preamble, file) = match source {
        Source::Host(host) => Box::pin(capture(host, &job.node_name, &job.state_dir, *without_quorum)).await?,
        #[cfg(feature = "simulator")]
        Source::Simulated(version) => {
            simulated::snapshot(job, version).map_err(|error| unwritten(&job.state_dir, &error))?
        }
    };
    let (first, trailer) = (preamble.encode().map_err(|error| invalid(error.to_string()))?, preamble.trailer());
    let bytes = preamble.database_bytes + (first.len() + trailer.len()) as u64;
    let described = SnapshotMetadata { bytes, simulated: !matches!(source, Source::Host(_)) };
    let plain = first.as_slice().chain(tokio::fs::File::from_std(file)).chain(trailer.as_slice());
    upload.send(id, described, plain).await.map_err(unsent)
}

/// Copies and verifies etcd's database, and collects everything else that a restore needs. Returns
/// the database as a temporary file in `state_dir`, positioned at its start.
async fn capture(
    host: &dyn ClusterHost,
    node_name: &str,
    state_dir: &Path,
    without_quorum: bool,
) -> Result<(Preamble, File), Failure> {
    let access = etcd::Access::find(host).map_err(|error| invalid(error.to_string()))?;
    if without_quorum && !access.is_static_pod {
        return Err(invalid("an external etcd is copied only while it has a quorum".to_owned()));
    }
    let files = files::collect(host).map_err(invalid)?;
    let (file, size_limit) = unnamed_file(state_dir).map_err(|error| unwritten(state_dir, &error))?;
    let copied = if without_quorum {
        salvage::copy(host, &files::pod(&files, ETCD), &file, size_limit).await
    } else if access.is_static_pod {
        copy_with_quorum(host, &file, size_limit).await
    } else {
        copy_through_api(host, &file, size_limit).await
    };
    copied.map_err(|why| Failure::untouched(Cause::EtcdUnhealthy, why))?;
    // The database must match the files, above all the keys that encrypt its Secrets.
    if files::collect(host).map_err(invalid)? != files {
        return Err(Failure::untouched(Cause::Interrupted, "the control plane's files changed during the snapshot"));
    }
    let (database, file) = verify(file).await?;
    let configuration = cluster_configuration::find(host, &database.kubeadm_config).await;
    let mut info = SnapshotInfo { node_name: node_name.to_owned(), ..describe(&files, &database) };
    // A member without quorum may not answer, and its report would have no cluster ID.
    if !without_quorum && let Ok(report) = host.etcd_report().await {
        report.cluster_id().unwrap_or_default().clone_into(&mut info.identity.etcd_cluster_id);
        // An external etcd has no image, and a database before etcd 3.6 records no version.
        if info.etcd_version.is_empty() {
            info.etcd_version = report.members.into_iter().find_map(|it| it.status).unwrap_or_default().version;
        }
    }
    if info.kubernetes_version.is_empty() {
        info.kubernetes_version = api::text(&configuration["kubernetesVersion"]);
    }
    let cluster_configuration = cluster_configuration::render(configuration, &info.kubernetes_version);
    let info = json!(info).to_string().into_bytes();
    Ok((Preamble { info, cluster_configuration, files, database_bytes: database.bytes }, file))
}

async fn copy_with_quorum(host: &dyn ClusterHost, file: &File, size_limit: u64) -> Result<(), String> {
    // A partitioned member would silently return stale data.
    host.etcd_members(true).await.map_err(|error| error.to_string())?;
    copy_through_api(host, file, size_limit).await
}

async fn copy_through_api(host: &dyn Host, file: &File, size_limit: u64) -> Result<(), String> {
    let file = file.try_clone().map_err(|error| format!("cannot open the snapshot's temporary file: {error}"))?;
    etcd::snapshot(host, &mut tokio::fs::File::from_std(file), size_limit).await
}

/// Verifies the etcd snapshot in `file`, and returns the file positioned at its start.
async fn verify(mut file: File) -> Result<(bolt::Database, File), Failure> {
    let check = tokio::task::spawn_blocking(move || {
        let database = bolt::check(&file)?;
        file.rewind().map(|()| (database, file))
    });
    let checked: io::Result<_> = check.await.unwrap_or_else(|error| Err(io::Error::other(error)));
    checked.map_err(|error| {
        Failure::untouched(Cause::EtcdUnhealthy, format!("etcd snapshot verification failed: {error}"))
    })
}

/// Returns the address and versions in the static Pod manifests, and the database's revision. The
/// Kubernetes version is empty if the API server's image tag is not a version.
fn describe(files: &Files, database: &bolt::Database) -> SnapshotInfo {
    let [api, etcd] = [API, ETCD].map(|pod| files::pod(files, pod));
    let version = |pod: &serde_json::Value| image_version(pod["spec"]["containers"][0]["image"].as_str()?);
    // The database records only the minor version. During an upgrade, it is older than the image.
    let minor = database.version.rsplit_once('.').map(|(minor, _)| format!("{minor}.")).unwrap_or_default();
    SnapshotInfo {
        node_name: String::new(),
        address: manifest::flag(&api, "advertise-address").unwrap_or_default().to_owned(),
        kubernetes_version: version(&api).map(|version| format!("v{version}")).unwrap_or_default(),
        etcd_version: version(&etcd).filter(|it| it.starts_with(&minor)).unwrap_or_else(|| database.version.clone()),
        revision: database.revision,
        identity: DataIdentity {
            kube_system_uid: cluster_configuration::uid(&database.kube_system).unwrap_or_default(),
            etcd_cluster_id: String::new(),
        },
    }
}

/// Returns the `MAJOR.MINOR.PATCH` at the start of an image's tag, such as `3.6.5` for `etcd:3.6.5-0`.
fn image_version(image: &str) -> Option<String> {
    let (_, tag) = image.split('@').next()?.rsplit('/').next()?.split_once(':')?;
    let version = tag.trim_start_matches('v').split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
    muster_model::release::parse_version(version).map(|version| version.to_string())
}

fn invalid(why: String) -> Failure {
    Failure::untouched(Cause::InvalidConfiguration, why)
}

fn unwritten(directory: &Path, error: &io::Error) -> Failure {
    Failure::untouched(Cause::FilesNotWritten, format!("cannot write the snapshot in {}: {error}", directory.display()))
}

/// Returns the number of bytes that a snapshot may use in `directory`: half of the free space,
/// because etcd may use the same disk.
fn usable_bytes(directory: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(directory)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize) / 2)
}

/// Creates an unlinked temporary file and returns it with its size limit in bytes.
fn unnamed_file(directory: &Path) -> io::Result<(File, u64)> {
    let path = directory.join("snapshot.tmp");
    let file = File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(&path)?;
    std::fs::remove_file(&path)?;
    Ok((file, usable_bytes(directory)?))
}
