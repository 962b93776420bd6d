//! The `renew-certificates` job and the repair of kubeconfigs' CAs. See docs/clusters/certificates.md
//! for the design. Both replace their files in a [`Transaction`].

mod ca_repair;
pub(crate) mod certificates;

use std::time::Duration;

use muster_cluster::certificates::{CertificateKind, DAY_MS, RenewalSettings};
use serde_json::json;
use zeroize::Zeroizing;

use crate::api;
use crate::executor::{Job, JobReporter};
use crate::host::Host;
use crate::kubeadm::call::{self, CallOutcome};
use crate::kubeadm::control_plane::{API, Pod, loopback};
use crate::kubeadm::{Cause, Kubeadm, Scrubber, kubelet_certificate, preflight};
use crate::maintenance::update::restart::HealthBefore;
use crate::maintenance::update::transaction::Transaction;
use crate::maintenance::update::{done, failed, write_failure};
use crate::preflight::JoinProgress;
use crate::report::JobResult;
use certificates::{API_SERVER, CA, LEAVES, Leaf, PKI};

/// The path of the kubeadm configuration file used to renew certificates. The file contains no
/// secrets.
const CONFIG: &str = "/run/muster/renew.yaml";
/// The timeout for renewing one certificate. Generating a 4096-bit RSA key takes seconds.
const LIMIT: Duration = Duration::from_secs(60);
/// The first minor version of kubeadm that reads `v1beta4`.
const V1BETA4_SINCE: u32 = 31;
/// A certificate renewal restarts the API server if its loopback certificate expires within this
/// many milliseconds. The API server generates that certificate only at startup.
const LOOPBACK_MIN_REMAINING_MS: u64 = 180 * DAY_MS;

/// Returns the static Pods that must restart after `renewed` were renewed. etcd and the API server
/// reload their certificate files.
fn affected_pods(host: &dyn Host, renewed: &[Leaf]) -> Vec<Pod> {
    let is_old =
        API.process(host).is_some_and(|api| loopback(host, &api).ends_ms < host.unix_ms() + LOOPBACK_MIN_REMAINING_MS);
    is_old.then_some(API).into_iter().chain(renewed.iter().filter_map(|leaf| Pod::reading_once(leaf.file))).collect()
}

