//! Runs jobs, either with stock kubeadm or in simulation.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::artifact::FileSource;
use crate::client::kubelet_signer::KubeletSigner;
use crate::etcd_backup::upload::Upload;
use crate::host::SharedHost;
use crate::instruction::{JobKind, Key, Payload};
use crate::kubeadm::Kubeadm;
use crate::phase::{Evidence, Mode};
use crate::preflight::{ControlPlane, JoinProgress, KUBELET_DOWN, Preflight, Requirements};
use crate::report::{JobResult, Progress};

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
    /// A non-secret argument whose meaning depends on the job kind. May be empty.
    pub argument: String,
    /// The path of the kubeadm configuration file, if an earlier step of the join wrote one.
    pub config_path: Option<String>,
    /// The job's timeout, or `None` for the default of its kind.
    pub limit: Option<Duration>,
    /// The agent's state directory.
    pub state_dir: PathBuf,
    /// The token that cancels the job.
    pub stop: CancellationToken,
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
}

/// The channel on which a job reports its progress, output and result.
#[derive(Debug, Clone)]
pub struct JobReporter {
    key: Key,
    started_at: Instant,
    events: mpsc::Sender<JobEvent>,
    upload: Option<Arc<Upload>>,
    signer: Option<Arc<dyn KubeletSigner>>,
    file_source: Option<Arc<dyn FileSource>>,
}

impl JobReporter {
    /// Creates the reporter for the job `key` and starts measuring the job's elapsed time.
    pub fn new(key: Key, events: mpsc::Sender<JobEvent>) -> Self {
        Self { key, started_at: Instant::now(), events, upload: None, signer: None, file_source: None }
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

/// A simulated machine that runs jobs without invoking kubeadm. For the undocumented methods, see
/// the [`Executor`] methods of the same name.
#[allow(missing_docs, reason = "documented on `Executor`")]
#[async_trait::async_trait]
pub trait SimulatedMachine: Send + Sync {
    /// Checks whether the fault `name` is currently injected.
    fn has_fault(&self, name: &str) -> bool;
    /// Returns the injected faults of the simulated cluster, separated by spaces.
    fn cluster_faults(&self) -> String;
    /// Resets the simulated machine to its state before it joined a cluster.
    fn clean(&self, state_dir: &Path);
    fn preflight(&self, joined: bool, kubernetes_version: Option<&str>) -> Preflight;
    fn control_plane(&self) -> ControlPlane;
    fn stamp(&self) -> u64;
    fn evidence(&self, key: &Key, kind: JobKind, state_dir: &Path) -> Evidence;
    async fn execute(&self, job: Job, reporter: &JobReporter) -> JobResult;
}

/// The backend that runs jobs.
#[derive(Clone)]
pub enum Executor {
    /// Runs the machine's own kubeadm.
    Kubeadm(Kubeadm),
    /// Simulates kubeadm, with the same steps and reports.
    Simulated(Arc<dyn SimulatedMachine>),
}

impl Executor {
    /// Creates an executor that runs stock kubeadm on `host`.
    pub fn kubeadm(host: SharedHost) -> Self {
        Self::Kubeadm(Kubeadm::new(host))
    }

    /// Returns whether jobs are simulated.
    pub const fn is_simulated(&self) -> bool {
        matches!(self, Self::Simulated(_))
    }

    /// Sets the cluster-specific requirements that the preflight checks test this machine against.
    /// Pass `None` if the server has not sent any yet.
    pub fn require(&self, requirements: Option<Requirements>) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.require(requirements);
        }
    }

