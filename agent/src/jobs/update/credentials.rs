//! Replaces certificates and kubeconfigs in a [`Transaction`], and restarts the static Pods that must
//! load them.
//!
//! Such a Pod is restarted in place: its process is terminated while the kubelet keeps running. That
//! needs neither the API nor etcd.

use std::collections::BTreeMap;
use std::io;

use muster_model::Cause;
use tokio::time::Instant;

use super::health::Awaited;
use super::restart::{end, left};
use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::clients::api;
use crate::host::Host;
use crate::host::static_pods::{API, PODS, Pod};
use crate::jobs::configuration::Scope;
use crate::jobs::configuration::transaction::{CREDENTIALS, ChangedFile, Kind, Transaction};
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::change_detection::upgraded_ms;
use crate::jobs::{failed, virtual_ip, write_failure};
use crate::report::JobResult;

/// The directory with the old credentials, which exists only until all new ones are written.
const OLD_CREDENTIALS: &str = "/etc/kubernetes/pki/muster-before-renewal";

impl Transaction {
    /// Returns a transaction for the node's credentials. If an earlier one was interrupted, restores
    /// the files that it had not finished writing, and takes over its pending restarts.
    pub(crate) fn for_credentials(host: &dyn Host) -> io::Result<Self> {
        let earlier = Self::load_kind(host, Kind::Credentials)?;
        if let Some(earlier) = earlier.as_ref().filter(|it| !it.is_written) {
            earlier.restore(host, &[])?;
        }
        let mut transaction = Self {
            kind: Kind::Credentials,
            scope: Scope::ControlPlane,
            previous: OLD_CREDENTIALS.to_owned(),
            files: BTreeMap::new(),
            pods: Vec::new(),
            stale: earlier.map(|it| it.stale).unwrap_or_default(),
            is_written: false,
            upgraded_ms: upgraded_ms(host),
        };
        transaction.settle(host).map(|()| transaction)
    }

    /// Replaces the credentials at `paths` with the future `write`, which returns the static Pods
    /// that must restart to load them. Restores all files if it fails. Restarts nothing.
    pub(crate) async fn replace_credentials(
        &mut self,
        host: &dyn Host,
        paths: &[String],
        write: impl Future<Output = Result<Vec<Pod>, JobResult>>,
    ) -> Result<(), JobResult> {
        let file = |path: &String| (path.clone(), ChangedFile { existed: host.exists(path), sha256: None });
        self.files = paths.iter().map(file).collect();
        self.kind.back_up(host, &self.previous, paths).map_err(write_failure(OLD_CREDENTIALS))?;
        self.save(host, false).map_err(write_failure(CREDENTIALS))?;
        let written = write.await.and_then(|pods| {
            // A process that starts after this point reads the new files.
            let names = Vec::from_iter(pods.iter().map(|pod| pod.name));
            self.stale.extend(host.pod_processes(&names).iter().map(|process| process.pid));
            self.pods = names.into_iter().map(str::to_owned).collect();
            let flushed = host.sync_dirs(&["/etc/kubernetes", PKI]);
            flushed.and_then(|()| self.settle(host)).map_err(write_failure(CREDENTIALS))
        });
        if written.is_err() {
            *self = Self::for_credentials(host).map_err(write_failure("the previous certificates"))?;
        }
        written
    }

    /// Makes the node's current credentials final, and deletes their backups. The record remains
    /// while a process uses replaced credentials.
    pub(super) fn settle(&mut self, host: &dyn Host) -> io::Result<()> {
        self.files.clear();
        if !self.stale.is_empty() {
            self.stale = PODS.iter().flat_map(|pod| left(host, *pod, &self.stale)).map(|it| it.pid).collect();
        }
        if !self.stale.is_empty() {
            self.save(host, true)?;
        } else if host.exists(CREDENTIALS) {
            host.remove(CREDENTIALS)?;
        }
        host.remove_all(OLD_CREDENTIALS)
    }
}

/// The control plane's health before its credentials were replaced. A restart in place must not make
/// it worse.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HealthBefore {
    /// A certificate had expired. Restarted components need not stay up, because the other control
    /// planes may still have expired certificates.
    Expired,
    /// The node's API server was not ready.
    ApiDown,
    /// The node's API server was ready.
    ApiReady,
}

impl Upgrade<'_> {
    /// Restarts in place the static Pods that still use the credentials that `transaction` replaced,
    /// one at a time, and closes the transaction. Returns their names.
    pub(super) async fn restart_stale(
        &self,
        mut transaction: Transaction,
        before: HealthBefore,
    ) -> Result<Vec<&'static str>, JobResult> {
        if before != HealthBefore::Expired {
            self.check_processes_visible(&transaction.pods())?;
        }
        let mut restarted = Vec::new();
        for pod in PODS {
            let pids = Vec::from_iter(left(self.host, pod, &transaction.stale).iter().map(|it| it.pid));
            if !pids.is_empty() {
                Box::pin(self.restart_in_place(pod, &pids, before)).await?;
                restarted.push(pod.name);
            }
        }
        transaction.settle(self.host).map_err(write_failure(PKI))?;
        Ok(restarted)
    }

    async fn restart_in_place(&self, pod: Pod, pids: &[i32], before: HealthBefore) -> Result<(), JobResult> {
        let (host, name, cause) = (self.host, pod.name, Cause::ControlPlaneUnhealthy);
        let started_at = Instant::now();
        while self.kubeadm.is_kubelet_down().await {
            let problem = format!("{name} was not restarted, because the kubelet is not running");
            self.pause(started_at, OUTAGE_TIMEOUT * 2, cause, &problem).await?;
        }
        self.phase("restart");
        self.reporter.line(format!("[restart] stopping {name}; the kubelet starts it again"));
        if pod == API {
            virtual_ip::release(host, self.reporter).await;
        }
        let logs = self.observe_start().logs;
        end(host, pod, pids).await.map_err(|why| failed(Cause::Forbidden, why))?;
        if !left(host, pod, pids).is_empty() {
            return Err(failed(cause, format!("{name} did not exit")));
        } else if before != HealthBefore::Expired {
            Box::pin(self.poll_static_pods(logs, Awaited::Running(&[pod]))).await?;
        }
        let started_at = Instant::now();
        while before == HealthBefore::ApiReady && !api::own_api_ready(host).await {
            self.pause(started_at, OUTAGE_TIMEOUT * 2, cause, "the API server is no longer ready").await?;
        }
        Ok(())
    }
}