impl Kubeadm {
    /// Renews each kubeadm certificate for which this machine has the issuing CA's private key.
    /// Safe to run repeatedly.
    pub(super) async fn renew_certificates(&self, job: &Job, reporter: &JobReporter) -> JobResult {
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
        let settings = serde_json::from_str(&job.argument)
            .map_err(|_| failed(Cause::PayloadUnreadable, "the server sent no settings for the new certificates"))?;
        let before = self.health_before().await;
        let (transaction, count) =
            Box::pin(self.renew_leaves(settings, |leaves| affected_pods(host, leaves), job, reporter)).await?;
        if kubelet_certificate::expired(host).is_some() && certificates::can_sign(host, CA) {
            self.renew_kubelet(job, reporter).await?;
        }
        let restarted = self.load_credentials(transaction, before, job, reporter).await?;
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

    /// Renews the leaf certificates, rolling back all of them on failure. Restarts nothing. Returns
    /// their number, and the transaction in which the restarts of the `affected` Pods are pending.
    pub(super) async fn renew_leaves(
        &self,
        settings: RenewalSettings,
        affected: impl FnOnce(&[Leaf]) -> Vec<Pod> + Send,
        job: &Job,
        reporter: &JobReporter,
    ) -> Result<(Transaction, usize), JobResult> {
        let host = self.host.as_ref();
        let mut transaction = Transaction::for_credentials(host).map_err(write_failure(PKI))?;
        let version = preflight::first_line(host, "kubeadm", &["version", "-o", "short"]).await;
        let config = configuration(host, &version, &job.node_name, settings)
            .ok_or_else(|| failed(Cause::KubeadmMissing, "kubeadm is not on this machine, or does not run"))?;
        host.write_atomic(CONFIG, 0o600, config.as_bytes()).map_err(write_failure(CONFIG))?;
        let is_renewable = |leaf: &Leaf| leaf.read(host).is_some() && certificates::can_sign(host, leaf.ca);
        let leaves: Vec<Leaf> = LEAVES.into_iter().filter(is_renewable).collect();
        let paths = Vec::from_iter(leaves.iter().flat_map(|leaf| leaf.key_path().into_iter().chain([leaf.path()])));
        let write = async { self.renew_files(&leaves, job, reporter).await.map(|()| affected(&leaves)) };
        transaction.replace_credentials(host, &paths, write).await?;
        Ok((transaction, leaves.len()))
    }

    /// Renews `leaves` by running `kubeadm certs renew` once per certificate. `renew all` is
    /// avoided because it fails or silently skips certificates when a CA is missing.
    async fn renew_files(&self, leaves: &[Leaf], job: &Job, reporter: &JobReporter) -> Result<(), JobResult> {
        let (host, scrubber) = (self.host.as_ref(), Scrubber::new(&job.payload.scrub));
        for leaf in leaves {
            let path = leaf.path();
            let old = Zeroizing::new(host.read(&path).unwrap_or_default());
            let arguments = ["certs", "renew", &leaf.kubeadm_name(), "--config", CONFIG].map(str::to_owned).to_vec();
            match call::kubeadm(host, arguments, LIMIT, &job.stop, &scrubber, reporter).await {
                CallOutcome::Done => {}
                CallOutcome::Stopped => return Err(JobResult::Stopped),
                CallOutcome::Failed(found) => {
                    return Err(failed(found.cause, format!("{}: {}", leaf.file, found.message)));
                }
            }
            let new = Zeroizing::new(host.read(&path).unwrap_or_default());
            if old == new || leaf.read(host).is_none() {
                return Err(failed(Cause::Unknown, format!("kubeadm reported success but did not renew {path}")));
            }
            if let Some(whole) =
                leaf.key_path().is_none().then(|| certificates::with_restored_cas(&old, &new)).flatten()
            {
                host.write_atomic(&path, 0o600, whole.as_bytes()).map_err(write_failure(&path))?;
            }
        }
        Ok(())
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
        // Without systemd, the kubelet exits by itself within 5 minutes and is restarted.
        reporter.line("$ systemctl restart kubelet".to_owned());
        preflight::first_line(host, "systemctl", &["restart", "kubelet"]).await;
        Ok(())
    }
}

/// Renders the kubeadm configuration for a certificate renewal. Returns `None` if the kubeadm
/// `version` is invalid.
///
/// Without a configuration file, kubeadm reads its settings from the cluster. If the cluster is
/// unreachable, kubeadm falls back to RSA keys and a validity of 1 year.
fn configuration(host: &dyn Host, version: &str, node_name: &str, settings: RenewalSettings) -> Option<String> {
    let minor = muster_cluster::release::minor(version)?;
    let api = if minor >= V1BETA4_SINCE { "kubeadm.k8s.io/v1beta4" } else { "kubeadm.k8s.io/v1beta3" };
    let present = API_SERVER.read(host);
    let present_key = present.as_ref().and_then(|present| present.key_algorithm.clone());
    // Placeholder address and socket, so that kubeadm does not look for a route or a runtime.
    let init = json!({
        "apiVersion": api,
        "kind": "InitConfiguration",
        "localAPIEndpoint": { "advertiseAddress": "192.0.2.1" },
        "nodeRegistration": { "name": node_name, "criSocket": "unix:///run/unused.sock" },
    });
    let mut cluster = json!({ "apiVersion": api, "kind": "ClusterConfiguration", "kubernetesVersion": version });
    if minor >= V1BETA4_SINCE {
        // Older kubeadm copies the CA's `notBefore`, so the dates do not show the certificate's
        // lifetime.
        let ca_begins_ms = certificates::ca(host, CA).map(|ca| ca.begins_ms);
        let present_life_ms = present.filter(|it| Some(it.begins_ms) != ca_begins_ms).map(|it| it.life_ms());
        if let Some(key) = settings.key_algorithm.map(|key| key.word().to_owned()).or(present_key) {
            cluster["encryptionAlgorithm"] = key.into();
        }
        if let Some(life_ms) = settings.life_ms.or(present_life_ms) {
            cluster["certificateValidityPeriod"] = format!("{}s", life_ms / 1000).into();
        }
    } else if present_key.is_some_and(|key| key.starts_with("ECDSA")) {
        cluster["featureGates"] = json!({ "PublicKeysECDSA": true });
    }
    // kubeadm parses a file that begins with a brace as a single JSON document.
    Some(format!("# Written by muster-agent.\n{init}\n---\n{cluster}\n"))
}

#[cfg(test)]
mod tests;
