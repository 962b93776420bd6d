//! Keeps the controller manager from signing with a new cluster CA while stolen bootstrap tokens and their
//! CSRs may exist.
//!
//! They can be deleted only through an API server that has the new keys, which needs most control planes. The
//! control plane's update therefore suspends signing, and the kubelet's update, which follows all of those,
//! resumes it.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::clients::api::{self, ADMIN, Request};
use crate::host::Host;
use crate::host::content::read_text;
use crate::host::static_pods::CONTROLLER_MANAGER;
use crate::jobs::configuration::Scope;
use crate::jobs::update::change::Change;
use crate::jobs::update::health::Awaited;
use crate::jobs::update::{READY_TIMEOUT, Upgrade};
use crate::report::JobResult;

/// The start of the flag that kubeadm always sets. The first entry that names a controller decides.
const ENABLED: &str = "--controllers=";
/// The entry is repeated to tell it from a user's own.
const SUSPENDED: &str = "--controllers=-csrsigning,-csrsigning,";
const TOKENS: &str = "/api/v1/namespaces/kube-system/secrets?fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken";
const CSRS_OF_SIGNER: &str =
    "/apis/certificates.k8s.io/v1/certificatesigningrequests?fieldSelector=spec.signerName%3Dkubernetes.io%2F";
/// The signers that the controller manager implements.
const SIGNERS: [&str; 4] =
    ["kube-apiserver-client", "kube-apiserver-client-kubelet", "kubelet-serving", "legacy-unknown"];
/// How long an API server accepts a deleted token: 10 s from its cache (`TokenSuccessCacheTTL`), and a margin.
const TOKEN_CACHE_TIME: Duration = Duration::from_secs(12);

/// Plans a manifest with which the controller manager signs no CSR.
pub(super) fn suspend(host: &dyn Host, change: &mut Change) {
    let path = CONTROLLER_MANAGER.manifest();
    let manifest = String::from_utf8_lossy(&change.read(host, &path).unwrap_or_default()).into_owned();
    change.ensure(host, &path, 0o600, manifest.replace(SUSPENDED, ENABLED).replace(ENABLED, SUSPENDED).as_bytes());
}

/// Checks whether this machine's controller manager signs no CSR.
pub(super) fn is_suspended(host: &dyn Host) -> bool {
    read_text(host, &CONTROLLER_MANAGER.manifest()).contains(SUSPENDED)
}

impl Upgrade<'_> {
    /// Deletes all bootstrap tokens and CSRs, and then lets the controller manager sign again. Does nothing
    /// unless signing is suspended on this machine.
    pub(super) async fn resume_signing(&self) -> Result<(), JobResult> {
        let (host, path) = (self.host, CONTROLLER_MANAGER.manifest());
        let manifest = read_text(host, &path);
        if !manifest.contains(SUSPENDED) {
            return Ok(());
        }
        self.phase("revoke-tokens");
        self.delete_collection(TOKENS).await?;
        self.job.stop.run_until_cancelled(sleep(TOKEN_CACHE_TIME)).await.ok_or(JobResult::Stopped)?;
        for signer in SIGNERS {
            self.delete_collection(&format!("{CSRS_OF_SIGNER}{signer}")).await?;
        }
        let mut change = Change::keeping_baseline(host, Scope::ControlPlane);
        change.write(&path, 0o600, manifest.replace(SUSPENDED, ENABLED).as_bytes());
        change.restart(CONTROLLER_MANAGER);
        let restarted = Box::pin(self.apply_without_rollback(&change)).await?;
        let running = Box::pin(self.poll_static_pods(restarted.logs, Awaited::Running(&change.pods)));
        Box::pin(self.releasing(restarted.leases, running)).await
    }

    async fn delete_collection(&self, path: &str) -> Result<(), JobResult> {
        let (request, started_at) = (Request::delete(path), Instant::now());
        while let Err(failure) = api::call(self.host, ADMIN, &request).await {
            self.pause(started_at, READY_TIMEOUT, failure.cause, &failure.message).await?;
        }
        Ok(())
    }
}
