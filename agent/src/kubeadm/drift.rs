//! The `reconcile-control-plane` job, which restores the CAs that `kubeadm upgrade` or `kubeadm certs
//! renew` dropped from the node's kubeconfigs.

use super::{Cause, Kubeadm, ca_bundles};
use crate::certificate_renewal::restart;
use crate::executor::{Job, JobReporter};
use crate::report::{Failure, JobResult, Observations};

/// The precision of the kernel's process start times, in milliseconds.
const START_SLACK_MS: u64 = 2_000;

fn failed(cause: Cause, message: impl Into<String>) -> JobResult {
    JobResult::Failed(Failure::untouched(cause, message))
}

impl Kubeadm {
    /// Runs a `reconcile-control-plane` job.
    pub(super) async fn run_drift_correction(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let mut done = Vec::new();
        let outcome = self.correct_drift(job, reporter, &mut done).await;
        // The server records an event if the summary is not empty.
        let summary = done.join(", ");
        match outcome {
            Ok(()) => JobResult::Succeeded(Observations { summary, ..Observations::default() }),
            Err(JobResult::Failed(failure)) if !done.is_empty() => {
                failed(failure.cause, format!("failed after restoring {summary}: {}", failure.message))
            }
            Err(outcome) => outcome,
        }
    }

    async fn correct_drift(&self, job: &Job, reporter: &JobReporter, done: &mut Vec<String>) -> Result<(), JobResult> {
        let host = self.host.as_ref();
        self.check_no_kubeadm()?;
        let mut without = Vec::new();
        for name in ca_bundles::lost(host) {
            let lost_ms = host.written_ms(&ca_bundles::path(name));
            without.push((name, lost_ms.saturating_sub(START_SLACK_MS)..host.unix_ms()));
            ca_bundles::restore_ca_bundle(host, name)
                .map_err(|error| failed(Cause::FilesNotWritten, format!("cannot write {name}: {error}")))?;
            done.push(format!(
                "the second CA of {name} (lost {} s ago)",
                host.unix_ms().saturating_sub(lost_ms) / 1000
            ));
        }
        for (name, within) in without {
            restart::restart_if_started_within(self, name, within, job, reporter).await?;
        }
        Ok(())
    }

    /// Fails if another kubeadm process is running, because it may be writing the same files.
    pub(crate) fn check_no_kubeadm(&self) -> Result<(), JobResult> {
        let message = "kubeadm is running on this machine, so no changes are made until it exits";
        if self.is_kubeadm_running() { Err(failed(Cause::Interrupted, message)) } else { Ok(()) }
    }
}
