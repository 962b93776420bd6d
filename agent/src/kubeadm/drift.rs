//! The `reconcile-control-plane` and `reconcile-worker` jobs, which repair a node after `kubeadm
//! upgrade`.
//!
//! An upgrade can drop kubeadm patches (`--patches`) from the node's files, and CAs from its
//! kubeconfigs. These jobs restore both. They check for dropped patches only once per upgrade, so
//! that later manual edits are preserved.

use std::time::Duration;

use muster_cluster::drift::MachineSettings;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

use super::change_detection;
use super::patches::{self, KUBELET, TARGETS};
use super::preflight::{KUBELET_SOCKET, first_line};
use super::{Cause, Kubeadm, ca_bundles};
use crate::api::{self, Request};
use crate::certificate_renewal::restart;
use crate::configuration::{self, baseline::Baseline};
use crate::executor::{Job, JobReporter};
use crate::report::{Failure, JobResult, Observations};

/// A marker file in the backup directory of a `kubeadm upgrade`. It records that the agent has
/// already checked whether that upgrade dropped any patches.
const CHECKED: &str = "muster-checked";
/// The interval between checks on the kubelet and the static Pods.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The timeout for static Pods to become Ready again. kubeadm allows 5 minutes for each.
const READY_LIMIT: Duration = Duration::from_secs(5 * 60);
/// The precision of the kernel's process start times, in milliseconds.
const START_SLACK_MS: u64 = 2_000;

/// A static Pod manifest or kubelet configuration file from which an upgrade dropped the kubeadm
/// patches.
struct UnpatchedFile {
    target: &'static str,
    without: Zeroizing<String>,
    with: Zeroizing<String>,
}

/// The mirror Pod of one of kubeadm's static Pods.
struct StaticPod {
    node: String,
    /// The component's name, such as `kube-apiserver`.
    component: String,
    /// The Pod's config hash, which changes with its manifest.
    hash: String,
    ready: bool,
}

fn failed(cause: Cause, message: impl Into<String>) -> JobResult {
    JobResult::Failed(Failure::untouched(cause, message))
}

async fn pause(job: &Job) -> Result<(), JobResult> {
    job.stop.run_until_cancelled(sleep(POLL_INTERVAL)).await.ok_or(JobResult::Stopped)
}

