//! Executes jobs on a real machine.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::api;
use crate::configuration::report::DriftMonitor;
use crate::executor::{Job, JobReporter};
use crate::host::SharedHost;
use crate::instruction::{JobKind, PayloadFile};
use crate::kubeadm::{Cause, Diagnosis, Scrubber, kubelet_certificate, logs, preserved_files};
use crate::maintenance::{reboot, update};
use crate::preflight::Requirements;
use crate::report::{EtcdMembers, Failure, JobResult, Observations};

/// The timeout for quick kubeadm commands, such as `kubeadm config validate`.
pub(super) const SHORT_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// How far back to read component logs when diagnosing a failure, in milliseconds.
pub(super) const LOG_LOOKBACK_MS: u64 = 5 * 60_000;

/// The job executor that runs unmodified kubeadm on a machine.
#[derive(Clone)]
pub struct Kubeadm {
    pub(crate) host: SharedHost,
    /// The cluster's requirements that the preflight checks verify on this machine. `None` until a
    /// Muster server has sent them.
    requirements: Arc<Mutex<Option<Requirements>>>,
    /// Serialises preflight runs. kubeadm's checks bind ports briefly, so concurrent runs could
    /// fail.
    pub(super) checking: Arc<tokio::sync::Mutex<()>>,
    /// Held while images are pulled before a join. A job waits for it, because only one [`ImagePulls`]
    /// can track new images at a time.
    ///
    /// [`ImagePulls`]: super::image_pulls::ImagePulls
    pub(super) prefetching: Arc<tokio::sync::Mutex<()>>,
    /// The cached result of the last check for a reboot required by package updates.
    pub(super) reboot_cache: Arc<reboot::NeedsRestartingCache>,
    /// The state of drift detection, shared by the preflight checks and the update jobs.
    pub(crate) drift: Arc<DriftMonitor>,
}

impl Kubeadm {
    /// Creates an executor for `host`.
    pub fn new(host: SharedHost) -> Self {
        Self {
            host,
            requirements: Arc::default(),
            checking: Arc::default(),
            prefetching: Arc::default(),
            reboot_cache: Arc::default(),
            drift: Arc::default(),
        }
    }

    /// Sets the cluster's requirements that the preflight checks verify. Pass `None` if the server
    /// has not sent any yet.
    pub fn require(&self, requirements: Option<Requirements>) {
        *self.requirements.lock().unwrap_or_else(PoisonError::into_inner) = requirements;
    }

