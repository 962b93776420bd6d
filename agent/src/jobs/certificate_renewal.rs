//! The `renew-certificates` job and the repair of kubeconfigs' CAs. See docs/clusters/certificates.md
//! for the design. Both replace their files in a `Transaction`.

mod ca_repair;

use std::time::Duration;

use muster_model::certificates::{CertificateKind, DAY_MS};
use muster_model::{Cause, JobArgument};

use crate::clients::api;
use crate::host::content::read_text;
use crate::host::static_pods::{API, PODS, Pod};
use crate::host::{Call, Host, commands};
use crate::jobs::kubeadm::certificates::{self, CA, LEAVES, Leaf};
use crate::jobs::kubeadm::control_plane::loopback;
use crate::jobs::kubeadm::{Kubeadm, Scrubber, kubelet_certificate};
use crate::jobs::update::credentials::HealthBefore;
use crate::jobs::update::renewal::CONFIG;
use crate::jobs::{Job, JobReporter, done, failed};
use crate::preflight::JoinProgress;
use crate::report::JobResult;

/// A certificate renewal restarts the API server if its loopback certificate expires within this
/// many milliseconds. The API server generates that certificate only at startup.
const LOOPBACK_MIN_REMAINING_MS: u64 = 180 * DAY_MS;
/// The timeout for restarting the kubelet. systemd kills a service that has not stopped after 90 seconds.
const RESTART_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the static Pods that must restart after `renewed` were renewed. etcd and the API server
/// reload their certificate files.
fn affected_pods(host: &dyn Host, renewed: &[Leaf]) -> Vec<Pod> {
    let is_old =
        API.process(host).is_some_and(|api| loopback(host, &api).ends_ms < host.unix_ms() + LOOPBACK_MIN_REMAINING_MS);
    is_old.then_some(API).into_iter().chain(renewed.iter().filter_map(|leaf| Pod::reading_once(leaf.file))).collect()
}

/// Fails if a static Pod needs a certificate that kubeadm cannot renew, because the file is missing or
/// invalid.
fn check_none_is_lost(host: &dyn Host) -> Result<(), JobResult> {
    let manifests = PODS.map(|pod| read_text(host, &pod.manifest()));
    let is_needed = |leaf: &Leaf| manifests.iter().any(|manifest| manifest.contains(&leaf.path()));
    // A kubeconfig need not embed its certificate.
    let is_lost = |leaf: &Leaf| leaf.read(host).is_none() && (leaf.key_path().is_some() || !host.exists(&leaf.path()));
    let Some(leaf) = LEAVES.into_iter().find(|leaf| is_needed(leaf) && is_lost(leaf)) else {
        return Ok(());
    };
    let phase = if leaf.key_path().is_some() { "certs" } else { "kubeconfig" };
    let message = format!(
        "{} is missing or invalid, so only the other certificates were renewed: restore it, or create it with \
         `kubeadm init phase {phase} {}` and the cluster's configuration",
        leaf.path(),
        leaf.kubeadm_name().trim_end_matches(".conf")
    );
    Err(failed(Cause::InvalidConfiguration, message))
}

impl Kubeadm {
    /// Renews each kubeadm certificate for which this machine has the issuing CA's private key.
    /// Safe to run repeatedly.
    pub(crate) async fn renew_certificates(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let outcome = self.renew(job, reporter).await;
        self.sweep(&[CONFIG.to_owned()]);
        if outcome != Err(JobResult::Stopped) {
            // The server evaluates the job by this report before it starts the next control-plane
            // node.
            reporter.send_preflight(self.preflight(JoinProgress { joined: true, begun: true }).await).await;
        }
        outcome.map_or_else(|outcome| outcome, |summary| JobResult::Succeeded(done(summary)))
    }

