//! The jobs that the agent runs on a machine, with one module per feature.
//!
//! This module defines what every job receives and reports. [`kubeadm`] holds what the features
//! share. A feature imports only those that precede it in the `layering` test.

mod artifact;
pub(crate) mod ca_rotation;
mod certificate_renewal;
pub(crate) mod configuration;
pub(crate) mod deadline;
pub(crate) mod etcd_backup;
pub(crate) mod host_settings;
mod install;
pub(crate) mod join;
pub mod kubeadm;
mod kubelet_restart;
pub(crate) mod os_install;
mod os_updates;
mod patch;
pub(crate) mod permissions;
mod preflight;
pub(crate) mod reboot;
mod removal;
mod reset;
mod restore;
pub(crate) mod self_update;
pub(crate) mod snapshot_copy;
pub(crate) mod update;
pub(crate) mod virtual_ip;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use muster_model::{Cause, JobArgument};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::clients::files::FileSource;
use crate::clients::kubelet_signer::KubeletSigner;
use crate::clients::open_copy::{CopyApi, OpenCopy};
use crate::clients::upload::Upload;
use crate::instruction::{JobKind, Key, Mode, Payload};
use crate::preflight::Preflight;
use crate::report::{Evidence, Failure, JobResult, Observations, Progress};

/// The capacity of the queue that carries events from running jobs to the agent's main loop. When
/// the queue is full, output lines are dropped, but job results never are.
pub const JOB_EVENT_CAPACITY: usize = 1024;

/// A job to execute, with all its inputs.
#[derive(Debug)]
pub struct Job {
    /// The job's unique identifier.
    pub key: Key,
    /// The kind of job.
    pub kind: JobKind,
    /// Whether to run the job from the start or, after an interruption, to resume or abandon it.
    pub mode: Mode,
    /// The node's name, which is fixed once assigned.
    pub node_name: String,
    /// The cluster's Kubernetes version. A simulated machine reports it as its own.
    pub kubernetes_version: String,
    /// The decrypted files and secrets that the server sent for this job.
    pub payload: Payload,
    /// The job's non-secret input.
    pub argument: JobArgument,
    /// The path of the kubeadm configuration file, if an earlier step of the join wrote one.
    pub config_path: Option<String>,
    /// The job's timeout, or `None` for the default of its kind.
    pub limit: Option<Duration>,
    /// The agent's state directory.
    pub state_dir: PathBuf,
    /// The token that cancels the job.
    pub stop: CancellationToken,
}

impl Job {
    /// Returns the failure of a job whose kind needs another type of argument.
    pub(crate) fn wrong_argument(&self) -> Failure {
        let (kind, found) = (self.kind, <&str>::from(&self.argument));
        let message = format!("the server sent the wrong type of argument for {kind}: {found}");
        Failure::untouched(Cause::PayloadUnreadable, message)
    }
}

/// An event that a running job sends to the agent's main loop.
#[derive(Debug)]
pub enum JobEvent {
    /// The job made progress. The number is the elapsed time in milliseconds.
    Progress(Key, Progress, u64),
    /// The job printed a line. Secrets are already redacted.
    Line(Key, String),
    /// The job finished. The number is the elapsed time in milliseconds.
    Ended(Key, JobResult, u64),
    /// The agent has finished inspecting the machine to determine how far an interrupted job got.
    Probed(Evidence),
    /// A job has run the preflight checks.
    Inspected(Box<Preflight>),
    /// A job asks for a new session, and for a notification once a server has accepted it.
    Reconnect(oneshot::Sender<()>),
    /// The job has verified an update of the agent, whose trial needs the session to end.
    UpdateStaged(Key),
}

/// The channel on which a job reports its progress, output and result.
#[derive(Debug, Clone)]
pub struct JobReporter {
    key: Key,
    started_at: Instant,
    /// The phase that the job last reported. Empty before the first one.
    phase: watch::Sender<String>,
    events: mpsc::Sender<JobEvent>,
    upload: Option<Arc<Upload>>,
    signer: Option<Arc<dyn KubeletSigner>>,
    file_source: Option<Arc<dyn FileSource>>,
    open_copy: OpenCopy,
    preemption: CancellationToken,
}

impl JobReporter {
    /// Creates the reporter for the job `key` and starts measuring the job's elapsed time.
    pub fn new(key: Key, events: mpsc::Sender<JobEvent>) -> Self {
        let (phase, _) = watch::channel(String::new());
        Self {
            key,
            started_at: Instant::now(),
            phase,
            events,
            upload: None,
            signer: None,
            file_source: None,
            open_copy: OpenCopy::default(),
            preemption: CancellationToken::new(),
        }
    }

