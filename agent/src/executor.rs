//! Runs jobs, either with stock kubeadm or in simulation.

mod dispatch;
#[cfg(feature = "simulator")]
pub mod simulator;

use std::path::Path;
use std::sync::Arc;

use tokio::sync::mpsc;

use crate::clients::SharedHost;
use crate::instruction::{JobKind, Key};
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::existing_node::CA_FILE;
use crate::jobs::{Job, JobReporter};
use crate::preflight::{ControlPlane, Finding, JoinProgress, KUBELET_DOWN, Preflight, Requirements, kubelet_down};
use crate::report::{Evidence, JobResult};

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

    /// Returns a report with the key revisions and the generation that the machine has applied. It runs no check.
    pub(crate) fn applied_revisions(&self) -> Preflight {
        match self {
            Self::Kubeadm(kubeadm) => {
                let mut report = Preflight::default();
                kubeadm.add_revisions_to(&mut report);
                report
            }
            Self::Simulated(machine) => machine.preflight(true, None),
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
        matches!(self, Self::Kubeadm(kubeadm) if kubeadm.host.written_ms(CA_FILE) > since_ms)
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

    /// Returns the preflight warning about a kubelet that is down. Only then does it read the journal.
    pub(crate) async fn kubelet_finding(&self) -> Option<Finding> {
        match self {
            Self::Kubeadm(kubeadm) => Box::pin(kubeadm.kubelet_finding()).await,
            Self::Simulated(machine) => machine.has_fault(KUBELET_DOWN).then(kubelet_down),
        }
    }

    /// Checks whether a joined node's last report no longer describes its operating system.
    pub(crate) async fn has_host_changed(&self) -> bool {
        match self {
            Self::Kubeadm(kubeadm) => Box::pin(kubeadm.has_host_changed()).await,
            Self::Simulated(_) => false,
        }
    }

    /// Removes the containers of a snapshot's copy whose job could not do that.
    pub(crate) async fn remove_snapshot_copy(&self) {
        if let Self::Kubeadm(kubeadm) = self {
            Box::pin(kubeadm.remove_snapshot_copy()).await;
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
