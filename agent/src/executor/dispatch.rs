//! Passes each job on a real machine to its feature, and cleans up after an earlier run of the agent.

use muster_model::{Cause, JobArgument};

use crate::host::Host;
use crate::host::static_pods::PODS;
use crate::instruction::{JobKind, Mode};
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::{Kubeadm, cni_state, kubelet_certificate, resolver};
use crate::jobs::virtual_ip::{self, preflight};
use crate::jobs::{Job, JobReporter, etcd_backup, failed, host_settings, os_install, permissions, update};
use crate::report::{JobResult, Observations};

/// Returns the IDs of the static Pods' processes. Returns `None` on a worker, and if a Pod has no process.
fn control_plane_processes(host: &dyn Host) -> Option<Vec<i32>> {
    let pods = PODS.into_iter().filter(|pod| host.exists(&pod.manifest()));
    pods.map(|pod| Some(pod.process(host)?.pid)).collect::<Option<Vec<i32>>>().filter(|pids| !pids.is_empty())
}

impl Kubeadm {
    /// Executes `job`, reporting progress to `reporter`. Cleans up after a partially failed join.
    pub async fn execute(&self, job: Job, reporter: &JobReporter) -> JobResult {
        drop(self.prefetching.lock().await);
        let (host, kind) = (self.host.as_ref(), job.kind);
        if kind.begins_join() || kind == JobKind::Restore {
            virtual_ip::allow(host);
        }
        // In a restore, the leader observes that the restarted kubelet has registered again.
        let effect = kind.effect().filter(|_| !matches!(job.argument, JobArgument::Restore(_)));
        let (deadline, stop) = (Deadline::of(&job, reporter), job.stop.clone());
        let restarts_only_kubelet = matches!(
            kind,
            JobKind::UpdateKubelet | JobKind::UpdateKubeletPki | JobKind::RestartKubelet | JobKind::ConvertKubelet
        );
        // An interrupted run may already have restarted them.
        let pods_before =
            (restarts_only_kubelet && job.mode == Mode::Fresh).then(|| control_plane_processes(host)).flatten();
        let work = Box::pin(self.dispatch(job, reporter));
        let outcome = if resolver::may_be_inherited_by(kind) {
            deadline.enforce(&stop, Box::pin(resolver::provide_during(host, reporter, work))).await
        } else {
            deadline.enforce(&stop, work).await
        };
        // A snapshot runs beside other jobs. A reboot job is stopped when the machine shuts down.
        let is_concurrent = kind.is_read_only() || kind == JobKind::TakeSnapshot;
        if !(is_concurrent || (kind == JobKind::Reboot && outcome == JobResult::Stopped)) {
            virtual_ip::resume(host);
        }
        match outcome {
            JobResult::Succeeded(seen) if seen.effect != effect => {
                failed(Cause::Unknown, format!("{kind} has ended without observing its effect: report this as a bug"))
            }
            JobResult::Succeeded(seen) => {
                if permissions::may_be_changed_by(kind) {
                    Box::pin(permissions::restrict(host, reporter)).await;
                }
                seen.effect.into_iter().for_each(|effect| reporter.line(format!("[observe] {effect}")));
                let kept_static_pods = pods_before.is_some() && pods_before == control_plane_processes(host);
                JobResult::Succeeded(Observations { kept_static_pods, ..seen })
            }
            // The logs of the machine's components do not explain the failure of a copy.
            JobResult::Failed(failure) if !kind.is_read_only() && kind != JobKind::RunSnapshotCopy => {
                JobResult::Failed(Box::pin(self.explain(failure)).await)
            }
            other => other,
        }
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
            JobKind::Decommission => match Box::pin(self.decommission(&job, reporter)).await {
                JobResult::Succeeded(seen) => Box::pin(self.remove_host_settings(&job, reporter, seen)).await,
                other => other,
            },
            JobKind::CheckVirtualIp => preflight::run_job(self.host.as_ref(), &job).await,
            JobKind::InstallOs => Box::pin(os_install::run(self, &job, reporter)).await,
            JobKind::UpdateControlPlanePki | JobKind::UpdateKubeletPki => {
                Box::pin(self.update_pki(&job, reporter)).await
            }
            JobKind::UpgradeAgent => failed(Cause::Interrupted, "only a session can upgrade its agent"),
            JobKind::DefragmentEtcd => Box::pin(self.defragment_etcd(&job, reporter)).await,
            JobKind::Inspect => self.inspect(reporter).await,
            JobKind::RenewCertificates => Box::pin(self.renew_certificates(&job, reporter)).await,
            JobKind::ReissueKubeletCertificate => Box::pin(self.reissue_kubelet_certificate(&job, reporter)).await,
            JobKind::TakeSnapshot => {
                etcd_backup::take(etcd_backup::Source::Host(self.host.as_ref()), &job, reporter).await
            }
            JobKind::RunSnapshotCopy => Box::pin(self.run_snapshot_copy(&job, reporter)).await,
            JobKind::Adopt => Box::pin(self.adopt(&job, reporter)).await,
            JobKind::PrepareRestore | JobKind::StopControlPlane | JobKind::Restore => {
                self.restore(&job, reporter).await
            }
            JobKind::DiscardRestore => Box::pin(self.discard_restore(&job, reporter)).await,
            JobKind::RestartKubelet if job.argument == JobArgument::None => {
                Box::pin(self.restart_kubelet(&job, reporter)).await
            }
            JobKind::RestartKubelet => self.register_again(&job).await,
            JobKind::Reboot => Box::pin(self.reboot(&job, reporter)).await,
            JobKind::PreparePatch | JobKind::Patch => Box::pin(self.patch(&job, reporter)).await,
            JobKind::InstallSoftware => Box::pin(self.install(&job, reporter)).await,
            JobKind::PrepareHost | JobKind::UpdateHost => Box::pin(self.update_host(&job, reporter)).await,
            JobKind::PrepareUpdate if job.argument.update_target().is_some_and(|target| target.trial_start) => {
                Box::pin(self.prepare_with_trial_start(&job, reporter)).await
            }
            JobKind::CheckUpdate
            | JobKind::ImportImages
            | JobKind::PrepareImages
            | JobKind::PrepareUpdate
            | JobKind::UpgradeEtcd
            | JobKind::ConvertEtcd
            | JobKind::ConvertKubelet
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
        if let Err(error) = host_settings::network::recover(self.host.as_ref()).await {
            tracing::error!(%error, "cannot revert an unconfirmed network");
        }
        virtual_ip::resume(self.host.as_ref());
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
        match cni_state::remove_empty_files(self.host.as_ref()) {
            Ok(0) => {}
            Ok(count) => tracing::warn!(count, "deleted files in /var/lib/cni that were empty, as after a power cut"),
            Err(error) => tracing::error!(%error, "cannot delete the empty files in /var/lib/cni"),
        }
        if self.host.exists("/etc/kubernetes/kubelet.conf")
            && let Err(error) = kubelet_certificate::enable_rotation(self.host.as_ref())
        {
            tracing::error!(%error, "the kubelet's certificate is not a symlink, so the kubelet cannot renew it");
        }
        update::take_over(self.host.as_ref()).await;
        Box::pin(self.remove_snapshot_copy()).await;
        self.drift.allow_rendering();
    }
}

#[cfg(test)]
mod tests;
