//! The jobs of a CA rotation. They compare the node's files with the PKI in their payload, so they are the
//! same for every pass, and for a node that has missed some. See docs/clusters/rotate-ca.md.

pub(crate) mod files;
mod signer;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::Cause;
use muster_model::ca_rotation::Revisions;
use muster_model::certificates::RenewalSettings;
use muster_model::maintenance::upgrade::Target;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::clients::api::{self, KUBELET, Request};
use crate::host::content::{read_content, read_text};
use crate::host::static_pods::{ETCD, PODS};
use crate::host::{Host, PodProcess, commands};
use crate::instruction::JobKind;
use crate::jobs::configuration::Scope;
use crate::jobs::configuration::render::WORK;
use crate::jobs::kubeadm::certificates::{self, CA, LEAVES, Leaf, PKI, first_block, is_signed_by};
use crate::jobs::kubeadm::existing_node::CA_FILE;
use crate::jobs::kubeadm::{Kubeadm, kubelet_certificate};
use crate::jobs::update::change::Change;
use crate::jobs::update::effects::Goal;
use crate::jobs::update::health::Awaited;
use crate::jobs::update::{READY_TIMEOUT, Upgrade, renewal, take_over};
use crate::jobs::{Job, JobReporter, failed, write_failure};
use crate::report::{JobResult, Observations};
use files::{CLIENT_DATA, DesiredPki, Field, embed, embedded};

const NO_HEARTBEAT: &str = "the kubelet does not renew its Lease with the new keys: see `journalctl -u kubelet`";

impl Kubeadm {
    /// Runs `update-control-plane-pki` or `update-kubelet-pki`.
    pub(crate) async fn update_pki(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = Upgrade::new(self, job, reporter, Target::default());
        upgrade.conclude(Box::pin(upgrade.apply_pki()).await).await
    }
}

/// Checks whether the first CA of `bundle` has signed the certificate, or the kubeconfig's client, at `path`.
fn is_current(host: &dyn Host, path: &str, bundle: &[u8]) -> bool {
    let certificate = CertificateDer::from_pem_slice(read_text(host, path).as_bytes()).ok();
    certificate.or_else(|| Some(api::certificates(host, path).ok()?.1)).is_some_and(|it| is_signed_by(&it, bundle))
}

