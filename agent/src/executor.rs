//! Runs the steps: with stock kubeadm on a machine, or as a rehearsal.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::client::kubelet_signer::KubeletSigner;
use crate::client::upload::Upload;
use crate::host::SharedHost;
use crate::instruction::{JobKind, Key, Payload};
use crate::kubeadm::Kubeadm;
use crate::phase::{Evidence, Mode};
use crate::preflight::{ControlPlane, KUBELET_DOWN, Preflight, Requirements, Standing};
use crate::rehearsal::Rehearsal;
use crate::report::{Ended, Progress};

/// The capacity of the queue to the session. When it is full, output lines are dropped, but results
/// never are.
pub const NEWS_WAITING: usize = 1024;

/// One call, with all that it needs.
#[derive(Debug)]
pub struct Job {
    /// Its name.
    pub key: Key,
    /// The work of the step.
    pub kind: JobKind,
    /// Whether it is run from the start, resumed, or abandoned.
    pub mode: Mode,
    /// Frozen name of the node.
    pub node_name: String,
    /// The cluster's version of Kubernetes, which a rehearsed machine claims to run.
    pub kubernetes_version: String,
    /// The decrypted payload.
    pub payload: Payload,
    /// What the kind needs that is no secret, such as an operator's argument; may be empty.
    pub argument: String,
    /// The path of this attempt's kubeadm configuration, if an earlier step wrote it.
    pub config_path: Option<String>,
    /// From the step; `None`: the default of the kind.
    pub limit: Option<Duration>,
    /// The agent's own directory.
    pub state_dir: PathBuf,
    /// Ends the call early.
    pub stop: CancellationToken,
}

/// What a call reports while it runs and when it has ended.
#[derive(Debug)]
pub enum News {
    /// The call reached another phase, this many milliseconds after it began.
    Progress(Key, Progress, u64),
    /// It printed a line, scrubbed.
    Line(Key, String),
    /// The call ended, this many milliseconds after it began.
    Ended(Key, Ended, u64),
    /// An interrupted call was probed.
    Probed(Evidence),
    /// A job has run the preflight checks.
    Inspected(Box<Preflight>),
}

/// The channel on which a call reports.
#[derive(Debug, Clone)]
pub struct Feed {
    key: Key,
    began: Instant,
    news: mpsc::Sender<News>,
    upload: Option<Arc<Upload>>,
    signer: Option<Arc<dyn KubeletSigner>>,
}

impl Feed {
    /// For the call `key`, which begins now.
    pub fn new(key: Key, news: mpsc::Sender<News>) -> Self {
        Self { key, began: Instant::now(), news, upload: None, signer: None }
    }

    /// The same, for a call that sends a snapshot.
    pub(crate) fn with_upload(self, upload: Option<Upload>) -> Self {
        Self { upload: upload.map(Arc::new), ..self }
    }

    /// Adds the signer for a call that needs the kubelet's client certificate.
    #[must_use]
    pub fn with_signer(self, signer: Option<Arc<dyn KubeletSigner>>) -> Self {
        Self { signer, ..self }
    }

    /// Returns the signer, if a server was connected when the call began.
    pub(crate) fn signer(&self) -> Option<&dyn KubeletSigner> {
        self.signer.as_deref()
    }

    /// The way to a server for a snapshot, if there was one when the call began.
    pub(crate) fn upload(&self) -> Option<&Upload> {
        self.upload.as_deref()
    }

    /// Reports progress. It is dropped if the queue is full; the next report supersedes it.
    pub fn progress(&self, progress: Progress) {
        drop(self.news.try_send(News::Progress(self.key.clone(), progress, self.elapsed_ms())));
    }

    /// Reports a scrubbed line, or drops it if the queue is full.
    pub fn line(&self, line: String) {
        drop(self.news.try_send(News::Line(self.key.clone(), line)));
    }

    /// Hands a fresh preflight report on, so that the server has it before the end of the call.
    pub async fn inspected(&self, report: Preflight) {
        drop(self.news.send(News::Inspected(Box::new(report))).await);
    }