    /// Runs the preflight checks. `kubernetes_version` is the cluster's version, if known.
    pub async fn preflight(&self, progress: JoinProgress, kubernetes_version: Option<&str>) -> Preflight {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.preflight(progress).await,
            Self::Simulated(machine) => machine.preflight(progress.joined, kubernetes_version),
        }
    }

    /// Resets a simulated machine, so that it can join again under a new node ID. Does nothing on a
    /// real machine, which an administrator must reset.
    pub fn prepare_for_new_node(&self, state_dir: &Path) {
        if let Self::Simulated(machine) = self {
            machine.clean(state_dir);
        }
    }

    /// Checks whether kubeadm has joined this machine to a cluster after `since_ms`, in Unix
    /// milliseconds. A join writes the cluster's CA certificate, and renewals and upgrades do not.
    pub fn has_joined_since(&self, since_ms: u64) -> bool {
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.host.written_ms(crate::kubeadm::adopt::CA_FILE) > since_ms)
    }

    /// Stops the control plane that this machine ran as the node `id`, and moves its data aside.
    /// Returns a summary.
    ///
    /// # Errors
    /// Returns a message if a component does not stop or a file cannot be moved.
    pub async fn stop_superseded(&self, id: &str, state_dir: &Path) -> Result<String, String> {
        match self {
            Self::Kubeadm(kubeadm) => {
                let name = format!("superseded-{}", id.replace('/', "-"));
                // No session exists, so the output is discarded.
                let reporter = JobReporter::new(Key { attempt: 0, step: name.clone() }, mpsc::channel(1).0);
                kubeadm.stop_control_plane(&name, &reporter).await.map_err(|outcome| match outcome {
                    JobResult::Failed(failure) => failure.message,
                    _ => "the agent is stopping".to_owned(),
                })
            }
            Self::Simulated(machine) => {
                machine.clean(state_dir);
                Ok("simulated: stopped the control plane".to_owned())
            }
        }
    }

    /// Checks from local files whether a joined machine is still a cluster member.
    pub fn is_member(&self) -> bool {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.is_member(),
            Self::Simulated(_) => true,
        }
    }

    /// Checks whether the kubelet of a joined machine is down. Cheap enough to call every few
    /// seconds.
    pub async fn is_kubelet_down(&self) -> bool {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.is_kubelet_down().await,
            Self::Simulated(machine) => machine.has_fault(KUBELET_DOWN),
        }
    }

    /// Returns the control plane's certificate expiry dates and stopped Pods; both are empty on a
    /// worker. Cheap enough to call every few seconds.
    pub fn control_plane(&self) -> ControlPlane {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.control_plane(),
            Self::Simulated(machine) => machine.control_plane(),
        }
    }

    /// Returns the names of this machine's control plane Pods that are not ready. Only etcd and the
    /// API server are checked.
    pub async fn unready_pods(&self) -> Vec<String> {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.unready_pods().await,
            Self::Simulated(machine) => Vec::from_iter(machine.has_fault("EtcdNoQuorum").then(|| "etcd".into())),
        }
    }

    /// Returns a hash for detecting changes to the files that the preflight checks read. Returns 0
    /// if there are no such files. Cheap enough to call every few seconds.
    pub fn stamp(&self) -> u64 {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.stamp(),
            Self::Simulated(machine) => machine.stamp(),
        }
    }

    /// Records the CA bundles in the machine's kubeconfigs, so that they can be restored if kubeadm
    /// drops a CA.
    pub fn record_ca_files(&self) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.record_ca_bundles();
        }
    }

    /// Checks whether a kubeadm process is running as root on the host, outside containers.
    pub fn is_kubeadm_running(&self) -> bool {
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.is_kubeadm_running())
    }

    /// Returns whether the agent has a running kubeadm or package manager child process.
    pub fn has_critical_child(&self) -> bool {
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.has_critical_child())
    }

    /// Terminates processes left by an earlier run of the agent, and repairs files that a power
    /// loss left half-written.
    pub async fn take_over(&self) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.take_over().await;
        }
    }

    /// Inspects the machine to determine how far an interrupted job got.
    pub async fn evidence(&self, key: &Key, kind: JobKind, node_name: &str, state_dir: &Path) -> Evidence {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.evidence(node_name).await,
            Self::Simulated(machine) => machine.evidence(key, kind, state_dir),
        }
    }

    /// Runs a job to completion, reporting its progress to `reporter`.
    pub async fn execute(&self, job: Job, reporter: &JobReporter) -> JobResult {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.execute(job, reporter).await,
            Self::Simulated(machine) => machine.execute(job, reporter).await,
        }
    }

    /// Deletes the temporary credential files at `paths`.
    pub fn sweep(&self, paths: &[String]) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.sweep(paths);
        }
    }
}
