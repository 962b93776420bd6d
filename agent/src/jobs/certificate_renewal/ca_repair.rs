//! The `reconcile-control-plane` job, which restores the CAs that `kubeadm upgrade` or `kubeadm certs
//! renew` dropped from the node's kubeconfigs.

use crate::host::Host;
use crate::host::static_pods::Pod;
use crate::jobs::configuration::transaction::Transaction;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::{Kubeadm, ca_bundles};
use crate::jobs::{Job, JobReporter, done, failed, write_failure};
use crate::report::JobResult;

/// The precision of the kernel's process start times, in milliseconds.
const START_SLACK_MS: u64 = 2_000;

/// Returns the static Pods that have started without the CAs. `lost` has each kubeconfig's name and the
/// time at which kubeadm wrote it.
fn affected(host: &dyn Host, lost: &[(&str, u64)]) -> Vec<Pod> {
    let lacks_ca = |pod: &Pod, lost_ms| pod.process(host).is_some_and(|it| it.started_ms + START_SLACK_MS >= lost_ms);
    lost.iter().filter_map(|(name, lost_ms)| Pod::reading_once(name).filter(|pod| lacks_ca(pod, *lost_ms))).collect()
}

/// Restores the CAs of the kubeconfigs in `lost`, and returns the Pods to restart.
fn restore(host: &dyn Host, lost: &[(&str, u64)]) -> Result<Vec<Pod>, JobResult> {
    for (name, _) in lost {
        ca_bundles::restore_ca_bundle(host, name).map_err(write_failure(name))?;
    }
    Ok(affected(host, lost))
}

impl Kubeadm {
    /// Runs a `reconcile-control-plane` job. The server records an event if the summary is not empty.
    pub(crate) async fn repair_cas(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let outcome = self.try_repair_cas(job, reporter).await;
        outcome.map_or_else(|outcome| outcome, |summary| JobResult::Succeeded(done(summary)))
    }

    async fn try_repair_cas(&self, job: &Job, reporter: &JobReporter) -> Result<String, JobResult> {
        let host = self.host.as_ref();
        let before = self.health_before().await;
        self.check_no_kubeadm()?;
        let mut transaction = Transaction::for_credentials(host).map_err(write_failure(PKI))?;
        let names = ca_bundles::lost(host);
        let paths = Vec::from_iter(names.iter().map(|name| ca_bundles::path(name)));
        let lost = Vec::from_iter(names.into_iter().zip(paths.iter().map(|path| host.written_ms(path))));
        let describe = |(name, lost_ms): &(&str, u64)| {
            format!("the second CA of {name} (lost {} s ago)", host.unix_ms().saturating_sub(*lost_ms) / 1000)
        };
        let summary = Vec::from_iter(lost.iter().map(describe)).join(", ");
        // Record the restarts first, because a rollback changes the files' modification times.
        transaction.replace_credentials(host, &[], async { Ok(affected(host, &lost)) }).await?;
        transaction.replace_credentials(host, &paths, async { restore(host, &lost) }).await?;
        match self.load_credentials(transaction, before, job, reporter).await {
            Err(JobResult::Failed(failure)) if !lost.is_empty() => {
                Err(failed(failure.cause, format!("failed after restoring {summary}: {}", failure.message)))
            }
            outcome => outcome.map(|_| summary),
        }
    }
}
