//! Renews a control plane's certificates with kubeadm, in an upgrade or a `renew-certificates` job.

use std::time::Duration;

use futures_util::future::join_all;
use muster_model::Cause;
use muster_model::certificates::RenewalSettings;
use serde_json::json;
use zeroize::Zeroizing;

use crate::host::static_pods::Pod;
use crate::host::{Host, commands};
use crate::jobs::configuration::transaction::Transaction;
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::call::{self, CallOutcome};
use crate::jobs::kubeadm::certificates::{self, API_SERVER, CA, CROSS_SIGNED, LEAVES, Leaf, PKI};
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{Job, JobReporter, failed, write_failure};
use crate::report::JobResult;

/// The path of the kubeadm configuration file used to renew certificates. The file contains no
/// secrets.
pub(crate) const CONFIG: &str = "/run/muster/renew.yaml";
/// The timeout for renewing one certificate. Generating a 4096-bit RSA key takes seconds.
const LIMIT: Duration = Duration::from_secs(60);
/// The number of kubeadm processes that run at once. Each generates a key on one core.
const CONCURRENT_RENEWALS: usize = 4;
/// The first minor version of kubeadm that reads `v1beta4`.
const V1BETA4_SINCE: u32 = 31;

impl Kubeadm {
    /// Renews the leaf certificates, rolling back all of them on failure. Restarts nothing. Returns
    /// their number, and the transaction in which the restarts of the `affected` Pods are pending.
    pub(crate) async fn renew_leaves(
        &self,
        settings: RenewalSettings,
        affected: impl FnOnce(&[Leaf]) -> Vec<Pod> + Send,
        job: &Job,
        reporter: &JobReporter,
    ) -> Result<(Transaction, usize), JobResult> {
        let host = self.host.as_ref();
        let mut transaction = Transaction::for_credentials(host).map_err(write_failure(PKI))?;
        let version = commands::version_line(host, "kubeadm", &["version", "-o", "short"]).await;
        let config = configuration(host, &version, &job.node_name, settings, PKI)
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
        for batch in leaves.chunks(CONCURRENT_RENEWALS) {
            // Wait for the whole batch, so that no kubeadm writes a file after the rollback.
            let renewals = Vec::from_iter(batch.iter().map(|leaf| Box::pin(self.renew_file(*leaf, job, reporter))));
            join_all(renewals).await.into_iter().collect::<Result<(), JobResult>>()?;
        }
        Ok(())
    }

    async fn renew_file(&self, leaf: Leaf, job: &Job, reporter: &JobReporter) -> Result<(), JobResult> {
        let (host, scrubber) = (self.host.as_ref(), Scrubber::new(&job.payload.scrub));
        let path = leaf.path();
        Deadline::of(job, reporter).check_before(&format!("renewing {path}"))?;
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
        if let Some(whole) = leaf.key_path().is_none().then(|| certificates::with_restored_cas(&old, &new)).flatten() {
            host.write_atomic(&path, 0o600, whole.as_bytes()).map_err(write_failure(&path))?;
        } else if leaf == API_SERVER
            && let Ok(chain) = host.read(CROSS_SIGNED)
        {
            host.write_atomic(&path, 0o644, &[&new[..], &chain].concat()).map_err(write_failure(&path))?;
        }
        Ok(())
    }
}

/// Renders the kubeadm configuration that renews the certificates in `directory`. Returns `None` if the
/// kubeadm `version` is invalid.
///
/// Without a configuration file, kubeadm reads its settings from the cluster. If the cluster is
/// unreachable, kubeadm falls back to RSA keys and a validity of 1 year.
pub(crate) fn configuration(
    host: &dyn Host,
    version: &str,
    node_name: &str,
    settings: RenewalSettings,
    directory: &str,
) -> Option<String> {
    let minor = muster_model::release::minor(version)?;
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
    cluster["certificatesDir"] = directory.into();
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