    async fn renew(&self, job: &Job, reporter: &JobReporter) -> Result<String, JobResult> {
        let host = self.host.as_ref();
        self.check_no_kubeadm()?;
        let JobArgument::Renewal(settings) = job.argument else { return Err(JobResult::Failed(job.wrong_argument())) };
        let before = self.health_before().await;
        let (transaction, count) =
            Box::pin(self.renew_leaves(settings, |leaves| affected_pods(host, leaves), job, reporter)).await?;
        if kubelet_certificate::expired(host).is_some() && certificates::can_sign(host, CA) {
            self.renew_kubelet(job, reporter).await?;
        }
        let restarted = self.load_credentials(transaction, before, job, reporter).await?;
        check_none_is_lost(host)?;
        let restarted = if restarted.is_empty() { "nothing".to_owned() } else { restarted.join(", ") };
        Ok(format!("{count} certificates renewed; restarted: {restarted}"))
    }

    /// Fails if another kubeadm process is running, because it may be writing the same files.
    fn check_no_kubeadm(&self) -> Result<(), JobResult> {
        let message = "kubeadm is running on this machine, so no changes are made until it exits";
        if self.is_kubeadm_running() { Err(failed(Cause::Interrupted, message)) } else { Ok(()) }
    }

    async fn health_before(&self) -> HealthBefore {
        let host = self.host.as_ref();
        let mut all = self.control_plane().certificates.into_iter();
        if all.any(|it| it.kind == CertificateKind::Renewable && it.ends_ms <= host.unix_ms()) {
            HealthBefore::Expired
        } else if api::own_api_ready(host).await {
            HealthBefore::ApiReady
        } else {
            HealthBefore::ApiDown
        }
    }

    /// Replaces the kubelet's expired client certificate and restarts the kubelet.
    async fn renew_kubelet(&self, job: &Job, reporter: &JobReporter) -> Result<(), JobResult> {
        let host = self.host.as_ref();
        self.certify_kubelet_with_config(CONFIG, job, &Scrubber::new(&job.payload.scrub), reporter).await;
        if job.stop.is_cancelled() {
            return Err(JobResult::Stopped);
        }
        if kubelet_certificate::expired(host).is_some() {
            return Err(failed(Cause::KubeletUnhealthy, "kubeadm did not issue a new kubelet certificate"));
        }
        self.load_kubelet_certificate(reporter).await
    }

    /// Replaces the kubelet's client certificate with one that a server signs. It does not wait for the
    /// Node, because the control plane may be renewing its own certificates.
    pub(crate) async fn reissue_kubelet_certificate(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let JobArgument::Text(endpoint) = &job.argument else { return JobResult::Failed(job.wrong_argument()) };
        if let Err(diagnosis) = self.request_kubelet_certificate(job, reporter).await {
            return failed(diagnosis.cause, diagnosis.message);
        }
        if let Err(error) = kubelet_certificate::repair_other_files(self.host.as_ref(), endpoint) {
            return failed(Cause::FilesNotWritten, format!("cannot repair the kubelet's files: {error}"));
        }
        let loaded = self.load_kubelet_certificate(reporter).await;
        reporter.send_preflight(Box::pin(self.preflight(JoinProgress { joined: true, begun: true })).await).await;
        if kubelet_certificate::expired(self.host.as_ref()).is_some() {
            return failed(Cause::KubeletUnhealthy, "by this machine's clock, the new certificate has expired too");
        }
        loaded
            .err()
            .unwrap_or_else(|| JobResult::Succeeded(done("the kubelet has a new client certificate".to_owned())))
    }

    async fn load_kubelet_certificate(&self, reporter: &JobReporter) -> Result<(), JobResult> {
        // Without systemd, the kubelet exits by itself within 5 minutes and is restarted.
        if !self.host.has_program("systemctl") {
            return Ok(());
        }
        reporter.line("$ systemctl restart kubelet".to_owned());
        let restart = Call::new("systemctl", &["restart", "kubelet"], RESTART_TIMEOUT);
        let to_failure = |why| failed(Cause::KubeletUnhealthy, format!("the kubelet has a new certificate, but {why}"));
        commands::run_checked(self.host.as_ref(), restart).await.map(drop).map_err(to_failure)
    }
}

#[cfg(test)]
mod tests;