impl Kubeadm {
    /// Runs a `reconcile-control-plane` or `reconcile-worker` job. The job's argument is a JSON
    /// [`MachineSettings`].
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
        let settings: MachineSettings = serde_json::from_str(&job.argument)
            .map_err(|_| failed(Cause::PayloadUnreadable, "the server sent invalid settings for this machine"))?;
        self.check_no_kubeadm()?;
        let mut without = Vec::new();
        for name in ca_bundles::lost(host) {
            let since = self.since(&ca_bundles::path(name));
            let lost_ms = host.written_ms(&ca_bundles::path(name));
            without.push((name, lost_ms.saturating_sub(START_SLACK_MS)..host.unix_ms()));
            ca_bundles::restore_ca_bundle(host, name)
                .map_err(|error| failed(Cause::FilesNotWritten, format!("cannot write {name}: {error}")))?;
            done.push(format!("the second CA of {name} {since}"));
        }
        let patched = self.restore_patches(&settings, job, done).await;
        if patched == Err(JobResult::Stopped) {
            return patched;
        }
        // Restart last, because patching may have restarted these Pods already. Do so even if
        // patching failed, because a retry would find no lost CA.
        for (name, within) in without {
            restart::restart_if_started_within(self, name, within, job, reporter).await?;
        }
        patched
    }

    async fn restore_patches(
        &self,
        settings: &MachineSettings,
        job: &Job,
        done: &mut Vec<String>,
    ) -> Result<(), JobResult> {
        let host = self.host.as_ref();
        // The cluster file may already name a directory that this node does not use yet.
        let directory = configuration::applied(host).map_or_else(|| settings.patches.clone(), |it| it.kubelet.patches);
        let mut backups = change_detection::backups(host);
        backups.retain(|dir| !directory.is_empty() && !host.exists(&format!("{dir}/{CHECKED}")));
        let mut lost = Vec::new();
        for target in TARGETS.into_iter().filter(|target| settings.control_plane || *target == KUBELET) {
            // The baseline includes the patches. The backups may predate a configuration change.
            if Baseline::load(host).matches(host, &patches::path(target)) {
                continue;
            }
            let cause = match target != KUBELET && patches::needs_missing_kubectl(host, &directory) {
                true => Cause::KubectlMissing,
                false => Cause::InvalidConfiguration,
            };
            let to_failure = |why| failed(cause, why);
            if let Some(with) = patches::restored(host, &directory, target, &backups).await.map_err(to_failure)? {
                lost.push(UnpatchedFile {
                    target,
                    without: patches::read(host, &patches::path(target)).map_err(to_failure)?,
                    with,
                });
            }
        }
        let (kubelet, pods): (Vec<UnpatchedFile>, Vec<UnpatchedFile>) =
            lost.into_iter().partition(|lost| lost.target == KUBELET);
        for lost in &kubelet {
            let since = self.since(&patches::path(KUBELET));
            self.patch_kubelet(lost, job).await?;
            done.push(format!("the patches of the kubelet {since}"));
        }
        let have_come_back = pods.is_empty() || self.patch_pods(&pods, job, done).await?;
        // Mark the upgrades as checked even on failure: each retry would disrupt the Pods again.
        backups.iter().try_for_each(|dir| self.write(&format!("{dir}/{CHECKED}"), ""))?;
        let advice = "static Pods did not become Ready with their patches, so the patches were reverted. Correct them, then \
             run `kubeadm upgrade node --patches DIR` on the machine";
        if have_come_back { Ok(()) } else { Err(failed(Cause::ControlPlaneUnhealthy, advice)) }
    }

    /// Fails if another kubeadm process is running, because it may be writing the same files.
    pub(crate) fn check_no_kubeadm(&self) -> Result<(), JobResult> {
        let message = "kubeadm is running on this machine, so no changes are made until it exits";
        if self.is_kubeadm_running() { Err(failed(Cause::Interrupted, message)) } else { Ok(()) }
    }

    fn since(&self, path: &str) -> String {
        format!("(lost {} s ago)", self.host.unix_ms().saturating_sub(self.host.written_ms(path)) / 1000)
    }

    fn write(&self, path: &str, text: &str) -> Result<(), JobResult> {
        let written = self.host.write_atomic(path, 0o600, text.as_bytes());
        written.map_err(|error| failed(Cause::FilesNotWritten, format!("cannot write {path}: {error}")))
    }

    /// Reapplies the kubeadm patches that an upgrade dropped from the kubelet's configuration file.
    /// Restarts the kubelet only if it was started with the unpatched file.
    async fn patch_kubelet(&self, lost: &UnpatchedFile, job: &Job) -> Result<(), JobResult> {
        let (host, path) = (self.host.as_ref(), patches::path(KUBELET));
        let lost_ms = host.written_ms(&path);
        self.check_no_kubeadm()?;
        self.write(&path, &lost.with)?;
        // A starting kubelet reads the file shortly before it creates its socket.
        pause(job).await?;
        if host.written_ms(KUBELET_SOCKET) >= lost_ms && !self.is_kubelet_down().await {
            first_line(host, "systemctl", &["restart", "kubelet"]).await;
        }
        Ok(())
    }

    /// Lists kubeadm's static Pods on all control-plane nodes of the cluster.
    async fn static_pods(&self) -> Result<Vec<StaticPod>, Failure> {
        let list = api::call(self.host.as_ref(), api::ADMIN, &Request::list_static_pods()).await?;
        let list =
            list.ok_or_else(|| Failure::untouched(Cause::ApiServerUnreachable, "cannot list the static Pods"))?;
        let pods = api::items(&list["items"]).iter().map(|pod| StaticPod {
            node: api::text(&pod["spec"]["nodeName"]),
            component: api::text(&pod["metadata"]["labels"]["component"]),
            hash: api::text(&pod["metadata"]["annotations"]["kubernetes.io/config.hash"]),
            ready: api::ready_condition(pod)["status"] == "True",
        });
        Ok(pods.filter(|pod| !pod.hash.is_empty()).collect())
    }

    /// Writes the patched version of each static Pod manifest in `lost`, which restarts its Pod. If
    /// any of these Pods does not become Ready, reverts the manifests and returns `false`.
    async fn patch_pods(&self, lost: &[UnpatchedFile], job: &Job, done: &mut Vec<String>) -> Result<bool, JobResult> {
        let before = self.static_pods().await.map_err(JobResult::Failed)?;
        if let Some(pod) = before.iter().find(|pod| pod.node != job.node_name && !pod.ready) {
            let message =
                format!("{} on {} is not Ready, so this node's Pods are not restarted yet", pod.component, pod.node);
            return Err(failed(Cause::ControlPlaneUnhealthy, message));
        }
        self.check_no_kubeadm()?;
        let description = |lost: &UnpatchedFile| {
            format!("the patches of {} {}", lost.target, self.since(&patches::path(lost.target)))
        };
        let description: Vec<String> = lost.iter().map(description).collect();
        lost.iter().try_for_each(|lost| self.write(&patches::path(lost.target), &lost.with))?;
        let is_back = |lost: &UnpatchedFile, pod: &StaticPod| {
            pod.node == job.node_name
                && pod.component == lost.target
                && pod.ready
                && before.iter().all(|old| old.hash != pod.hash)
        };
        let started_at = Instant::now();
        while started_at.elapsed() < READY_LIMIT {
            pause(job).await?;
            // The API is unavailable while a sole API server restarts.
            let pods = self.static_pods().await.unwrap_or_default();
            if lost.iter().all(|lost| pods.iter().any(|pod| is_back(lost, pod))) {
                done.extend(description);
                return Ok(true);
            }
        }
        // Do not overwrite manifests that have been modified in the meantime.
        let is_ours = |lost: &&UnpatchedFile| {
            patches::read(self.host.as_ref(), &patches::path(lost.target)).as_ref() == Ok(&lost.with)
        };
        lost.iter().filter(is_ours).try_for_each(|lost| self.write(&patches::path(lost.target), &lost.without))?;
        Ok(false)
    }
}