    /// Reports the result.
    pub async fn ended(self, ended: Ended) {
        let elapsed_ms = self.elapsed_ms();
        // The receiver is gone if the agent has ended. The journal then shows the call as
        // unfinished.
        drop(self.news.send(News::Ended(self.key, ended, elapsed_ms)).await);
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// Does the steps.
#[derive(Clone)]
pub enum Executor {
    /// With the machine's own kubeadm.
    Kubeadm(Kubeadm),
    /// With all the same steps and reports, and no kubeadm.
    Rehearsal(Rehearsal),
}

impl Executor {
    /// Stock kubeadm on `host`.
    pub fn kubeadm(host: SharedHost) -> Self {
        Self::Kubeadm(Kubeadm::new(host))
    }

    /// Whether results are rehearsed.
    pub const fn is_rehearsal(&self) -> bool {
        matches!(self, Self::Rehearsal(_))
    }

    /// Sets what the preflight checks go by. `None`: the server has not said it yet.
    pub fn require(&self, requirements: Option<Requirements>) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.require(requirements);
        }
    }

    /// Runs the preflight checks. `kubernetes_version` is the cluster's, once it is known.
    pub async fn preflight(&self, standing: Standing, kubernetes_version: Option<&str>) -> Preflight {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.preflight(standing).await,
            Self::Rehearsal(rehearsal) => rehearsal.preflight(standing.joined, kubernetes_version),
        }
    }

    /// Called when the machine becomes a different node. A rehearsed machine is cleaned here. A
    /// real one must be cleaned by an operator, and its preflight report says so.
    pub fn be_another_node(&self, state_dir: &std::path::Path) {
        if let Self::Rehearsal(rehearsal) = self {
            rehearsal.be_clean(state_dir);
        }
    }

    /// Whether a machine that has joined is still a member, judging by its files.
    pub fn is_member(&self) -> bool {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.is_member(),
            Self::Rehearsal(_) => true,
        }
    }

    /// Whether the kubelet of a machine that has joined does not run. Cheap enough for every few
    /// seconds.
    pub async fn lacks_kubelet(&self) -> bool {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.lacks_kubelet().await,
            Self::Rehearsal(rehearsal) => rehearsal.has_fault(KUBELET_DOWN),
        }
    }

    /// Looks at the control plane of a machine that has joined; empty on a worker. Cheap enough for
    /// every few seconds.
    pub fn control_plane(&self) -> ControlPlane {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.control_plane(),
            Self::Rehearsal(rehearsal) => rehearsal.control_plane(),
        }
    }

    /// Returns the names of this machine's etcd and API server if they fail their readiness checks.
    pub async fn unready_pods(&self) -> Vec<String> {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.unready_pods().await,
            Self::Rehearsal(rehearsal) => Vec::from_iter(rehearsal.has_fault("EtcdNoQuorum").then(|| "etcd".into())),
        }
    }

    /// A number that changes when something is written that the preflight report tells of. Cheap
    /// enough for every few seconds. 0: there is nothing to look at.
    pub fn stamp(&self) -> u64 {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.stamp(),
            Self::Rehearsal(rehearsal) => rehearsal.stamp(),
        }
    }

    /// Notes what kubeadm would drop from the machine's files without leaving a copy.
    pub fn note_files(&self) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.note_authorities();
        }
    }

    /// Whether root runs a kubeadm on the machine, outside of containers.
    pub fn is_kubeadm_at_work(&self) -> bool {
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.is_at_work())
    }

    /// Returns whether a kubeadm or package manager that this agent started is still running.
    pub fn has_critical_child(&self) -> bool {
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.has_critical_child())
    }

    /// Ends the processes that an earlier run left behind, and repairs what a power cut left half
    /// written.
    pub async fn take_over(&self) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.take_over().await;
        }
    }

    /// Gathers evidence about an interrupted call.
    pub async fn evidence(&self, key: &Key, kind: JobKind, node_name: &str, state_dir: &std::path::Path) -> Evidence {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.evidence(node_name).await,
            Self::Rehearsal(rehearsal) => rehearsal.evidence(key, kind, state_dir),
        }
    }

    /// Makes a call.
    pub async fn execute(&self, job: Job, feed: &Feed) -> Ended {
        match self {
            Self::Kubeadm(kubeadm) => kubeadm.execute(job, feed).await,
            Self::Rehearsal(rehearsal) => rehearsal.execute(job, feed).await,
        }
    }

    /// Removes files with credentials.
    pub fn sweep(&self, paths: &[String]) {
        if let Self::Kubeadm(kubeadm) = self {
            kubeadm.sweep(paths);
        }
    }
}