impl Upgrade<'_> {
    /// Updates the control plane or the kubelet, and then records its revision.
    async fn apply_pki(&self) -> Result<Observations, JobResult> {
        let _files = self.lock_files().await?;
        take_over(self.host).await;
        self.resume().await?;
        let pki = DesiredPki::of(&self.job.payload)
            .ok_or_else(|| failed(Cause::PayloadUnreadable, "the server sent no keys"))?;
        pki.check_not_stale(self.host)?;
        self.phase("certificates");
        let (own, Revisions { control_plane, kubelet }) = (certificates::revisions(self.host), pki.update.revisions);
        let (observed, restarted, loaded) = if self.job.kind == JobKind::UpdateControlPlanePki {
            let (old_kubelet, kubelet_cas) = (self.host.process_id("kubelet"), self.cas_for_kubelet(&pki));
            let (restarted, old) = Box::pin(self.update_control_plane_pki(&pki, kubelet_cas)).await?;
            let observed = Box::pin(self.observe(Goal::ControlPlaneKeys(&old))).await?;
            Box::pin(self.restart_added_pods(&pki)).await?;
            // If nothing has restarted, as in a resumed job, the kubelet gets its own job.
            let kubelet = match kubelet_cas.filter(|_| !old.is_empty()) {
                Some(bundle) => Box::pin(self.verify_kubelet_cas(bundle, old_kubelet)).await.map(|()| kubelet)?,
                None => own.kubelet,
            };
            (observed, restarted, Revisions { control_plane, kubelet })
        } else {
            let old = self.host.process_id("kubelet");
            Box::pin(self.update_kubelet_pki(&pki)).await?;
            let observed = Box::pin(self.observe(Goal::Kubeconfig(old))).await?;
            (observed, "kubelet".to_owned(), Revisions { kubelet, ..own })
        };
        files::record(self.host, loaded)?;
        Ok(observed.done(format!("the node has the cluster's current keys; restarted: {restarted}")))
    }

    /// Returns the cluster's CAs if a control plane's job can give them to its kubelet, which then needs nothing else.
    fn cas_for_kubelet<'p>(&self, pki: &DesiredPki<'p>) -> Option<&'p [u8]> {
        let is_sufficient = |bundle: &&[u8]| {
            is_current(self.host, KUBELET, bundle)
                && kubelet_certificate::foreign(self.host, bundle).is_ok_and(|paths| paths.is_empty())
                && !signer::is_suspended(self.host)
        };
        pki.bundle(CA).filter(|_| pki.update.includes_kubelet).filter(is_sufficient)
    }

    /// Checks that a new kubelet runs with the CAs in `bundle`, and reaches the API.
    async fn verify_kubelet_cas(&self, bundle: &[u8], old_kubelet: Option<i32>) -> Result<(), JobResult> {
        let content = read_content(self.host, KUBELET).unwrap_or_default();
        if embedded(&content, Field::Cas).is_some_and(|cas| *cas != STANDARD.encode(bundle)) {
            return Err(failed(Cause::LocalChanges, format!("{KUBELET} was changed during the update: retry it")));
        }
        self.await_heartbeat_since_restart(NO_HEARTBEAT).await?;
        Box::pin(self.observe(Goal::Kubeconfig(old_kubelet))).await.map(drop)
    }

    /// Returns the names of the restarted components, and their earlier processes.
    async fn update_control_plane_pki(
        &self,
        pki: &DesiredPki<'_>,
        kubelet_cas: Option<&[u8]>,
    ) -> Result<(String, Vec<PodProcess>), JobResult> {
        let (host, mut change) = (self.host, Change::keeping_baseline(self.host, Scope::ControlPlane));
        self.check_processes_visible(&PODS)?;
        let reissued = Box::pin(self.reissue_leaves(pki, &mut change)).await;
        host.remove_all(WORK).map_err(write_failure(WORK)).and(reissued)?;
        pki.plan_control_plane(host, &mut change)?;
        // Only the kubelet's update resumes signing.
        if pki.update.is_compromised && certificates::revisions(host).kubelet < pki.update.revisions.kubelet {
            signer::suspend(host, &mut change);
        }
        if change.files.is_empty() && pki.update.has_overlap {
            return Ok((change.describe_restarts(), Vec::new()));
        }
        pki.check_control_plane(host)?;
        if let Some(bundle) = kubelet_cas {
            embed(host, &mut change, KUBELET, Field::Cas, &STANDARD.encode(bundle))?;
        }
        // Components reload some of these files, but only a restart tests them on new connections.
        let changes_etcd = change.files.keys().any(|path| path.starts_with(&format!("{PKI}/etcd/")));
        change.pods.extend(PODS.into_iter().filter(|pod| *pod != ETCD || changes_etcd));
        let (summary, names) = (change.describe_restarts(), Vec::from_iter(change.pods.iter().map(|pod| pod.name)));
        let before = host.pod_processes(&names);
        if pki.update.has_overlap {
            Box::pin(self.awaiting_pods(Box::pin(self.apply(change)))).await?;
        } else {
            // etcd has no quorum until most members have the new keys, and the old ones must not return.
            let restarted = Box::pin(self.apply_without_rollback(&change)).await?;
            Box::pin(self.poll_static_pods(restarted.logs, Awaited::Running(&change.pods))).await?;
        }
        Ok((summary, before))
    }

    async fn restart_added_pods(&self, pki: &DesiredPki<'_>) -> Result<(), JobResult> {
        let stopped = self.stop_outdated_containers().await?;
        // Without an overlap, they may need an API that only the next nodes' jobs bring back.
        if pki.update.has_overlap { self.await_successors(&stopped).await } else { Ok(()) }
    }

    /// Has kubeadm issue, in [`WORK`], each certificate that another CA than the current one has signed.
    async fn reissue_leaves(&self, pki: &DesiredPki<'_>, change: &mut Change) -> Result<(), JobResult> {
        let host = self.host;
        // Without a transaction, a crash may have left a new certificate beside its old key.
        let is_due = |leaf: &Leaf| {
            let is_outdated = |bundle| !(pki.update.has_overlap && is_current(host, &leaf.path(), bundle));
            host.exists(&leaf.path()) && pki.bundle(leaf.ca).is_some_and(is_outdated)
        };
        let version = commands::version_line(host, "kubeadm", &["version", "-o", "short"]).await;
        let settings = renewal::configuration(host, &version, &self.job.node_name, RenewalSettings::default(), WORK)
            .ok_or_else(|| failed(Cause::KubeadmMissing, "kubeadm is not on this machine, or does not run"))?;
        let stage = |path: &str, content: &[u8]| host.write_atomic(path, 0o600, content).map_err(write_failure(WORK));
        let config = format!("{WORK}/kubeadm.yaml");
        host.make_private_dir(WORK).map_err(write_failure(WORK))?;
        stage(&config, settings.as_bytes())?;
        pki.key_files().try_for_each(|file| stage(&file.path.replacen(PKI, WORK, 1), &file.content))?;
        for leaf in LEAVES.into_iter().filter(is_due) {
            let (name, path, staged) = (leaf.kubeadm_name(), leaf.path(), format!("{WORK}/{}", leaf.file));
            let read = |path: &str| read_content(host, path).unwrap_or_default();
            if let Some(key) = leaf.key_path() {
                stage(&staged, &read(&path))?;
                self.run("kubeadm", &["certs", "renew", &name, "--config", &config]).await?;
                change.write(&path, 0o644, &read(&staged));
                change.write(&key, 0o600, &read(&key.replacen(PKI, WORK, 1)));
            } else {
                // `certs renew` knows only the kubeconfigs in /etc/kubernetes.
                let phase = ["init", "phase", "kubeconfig", name.trim_end_matches(".conf")];
                self.run("kubeadm", &[&phase[..], &["--config", &config, "--kubeconfig-dir", WORK]].concat()).await?;
                for field in CLIENT_DATA {
                    embed(host, change, &path, field, &embedded(&read(&staged), field).unwrap_or_default())?;
                }
            }
            if !change.files.contains_key(&path) || !is_current(host, &staged, pki.bundle(leaf.ca).unwrap_or_default())
            {
                let message = format!("{path} was not reissued: replace it with a file that kubeadm has generated");
                return Err(failed(Cause::InvalidConfiguration, message));
            }
        }
        Ok(())
    }

    /// Updates the kubelet's CAs and certificates. It always restarts the kubelet, which then requests new
    /// tokens for its Pods. The files are not rolled back, because the old ones may be distrusted.
    async fn update_kubelet_pki(&self, pki: &DesiredPki<'_>) -> Result<(), JobResult> {
        let (host, mut change) = (self.host, Change::keeping_baseline(self.host, Scope::Kubelet));
        if let Some(bundle) = pki.bundle(CA) {
            if !is_current(host, KUBELET, bundle) {
                let issued = self.kubeadm.request_kubelet_certificate(self.job, self.reporter).await;
                issued.map_err(|diagnosis| failed(diagnosis.cause, diagnosis.message))?;
                let pem = read_content(host, kubelet_certificate::CURRENT).unwrap_or_default();
                let parts: [&[u8]; 2] = pem.split_at(first_block(&pem).len()).into();
                for (field, part) in CLIENT_DATA.into_iter().zip(parts) {
                    embed(host, &mut change, KUBELET, field, &Zeroizing::new(STANDARD.encode(part)))?;
                }
            }
            change.ensure(host, CA_FILE, 0o644, bundle);
            embed(host, &mut change, KUBELET, Field::Cas, &STANDARD.encode(bundle))?;
            change.write_files(host)?;
            if !is_current(host, KUBELET, bundle) {
                let message = format!(
                    "{KUBELET} has no certificate from the current CA: make it name {}",
                    kubelet_certificate::CURRENT
                );
                return Err(failed(Cause::InvalidConfiguration, message));
            }
            kubelet_certificate::remove_foreign(host, bundle).map_err(write_failure("the kubelet's certificates"))?;
        }
        // Such a Pod may hold the endpoint's address.
        Box::pin(self.restart_added_pods(pki)).await?;
        // Without an overlap, the API servers may still be starting.
        let (request, started_at) = (Request::get_node(&self.job.node_name), Instant::now());
        while let Err(failure) = api::call(host, KUBELET, &request).await {
            self.pause(started_at, READY_TIMEOUT, failure.cause, &failure.message).await?;
        }
        Box::pin(self.resume_signing()).await?;
        let restart = async {
            Box::pin(self.restart(&[], async { Ok(()) })).await?;
            self.await_heartbeat_since_restart(NO_HEARTBEAT).await
        };
        // Without an overlap, Pods that use the API fail until the leader restarts them.
        if pki.update.has_overlap {
            Box::pin(self.awaiting_pods(Box::pin(restart))).await
        } else {
            Box::pin(restart).await
        }
    }
}