    /// Adds the source of the requests for a job that keeps the copy of a snapshot open.
    pub(crate) fn with_open_copy(self, open_copy: OpenCopy) -> Self {
        Self { open_copy, ..self }
    }

    /// Answers a user's requests with `api` until they cease or the copy expires, and returns the job's summary.
    pub(crate) async fn hold_open(&self, api: &dyn CopyApi) -> String {
        self.progress(Progress::Phase("open".to_owned()));
        self.open_copy.hold(&self.key.step, api).await.to_owned()
    }

    /// Returns the token that the session cancels once this job must yield to other work.
    pub(crate) fn preemption(&self) -> CancellationToken {
        self.preemption.clone()
    }

    /// Waits until the job is withdrawn, or another job waits for its optional work.
    pub(crate) async fn preempted(&self) {
        self.preemption.cancelled().await;
    }

    /// Checks whether [`Self::preempted`] would return at once.
    pub(crate) fn is_preempted(&self) -> bool {
        self.preemption.is_cancelled()
    }

    /// Adds the server connection for a job that uploads or downloads an etcd snapshot.
    pub(crate) fn with_upload(self, upload: Option<Upload>) -> Self {
        Self { upload: upload.map(Arc::new), ..self }
    }

    /// Adds the client through which the job requests the kubelet's client certificate from a
    /// server.
    #[must_use]
    pub fn with_signer(self, signer: Option<Arc<dyn KubeletSigner>>) -> Self {
        Self { signer, ..self }
    }

    /// Adds the servers from which the job downloads the files of bundles and OS images.
    pub(crate) fn with_file_source(self, source: Arc<dyn FileSource>) -> Self {
        Self { file_source: Some(source), ..self }
    }

    /// Returns the servers from which the job downloads files, if it runs in a session.
    pub(crate) fn file_source(&self) -> Option<&dyn FileSource> {
        self.file_source.as_deref()
    }

    /// Returns the client that requests kubelet certificates, or `None` if no server was connected
    /// when the job started.
    pub(crate) fn signer(&self) -> Option<&dyn KubeletSigner> {
        self.signer.as_deref()
    }

    /// Returns the connection for etcd snapshots, if a server was connected when the job started.
    pub(crate) fn upload(&self) -> Option<&Upload> {
        self.upload.as_deref()
    }

    /// Reports progress. It is dropped if the queue is full; the next report supersedes it.
    pub fn progress(&self, progress: Progress) {
        if let Progress::Phase(phase) = &progress {
            self.phase.send_replace(phase.clone());
        }
        drop(self.events.try_send(JobEvent::Progress(self.key.clone(), progress, self.elapsed_ms())));
    }

    /// Reports an output line, or drops it if the queue is full. The caller must have redacted
    /// secrets.
    pub fn line(&self, line: String) {
        drop(self.events.try_send(JobEvent::Line(self.key.clone(), line)));
    }

    /// Sends a new preflight report, so that the server receives it before the job's result.
    pub async fn send_preflight(&self, report: Preflight) {
        drop(self.events.send(JobEvent::Inspected(Box::new(report))).await);
    }

    /// Makes the agent replace its session, and waits until a server has accepted the new one. Returns
    /// `false` if the agent runs no session.
    pub(crate) async fn reconnect(&self) -> bool {
        let (notify, accepted) = oneshot::channel();
        self.events.send(JobEvent::Reconnect(notify)).await.is_ok() && accepted.await.is_ok()
    }

    /// Reports the job's result.
    pub async fn ended(self, outcome: JobResult) {
        let elapsed_ms = self.elapsed_ms();
        // The receiver is gone if the agent has exited. The journal then shows the job as
        // unfinished.
        drop(self.events.send(JobEvent::Ended(self.key, outcome, elapsed_ms)).await);
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

pub(crate) fn failed(cause: Cause, message: impl Into<String>) -> JobResult {
    JobResult::Failed(Failure::untouched(cause, message))
}

/// Returns a `map_err` closure that converts a write error for `path` into a job failure.
pub(crate) fn write_failure(path: &str) -> impl Fn(io::Error) -> JobResult {
    move |error| {
        let cause = if error.kind() == io::ErrorKind::StorageFull { Cause::DiskFull } else { Cause::FilesNotWritten };
        failed(cause, format!("cannot write {path}: {error}"))
    }
}

/// Applies the function `words` to the message of `outcome` if it is a failure.
fn map_failure_message(outcome: JobResult, words: impl FnOnce(String) -> String) -> JobResult {
    match outcome {
        JobResult::Failed(failure) => failed(failure.cause, words(failure.message)),
        other => other,
    }
}

pub(crate) fn done(summary: String) -> Observations {
    Observations { summary, ..Observations::default() }
}
