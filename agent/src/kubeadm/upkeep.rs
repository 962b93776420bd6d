//! The jobs `keep-control-plane` and `keep-worker`: they set again what kubeadm has taken from this
//! machine. Each upgrade is looked at once, so what a person changes after it stays.

use std::time::Duration;

use muster_cluster::upkeep::MachineSettings;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

use super::patches::{self, KUBELET, TARGETS};
use super::preflight::{KUBELET_SOCKET, first_line};
use super::renew::restart;
use super::{Cause, Kubeadm, authorities, changes};
use crate::api::{self, Request};
use crate::executor::{Feed, Job};
use crate::report::{Ended, Failure, Seen};

/// This file in the folder that an upgrade has left says that it was looked at.
const CHECKED: &str = "muster-checked";
/// The polling interval.
const LOOK_AGAIN: Duration = Duration::from_secs(3);
/// How long static Pods may take to be Ready again. kubeadm gives each of them five minutes.
const READY_LIMIT: Duration = Duration::from_secs(5 * 60);
/// The kernel tells the start of a process no more exactly than this, in milliseconds.
const START_SLACK_MS: u64 = 2_000;

/// A file that has lost its patches.
struct Lost {
    target: &'static str,
    without: Zeroizing<String>,
    with: Zeroizing<String>,
}

/// The mirror Pod of one of kubeadm's static Pods.
struct StaticPod {
    node: String,
    /// Such as `kube-apiserver`.
    component: String,
    /// Changes with its manifest.
    hash: String,
    ready: bool,
}

fn failed(cause: Cause, message: impl Into<String>) -> Ended {
    Ended::Failed(Failure::untouched(cause, message))
}

async fn pause(job: &Job) -> Result<(), Ended> {
    job.stop.run_until_cancelled(sleep(LOOK_AGAIN)).await.ok_or(Ended::Stopped)
}

impl Kubeadm {
    /// Does either job. The argument is a [`MachineSettings`], as JSON.
    pub(super) async fn keep(&self, job: &Job, feed: &Feed) -> Ended {
        let mut done = Vec::new();
        let ended = self.keep_all(job, feed, &mut done).await;
        // The server records an event if the summary is not empty.
        let summary = done.join(", ");
        match ended {
            Ok(()) => Ended::Succeeded(Seen { summary, ..Seen::default() }),
            Err(Ended::Failed(failure)) if !done.is_empty() => {
                failed(failure.cause, format!("after it had set again {summary}: {}", failure.message))
            }
            Err(ended) => ended,
        }
    }

    async fn keep_all(&self, job: &Job, feed: &Feed, done: &mut Vec<String>) -> Result<(), Ended> {
        let host = self.host.as_ref();
        let settings: MachineSettings = serde_json::from_str(&job.argument)
            .map_err(|_| failed(Cause::PayloadUnreadable, "the settings of this machine can't be read"))?;
        self.check_no_kubeadm()?;
        let mut without = Vec::new();
        for name in authorities::lost(host) {
            let since = self.since(&authorities::path(name));
            let lost_ms = host.written_ms(&authorities::path(name));
            without.push((name, lost_ms.saturating_sub(START_SLACK_MS)..host.unix_ms()));
            authorities::put_back(host, name)
                .map_err(|error| failed(Cause::FilesNotWritten, format!("cannot write {name}: {error}")))?;
            done.push(format!("the second authority of {name} {since}"));
        }
        let patched = self.keep_patches(&settings, job, done).await;
        if patched == Err(Ended::Stopped) {
            return patched;
        }
        // Last, because patches may have restarted them already. Also if those have failed: the
        // next try finds no authority lost.
        for (name, within) in without {
            restart::if_started(self, name, within, job, feed).await?;
        }
        patched
    }