    pub(crate) fn requirements(&self) -> Option<Requirements> {
        self.requirements.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Executes `job`, reporting progress to `reporter`. Cleans up after a partially failed join.
    pub async fn execute(&self, job: Job, reporter: &JobReporter) -> JobResult {
        drop(self.prefetching.lock().await);
        let (host, kind) = (self.host.as_ref(), job.kind);
        if kind.begins_join() || kind == JobKind::Restore {
            crate::virtual_ip::allow(host);
        }
        let outcome = Box::pin(self.dispatch(job, reporter)).await;
        // A snapshot runs beside other jobs. A reboot job is stopped when the machine shuts down.
        let is_concurrent = kind.is_read_only() || kind == JobKind::TakeSnapshot;
        if !(is_concurrent || (kind == JobKind::Reboot && outcome == JobResult::Stopped)) {
            crate::virtual_ip::resume(host);
        }
        outcome
    }

    async fn dispatch(&self, job: Job, reporter: &JobReporter) -> JobResult {
        match job.kind {
            JobKind::Init
            | JobKind::JoinPrepare
            | JobKind::JoinEtcd
            | JobKind::JoinFinish
            | JobKind::JoinWhole
            | JobKind::JoinWorker => Box::pin(self.join(&job, reporter)).await,
            JobKind::WaitReady => self.wait_ready(&job, reporter).await,
            JobKind::Reset => Box::pin(self.reset_on_demand(&job, reporter)).await,
            JobKind::ReconcileControlPlane => Box::pin(self.repair_cas(&job, reporter)).await,
            JobKind::LeaveControlPlane => Box::pin(self.leave_control_plane(&job, reporter)).await,
            JobKind::Decommission => Box::pin(self.decommission(&job, reporter)).await,
            JobKind::CheckVirtualIp => crate::virtual_ip::preflight::run_job(self.host.as_ref(), &job).await,
            JobKind::InstallOs => Box::pin(crate::os_install::run(self, &job, reporter)).await,
            JobKind::Inspect => self.inspect(reporter).await,
            JobKind::RenewCertificates => Box::pin(self.renew_certificates(&job, reporter)).await,
            JobKind::TakeSnapshot => {
                crate::etcd_backup::take(crate::etcd_backup::Source::Host(self.host.as_ref()), &job, reporter).await
            }
            JobKind::Adopt => Box::pin(self.adopt(&job, reporter)).await,
            JobKind::PrepareRestore | JobKind::StopControlPlane | JobKind::Restore => {
                self.restore(&job, reporter).await
            }
            JobKind::DiscardRestore => Box::pin(self.discard_restore(&job, reporter)).await,
            JobKind::RestartKubelet => self.register_again(&job).await,
            JobKind::Reboot => reboot::reboot(self.host.as_ref(), &self.reboot_cache, &job, reporter).await,
            JobKind::InstallSoftware
            | JobKind::CheckUpdate
            | JobKind::PrepareUpdate
            | JobKind::UpgradeEtcd
            | JobKind::UpdateControlPlane
            | JobKind::UpdateKubeconfigs
            | JobKind::RepairControlPlane
            | JobKind::UpdateKubelet => Box::pin(self.upgrade(&job, reporter)).await,
        }
    }

    /// Terminates processes orphaned by an earlier agent run and repairs files left half-written by
    /// a power loss.
    pub async fn take_over(&self) {
        self.host.end_orphans().await;
        crate::virtual_ip::resume(self.host.as_ref());
        match kubelet_certificate::repair(self.host.as_ref()) {
            Ok(None) => {}
            Ok(Some(repaired)) => {
                tracing::warn!("the kubelet's certificate was empty or half written, as after a power cut: {repaired}");
            }
            Err(error) => tracing::error!(%error, "the kubelet's certificate is invalid and could not be repaired"),
        }
        match kubelet_certificate::remove_empty_serving_certificate(self.host.as_ref()) {
            Ok(false) => {}
            Ok(true) => {
                tracing::warn!("deleted the kubelet's empty serving certificate; the kubelet generates a new one")
            }
            Err(error) => tracing::error!(%error, "cannot delete the kubelet's empty serving certificate"),
        }
        if self.host.exists("/etc/kubernetes/kubelet.conf")
            && let Err(error) = kubelet_certificate::enable_rotation(self.host.as_ref())
        {
            tracing::error!(%error, "the kubelet's certificate is not a symlink, so the kubelet cannot renew it");
        }
        update::take_over(self.host.as_ref()).await;
        self.drift.allow_rendering();
    }

    /// Deletes the credential files at `paths`. Failures are only logged.
    pub fn sweep(&self, paths: &[String]) {
        for path in paths {
            if let Err(error) = self.host.remove(path) {
                tracing::error!(%path, %error, "cannot delete a credential file; delete it manually");
            }
        }
    }

    /// Waits for the Node to become Ready. On timeout, adds log excerpts to the failure message,
    /// because the logs explain more than the Node's Ready condition does.
    async fn wait_ready(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let host = self.host.as_ref();
        // The backup remains if the agent crashed at the very end of the join.
        preserved_files::delete_backup(host);
        let since_ms = host.unix_ms().saturating_sub(LOG_LOOKBACK_MS);
        let pulls = self.image_pulls().await;
        let outcome = tokio::select! {
            outcome = api::wait_ready(host, job, reporter) => outcome,
            never = pulls.keep_flushing() => match never {},
        };
        if let Err(error) = pulls.flush().await {
            tracing::debug!(%error, "cannot flush the images that the kubelet has pulled");
        }
        match outcome {
            JobResult::Failed(failure) if failure.cause == Cause::NotReady => {
                let message =
                    logs::explain(host, (&failure.message, 0), since_ms, &Scrubber::default(), reporter).await;
                JobResult::Failed(Failure { message: super::hints::append_hint(failure.cause, &message, 0), ..failure })
            }
            outcome => outcome,
        }
    }

    pub(crate) fn write_atomic(&self, files: &[PayloadFile]) -> Result<(), Diagnosis> {
        for file in files {
            self.host.write_atomic(&file.path, file.mode, &file.content).map_err(|error| Diagnosis {
                cause: Cause::FilesNotWritten,
                message: format!("cannot write {}: {error}", file.path),
                phase: None,
            })?;
        }
        Ok(())
    }
}

pub(crate) fn seen(members: EtcdMembers) -> Observations {
    Observations { members: Some(Box::new(members)), ..Observations::default() }
}

#[cfg(test)]
mod tests;
