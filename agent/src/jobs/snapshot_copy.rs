//! The job `run-snapshot-copy`, which starts etcd and an API server on a stored etcd snapshot. See
//! docs/clusters/verify-snapshots.md.
//!
//! Both run from the snapshot's images, in [`containers`] that share a network namespace with only a loopback
//! interface. They mount nothing but directories below [`ROOT`], and trust only keys that the job generates.

mod containers;
mod credentials;
mod flags;
mod limits;
mod open;
mod start;
pub(crate) mod trial_start;
mod verify;

use std::io;

use muster_model::job::Effect;
use muster_model::maintenance::trial_start::PHASE;
use muster_model::snapshot_copy::{CopyJob, CopyPurpose};
use muster_model::{Cause, JobArgument};
use serde_json::Value;
use tokio::time::timeout;

use crate::host::Host;
use crate::instruction::{JobKind, Mode};
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{Job, JobReporter, done, etcd_backup, failed};
use crate::report::{Failure, JobResult, Observations, Progress};
use containers::{Container, Runtime};
use limits::Limits;

/// The directory that holds all files of the copy. While it exists, the copy's containers may exist too.
const ROOT: &str = "/var/lib/muster-copy";
/// The unpacked snapshot.
const SNAPSHOT: &str = "/var/lib/muster-copy/snapshot";

/// The reason why a copy has not served its purpose.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CopyError {
    /// The snapshot is damaged, or etcd or the API server rejects its data or settings.
    Failed(String),
    /// The copy could not run, which says nothing about the snapshot.
    Skipped(String),
}

impl CopyError {
    /// Converts the failure of a snapshot's download. A restore would fail alike unless the cause is transient or local.
    pub(crate) fn of_download(failure: Failure) -> Self {
        let is_unusable = matches!(failure.cause, Cause::EtcdUnhealthy | Cause::PayloadUnreadable);
        if is_unusable { Self::Failed(failure.message) } else { Self::Skipped(failure.message) }
    }

    /// Returns the job's result, in which secrets are redacted.
    pub(crate) fn into_result(self, job: &Job) -> JobResult {
        let (cause, why) = match self {
            Self::Failed(why) => (Cause::CopyFailed, why),
            Self::Skipped(why) => (Cause::PreflightFailed, why),
        };
        failed(cause, Scrubber::new(&job.payload.scrub).foreign_line(&why))
    }
}

impl From<io::Error> for CopyError {
    fn from(error: io::Error) -> Self {
        Self::Skipped(format!("cannot prepare the copy in {ROOT}: {error}"))
    }
}

/// What an API server starts with.
struct ApiServerSettings {
    /// Its static Pod manifest.
    pod: Value,
    /// The directory below [`ROOT`] that holds the files of the Pod's hostPath volumes, at their host paths.
    files: String,
}

/// A running job whose etcd serves the snapshot.
struct SnapshotCopy<'a> {
    kubeadm: &'a Kubeadm,
    job: &'a Job,
    reporter: &'a JobReporter,
    runtime: &'a Runtime,
    limits: Limits,
    etcd: Container,
}

impl Kubeadm {
    /// Runs a `run-snapshot-copy` job, and removes its containers and files however it ends.
    pub(crate) async fn run_snapshot_copy(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let JobArgument::SnapshotCopy(argument) = &job.argument else { return JobResult::Failed(job.wrong_argument()) };
        let (_running, runtime) = (self.snapshot_copy.lock().await, Runtime::of(self).await);
        let work = timeout(argument.limit(), Box::pin(self.start_and_serve(job, reporter, argument, &runtime)));
        let outcome = job.stop.run_until_cancelled(work).await;
        if let Err(why) = Box::pin(remove(self.host.as_ref(), &runtime)).await {
            reporter.line(format!("warning: {why}"));
        }
        match outcome {
            None => JobResult::Stopped,
            Some(Ok(Ok(summary))) => {
                JobResult::Succeeded(Observations { effect: Some(Effect::SnapshotCopy), ..done(summary) })
            }
            Some(Ok(Err(error))) => error.into_result(job),
            Some(Err(_)) => {
                let minutes = argument.limit().as_secs().div_ceil(60);
                failed(Cause::TimedOut, format!("the copy exceeded its time limit of {minutes} min"))
            }
        }
    }

    /// Removes what a copy has left behind because the agent was killed, the machine lost power, or the container
    /// runtime was down. Leaves a running copy alone.
    pub(crate) async fn remove_snapshot_copy(&self) {
        let Ok(_removing) = self.snapshot_copy.try_lock() else { return };
        if self.host.exists(ROOT)
            && let Err(why) = Box::pin(remove(self.host.as_ref(), &Runtime::of(self).await)).await
        {
            tracing::error!(%why, "cannot remove the copy of an etcd snapshot");
        }
    }

    async fn start_and_serve(
        &self,
        job: &Job,
        reporter: &JobReporter,
        argument: &CopyJob,
        runtime: &Runtime,
    ) -> Result<String, CopyError> {
        // The copy may be what made the machine restart.
        if job.mode != Mode::Fresh {
            return Err(CopyError::Skipped("the agent or its machine restarted while the copy ran".to_owned()));
        }
        let host = self.host.as_ref();
        Box::pin(remove(host, runtime)).await.map_err(CopyError::Skipped)?;
        let limits = Limits::of_machine(host, argument.bytes).map_err(CopyError::Skipped)?;
        host.make_private_dir(ROOT)?;
        reporter.progress(Progress::Phase("download".to_owned()));
        let snapshot = Box::pin(etcd_backup::download(job, reporter, &host.real_path(SNAPSHOT))).await;
        let snapshot = snapshot.map_err(CopyError::of_download)?;
        reporter.progress(Progress::Phase("etcd".to_owned()));
        let etcd = Box::pin(start::etcd(self, runtime, reporter, &snapshot, limits)).await?;
        let copy = SnapshotCopy { kubeadm: self, job, reporter, runtime, limits, etcd };
        tokio::select! {
            // An API server fails without its etcd.
            biased;
            error = copy.etcd.exited() => Err(error),
            outcome = Box::pin(copy.serve(argument.purpose)) => outcome,
        }
    }
}

impl SnapshotCopy<'_> {
    /// Does what the job was started for, and returns its summary.
    async fn serve(&self, purpose: CopyPurpose) -> Result<String, CopyError> {
        match purpose {
            CopyPurpose::Drill => Box::pin(self.drill()).await,
            CopyPurpose::Open => Box::pin(self.open()).await,
        }
    }

    fn phase(&self, word: &str) {
        tracing::info!(step = %self.job.key, phase = word, "snapshot copy");
        let word = if self.job.kind == JobKind::PrepareUpdate { PHASE } else { word };
        self.reporter.progress(Progress::Phase(word.to_owned()));
    }
}

/// Removes the copy's containers and files. Keeps the empty [`ROOT`] if a container may be left, so that
/// [`Kubeadm::remove_snapshot_copy`] tries again.
async fn remove(host: &dyn Host, runtime: &Runtime) -> Result<(), String> {
    if !host.exists(ROOT) {
        return Ok(());
    }
    let removed = Box::pin(runtime.remove(&containers::NAMES)).await;
    let undeleted = |error: io::Error| format!("cannot delete {ROOT}: {error}");
    for entry in host.entries(ROOT).map_err(undeleted)? {
        host.remove_all(&format!("{ROOT}/{}", entry.name)).map_err(undeleted)?;
    }
    removed?;
    host.remove_all(ROOT).map_err(undeleted)
}
