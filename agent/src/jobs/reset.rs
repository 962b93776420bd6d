//! Returns a machine to its state before the join. Only this module runs `kubeadm reset`, and only
//! after [`guard`] has verified that a reset is safe.

mod etcd_data;
mod guard;
pub(super) mod pod_network;
pub(super) mod preserved_files;

use std::io;
use std::time::Duration;

use muster_model::Cause;
use muster_model::job::{JobArgument, RemovalMode};

use crate::host::commands;
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::call::{self, CallOutcome};
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::kubeadm::runtime::listening_sockets;
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{Job, JobReporter, configuration, done, virtual_ip};
use crate::report::{Failure, JobResult, Progress};
use guard::{ResetProof, Unproven};

/// The timeout for `kubeadm reset`, which waits for the runtime to remove Pods.
const RESET_LIMIT: Duration = Duration::from_secs(5 * 60);

/// An error that prevented a complete reset.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResetError {
    #[error("the machine was not reset, because its etcd member may be a voter: {why}. {advice}")]
    Refused { why: String, advice: &'static str },
    #[error("the reset stopped, because the files to preserve could not be backed up or restored: {0}")]
    Files(#[from] io::Error),
    #[error("`kubeadm reset` failed: see `muster logs`, or run `muster-agent reset` on the machine")]
    Kubeadm,
    #[error("files remain after `kubeadm reset`: {0}")]
    Leftovers(String),
    #[error("the machine was not reset, because it may still hold the virtual IP: {0}")]
    VirtualIp(String),
}

impl From<Unproven> for ResetError {
    fn from(unproven: Unproven) -> Self {
        Self::Refused { why: unproven.to_string(), advice: unproven.advice() }
    }
}

impl Kubeadm {
    /// Resets the machine if that is known to be safe, or if a user has forced the reset. Returns a
    /// message suffix that says where etcd's data was backed up, or an empty string if there is no
    /// backup.
    pub(super) async fn undo(
        &self,
        job: &Job,
        scrubber: &Scrubber,
        reporter: &JobReporter,
    ) -> Result<String, ResetError> {
        reporter.progress(Progress::Phase("reset".to_owned()));
        let proof = self.prove_reset_safe(job, reporter).await?;
        if let Some(user) = proof.confirmed_by() {
            etcd_data::audit(self.host.as_ref(), user)?;
            tracing::warn!(user, "forcing a reset without removing the etcd member");
        }
        let mut backups = Vec::new();
        let mut outcome = self.reset(&proof, job, scrubber, reporter, &mut backups).await;
        // A process left by an interrupted command may write files again during the first reset.
        if outcome.is_err() && !job.stop.is_cancelled() {
            outcome = self.reset(&proof, job, scrubber, reporter, &mut backups).await;
        }
        let moved = (!backups.is_empty()).then(|| format!("; etcd's data was moved to {}", backups.join(", ")));
        outcome.map(|()| moved.unwrap_or_default())
    }

    async fn reset(
        &self,
        proof: &ResetProof,
        job: &Job,
        scrubber: &Scrubber,
        reporter: &JobReporter,
        backups: &mut Vec<String>,
    ) -> Result<(), ResetError> {
        let (host, local) = (self.host.as_ref(), self.local_member());
        let mut written = configuration::delivered_files(host);
        written.extend(job.payload.files.iter().map(|file| file.path.clone()));
        Box::pin(virtual_ip::remove(host)).await.map_err(ResetError::VirtualIp)?;
        preserved_files::before_reset(host, &written)?;
        etcd_data::detach(host, &local, proof)?;
        let end = call::kubeadm(host, self.reset_arguments().await, RESET_LIMIT, &job.stop, scrubber, reporter).await;
        self.sweep(&written);
        let disposed = (end == CallOutcome::Done).then(|| etcd_data::dispose(host, &local, proof));
        let left = self.traces();
        let removed = if end == CallOutcome::Done {
            configuration::remove(host).and_then(|()| super::kubeadm::resolver::remove(host))
        } else {
            Ok(())
        };
        preserved_files::restore(host)?;
        removed?;
        backups.extend(disposed.ok_or(ResetError::Kubeadm)??);
        if !left.is_empty() {
            return Err(ResetError::Leftovers(left.join(", ")));
        }
        preserved_files::delete_backup(host);
        if job.kind.is_join_call() {
            pod_network::delete_record(host);
        }
        Ok(())
    }

    async fn reset_arguments(&self) -> Vec<String> {
        // This phase deletes etcd's data even if it could not remove the member.
        let mut arguments = ["reset", "-f", "--skip-phases=remove-etcd-member"].map(str::to_owned).to_vec();
        // kubeadm refuses to choose among several runtimes, and detects only well-known sockets.
        let named = self.requirements().map(|requirements| requirements.cri_socket).filter(|socket| !socket.is_empty());
        let found = listening_sockets(self.host.as_ref()).await;
        let chosen = named.or_else(|| found.first().filter(|_| found.len() > 1).map(|socket| (*socket).to_owned()));
        arguments.extend(chosen.map(|socket| format!("--cri-socket=unix://{socket}")));
        arguments
    }

    /// Removes this machine's etcd member, and verifies with another member that it is gone.
    pub(crate) async fn remove_own_member(&self, job: &Job, reporter: &JobReporter) -> Result<(), String> {
        self.prove_reset_safe(job, reporter).await.map(drop).map_err(|unproven| unproven.to_string())
    }

    /// Fails if the cluster's etcd is external and this machine runs one of its members. Muster
    /// cannot check that etcd's quorum.
    pub(crate) fn check_no_external_member(&self, job: &Job) -> Result<(), JobResult> {
        if job.argument != JobArgument::Removal(RemovalMode::ExternalEtcd) || !self.local_member().exists() {
            return Ok(());
        }
        let message = "this machine has a member of the cluster's external etcd: remove that member and its data \
                       directory with your etcd tooling, then repeat the removal";
        Err(JobResult::Failed(Failure::untouched(Cause::EtcdUnhealthy, message)))
    }

    /// Resets a machine that is removed from its cluster, and deletes its Pod network's state.
    pub(crate) async fn decommission(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        if let Err(outcome) = self.check_no_external_member(job) {
            return outcome;
        }
        let _files = self.drift.files.lock().await;
        if let Err(outcome) = Deadline::of(job, reporter).check_before("resetting the machine") {
            return outcome;
        }
        // The runtime needs the plugin's configuration to remove the Pods, so the reset comes first.
        let reset = Box::pin(self.reset_on_demand(job, reporter)).await;
        let JobResult::Succeeded(mut seen) = reset else { return reset };
        // A kubelet that was restarted during the reset still has its credentials, and would register again.
        commands::output(self.host.as_ref(), "systemctl", &["stop", "kubelet"]).await;
        reporter.progress(Progress::Phase("network".to_owned()));
        let left = Box::pin(self.clean_pod_network(reporter)).await;
        seen.summary = [seen.summary, left].into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("; ");
        // A power cut must not bring back the files of a cluster that no longer knows the machine.
        match self.host.sync_dirs(&["/etc/kubernetes", "/etc/cni", "/var/lib/kubelet", "/var/lib/cni", ETCD_DIR]) {
            Ok(()) => {
                pod_network::delete_record(self.host.as_ref());
                JobResult::Succeeded(seen)
            }
            Err(error) => {
                JobResult::Failed(Failure::unclean(Cause::ResetFailed, format!("cannot flush the disks: {error}")))
            }
        }
    }

    pub(crate) async fn reset_on_demand(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        if !self.host.has_program("kubeadm") {
            let message = "cannot reset this machine: kubeadm is not installed";
            return JobResult::Failed(Failure {
                clean: self.traces().is_empty(),
                ..Failure::untouched(Cause::KubeadmMissing, message)
            });
        }
        match self.undo(job, &Scrubber::new(&job.payload.scrub), reporter).await {
            Ok(moved) => JobResult::Succeeded(done(moved.trim_start_matches("; ").to_owned())),
            Err(_) if job.stop.is_cancelled() => JobResult::Stopped,
            Err(error) => JobResult::Failed(Failure::unclean(Cause::ResetFailed, error.to_string())),
        }
    }
}