    async fn keep_patches(&self, settings: &MachineSettings, job: &Job, done: &mut Vec<String>) -> Result<(), Ended> {
        let host = self.host.as_ref();
        let mut backups = changes::backups(host);
        backups.retain(|dir| !settings.patches.is_empty() && !host.exists(&format!("{dir}/{CHECKED}")));
        let mut lost = Vec::new();
        for target in TARGETS.into_iter().filter(|target| settings.control_plane || *target == KUBELET) {
            let cause = match target != KUBELET && patches::lack_kubectl(host, &settings.patches) {
                true => Cause::KubectlMissing,
                false => Cause::InvalidConfiguration,
            };
            let unfit = |why| failed(cause, why);
            if let Some(with) = patches::restored(host, &settings.patches, target, &backups).await.map_err(unfit)? {
                lost.push(Lost { target, without: patches::read(host, &patches::path(target)).map_err(unfit)?, with });
            }
        }
        let (kubelet, pods): (Vec<Lost>, Vec<Lost>) = lost.into_iter().partition(|lost| lost.target == KUBELET);
        for lost in &kubelet {
            let since = self.since(&patches::path(KUBELET));
            self.patch_kubelet(lost, job).await?;
            done.push(format!("the patches of the kubelet {since}"));
        }
        let have_come_back = pods.is_empty() || self.patch_pods(&pods, job, done).await?;
        // Also if they have not: each further try would stop them again.
        backups.iter().try_for_each(|dir| self.write(&format!("{dir}/{CHECKED}"), ""))?;
        let advice = "static Pods did not become Ready with their patches, so these were taken off again. Correct them, \
                      then run `kubeadm upgrade node --patches FOLDER` on the machine";
        if have_come_back { Ok(()) } else { Err(failed(Cause::ControlPlaneUnhealthy, advice)) }
    }

    /// Fails while somebody else runs kubeadm, which may be writing the same files.
    pub(super) fn check_no_kubeadm(&self) -> Result<(), Ended> {
        let message = "kubeadm runs on this machine; nothing is changed beside it";
        if self.is_at_work() { Err(failed(Cause::Interrupted, message)) } else { Ok(()) }
    }

    fn since(&self, path: &str) -> String {
        format!("(lost {} s ago)", self.host.unix_ms().saturating_sub(self.host.written_ms(path)) / 1000)
    }

    fn write(&self, path: &str, text: &str) -> Result<(), Ended> {
        let written = self.host.lay(path, 0o600, text.as_bytes());
        written.map_err(|error| failed(Cause::FilesNotWritten, format!("cannot write {path}: {error}")))
    }

    /// A kubelet that has run since before the upgrade still has its patches, and is not restarted.
    async fn patch_kubelet(&self, lost: &Lost, job: &Job) -> Result<(), Ended> {
        let (host, path) = (self.host.as_ref(), patches::path(KUBELET));
        let lost_ms = host.written_ms(&path);
        self.check_no_kubeadm()?;
        self.write(&path, &lost.with)?;
        // One that is starting has read the file, and makes its socket a moment later.
        pause(job).await?;
        if host.written_ms(KUBELET_SOCKET) >= lost_ms && !self.lacks_kubelet().await {
            first_line(host, "systemctl", &["restart", "kubelet"]).await;
        }
        Ok(())
    }

    /// Lists the static Pods of all control planes.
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

    /// Writes the static Pods, which restarts them. If they do not become Ready, it writes them as
    /// they were, and returns false.
    async fn patch_pods(&self, lost: &[Lost], job: &Job, done: &mut Vec<String>) -> Result<bool, Ended> {
        let before = self.static_pods().await.map_err(Ended::Failed)?;
        if let Some(pod) = before.iter().find(|pod| pod.node != job.node_name && !pod.ready) {
            let message = format!("{} on {} is not Ready, so nothing is restarted here yet", pod.component, pod.node);
            return Err(failed(Cause::ControlPlaneUnhealthy, message));
        }
        self.check_no_kubeadm()?;
        let said = |lost: &Lost| format!("the patches of {} {}", lost.target, self.since(&patches::path(lost.target)));
        let said: Vec<String> = lost.iter().map(said).collect();
        lost.iter().try_for_each(|lost| self.write(&patches::path(lost.target), &lost.with))?;
        let is_back = |lost: &Lost, pod: &StaticPod| {
            pod.node == job.node_name
                && pod.component == lost.target
                && pod.ready
                && before.iter().all(|old| old.hash != pod.hash)
        };
        let began = Instant::now();
        while began.elapsed() < READY_LIMIT {
            pause(job).await?;
            // The API is away while its only server restarts.
            let pods = self.static_pods().await.unwrap_or_default();
            if lost.iter().all(|lost| pods.iter().any(|pod| is_back(lost, pod))) {
                done.extend(said);
                return Ok(true);
            }
        }
        // What somebody else has written meanwhile stays.
        let is_ours =
            |lost: &&Lost| patches::read(self.host.as_ref(), &patches::path(lost.target)).as_ref() == Ok(&lost.with);
        lost.iter().filter(is_ours).try_for_each(|lost| self.write(&patches::path(lost.target), &lost.without))?;
        Ok(false)
    }
}
