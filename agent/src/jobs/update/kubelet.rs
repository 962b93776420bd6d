//! The `update-kubelet` job, and the checks that the new kubelet will start.

use std::time::Duration;

use muster_model::Cause;
use muster_model::release::minor;
use tokio::time::{Instant, sleep};

use super::binaries::{KUBEADM, KUBECTL, KUBELET};
use super::effects::Goal;
use super::health::{CRASH_LOOP_CRASHES, Restarted};
use super::installed::Installed;
use super::{OUTAGE_TIMEOUT, READY_TIMEOUT, Upgrade};
use crate::clients::api::{self, Request};
use crate::host::EntryKind;
use crate::host::commands::first_line;
use crate::host::content::read_text;
use crate::host::static_pods::{PODS, Pod};
use crate::jobs::configuration::{Scope, manifest};
use crate::jobs::kubeadm::change_detection::{FLAG_FILES, KUBELET_CONFIG, KUBELET_FLAGS, flags};
use crate::jobs::kubeadm::kubelet_certificate::{SERVING_TIMEOUT, time_without_serving_certificate};
use crate::jobs::kubeadm::logs;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::{JobResult, NodeObservation, Observations};

/// A copy of the previous kubelet binary, for rollback.
const OLD_KUBELET: &str = "/var/lib/muster-upgrade/old/kubelet";
/// The name of the checkpoint file that lists the static Pods to restart together with the kubelet.
/// Its existence also shows that the replacement of the kubelet binary has begun.
const PODS_TERMINATED: &str = "pods";
/// An obsolete kubelet flag that `kubeadm upgrade` automatically removes from `kubeadm-flags.env`.
const REMOVED_BY_KUBEADM: &str = "--pod-infra-container-image";
/// The first minor version whose kubelet refuses cgroup v1 by default.
const REFUSES_CGROUP_V1: u32 = 35;
/// How long to wait for the Node to report the target version when the new kubelet binary was
/// already installed. After this time, the agent restarts the kubelet.
const REPORT_LIMIT: Duration = Duration::from_secs(20);

/// How long a reconfigured kubelet must run without a restart. It validates some settings only after
/// it has opened its port.
const STABLE_TIME: Duration = Duration::from_secs(5);
/// The interval between checks of systemd's restart counter.
const CRASH_POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Upgrade<'_> {
    /// Checks whether the binary `kubelet` supports `flag`.
    pub(super) async fn has_flag(&self, kubelet: &'static str, flag: &str) -> Result<bool, JobResult> {
        // The kubelet parses its flags before printing help. The help text omits hidden flags.
        match self.run(kubelet, &["--help", &format!("{flag}=true")]).await {
            Err(JobResult::Stopped) => Err(JobResult::Stopped),
            Err(JobResult::Failed(failure)) => Ok(!failure.message.contains("unknown flag")),
            _ => Ok(true),
        }
    }

    /// Checks that the target version's kubelet supports this machine's flags and cgroup version.
    pub(super) async fn check_kubelet(&self) -> Result<(), JobResult> {
        let (next, version) = (self.target_binary(KUBELET).await, &self.target.version);
        for file in FLAG_FILES {
            let text = read_text(self.host, file);
            for flag in flags(&text).filter(|flag| (file, *flag) != (KUBELET_FLAGS, REMOVED_BY_KUBEADM)) {
                if !self.has_flag(next, flag).await? {
                    let message = format!("the kubelet of {version} does not support {flag}: remove it from {file}");
                    return Err(failed(Cause::InvalidConfiguration, message));
                }
            }
        }
        self.check_cgroups()
    }

    /// Checks that the target version's kubelet supports this machine's cgroup version.
    pub(super) fn check_cgroups(&self) -> Result<(), JobResult> {
        let version = &self.target.version;
        let is_v1 = !self.host.exists("/sys/fs/cgroup/cgroup.controllers");
        let is_allowed = manifest::parse(&read_text(self.host, KUBELET_CONFIG))["failCgroupV1"] == false;
        if minor(version) >= Some(REFUSES_CGROUP_V1) && is_v1 && !is_allowed {
            let message = format!(
                "the kubelet of {version} refuses cgroup v1: boot with systemd.unified_cgroup_hierarchy=1, or set \
                 failCgroupV1: false for the cluster's kubelets"
            );
            return Err(failed(Cause::SystemVerification, message));
        }
        Ok(())
    }

    pub(super) async fn upgrade_kubelet(&self) -> Result<Observations, JobResult> {
        // An earlier run was interrupted before it could roll back. The API may be down until it
        // does.
        if self.read_checkpoint(PODS_TERMINATED).is_some() && self.await_process().await.is_err() {
            Box::pin(self.roll_back_kubelet()).await?;
        }
        self.check_machine()?;
        let mut staged = self.stage_binaries(&[KUBEADM, KUBECTL, KUBELET]).await?;
        let is_installed = staged.pop_if(|program| *program == KUBELET).is_none();
        self.check_kubelet().await?;
        let maps = self.config_maps().await?;
        Box::pin(self.plan_upgrade(Scope::Kubelet, &maps)).await?;
        let runtime = Box::pin(self.stage_runtime(&api::text(&maps.cluster["imageRepository"]))).await?;
        Box::pin(self.install_runtime(&runtime)).await?;
        self.install(&staged).await?;
        if !is_installed {
            self.deadline().check_before("replacing the kubelet")?;
        }
        let mut leases = Vec::new();
        if !is_installed || self.await_node(false, REPORT_LIMIT).await.is_err() {
            Box::pin(self.write_kubelet_settings()).await?;
            leases = Box::pin(self.replace_kubelet(is_installed)).await?.leases;
        }
        self.phase("wait");
        if let Err(ended) = self.releasing(leases, Box::pin(self.await_start())).await {
            if ended == JobResult::Stopped || self.read_checkpoint(PODS_TERMINATED).is_none() {
                return Err(ended);
            }
            let is_running = Box::pin(self.roll_back_kubelet()).await.is_ok();
            let state = if is_running { "is running again" } else { "does not start either" };
            return Err(map_failure_message(ended, |why| format!("{why}; the previous kubelet {state}")));
        }
        // Install packages last: a package manager may block for minutes, and may restart the
        // kubelet.
        let package = self.read_checkpoint(PODS_TERMINATED).map(|_| KUBELET);
        self.install_packages(package.as_slice()).await?;
        self.await_process().await?;
        if self.target.control_plane {
            self.await_healthy().await?;
        }
        let node = match self.await_node(true, READY_TIMEOUT).await {
            Ok(node) => node,
            Err(ended) => return Err(self.with_log_excerpts(ended).await),
        };
        if !Installed::load(self.host).pinned.is_empty()
            && let Ok(needed) = self.target_images(&maps.cluster, &[]).await
        {
            Box::pin(self.unpin_unused_images(needed)).await;
        }
        let observed = Box::pin(self.observe(Goal::KubeletVersion)).await?;
        let summary = format!("the kubelet runs {}", self.target.version);
        Ok(Observations { node: Some(Box::new(node)), ..observed.done(summary) })
    }

    /// Replaces the kubelet binary with the downloaded target version, and restarts the kubelet. If
    /// `is_installed` is set, the binary is already in place and the kubelet is only restarted.
    async fn replace_kubelet(&self, is_installed: bool) -> Result<Restarted, JobResult> {
        let pods = self.pods_to_restart().await?;
        if !pods.is_empty() {
            self.await_other_members().await?;
        }
        if is_installed {
            return self.restart(&pods, async { Ok(()) }).await;
        }
        if let Some(path) = self.host.program_path(KUBELET.name).filter(|_| !self.host.exists(OLD_KUBELET)) {
            self.host.copy(&path, OLD_KUBELET, EntryKind::File).map_err(write_failure(OLD_KUBELET))?;
        }
        self.write_checkpoint(PODS_TERMINATED, &pods.iter().map(|pod| pod.name.to_owned()).collect::<Vec<_>>())?;
        self.restart(&pods, self.replace(KUBELET, KUBELET.staged)).await
    }

    /// Runs only the kubelet phases of `kubeadm upgrade node`.
    async fn write_kubelet_settings(&self) -> Result<(), JobResult> {
        let mut skipped = self.phases("node").await;
        skipped.retain(|phase| ["preflight", "control-plane", "addon"].contains(&phase.as_str()));
        self.kubeadm_upgrade(&["node"], &skipped).await
    }

    /// Returns the static Pods that must be restarted together with the kubelet: all of them for a
    /// minor upgrade, and none for a patch upgrade. A kubelet of another minor version computes
    /// different Pod hashes, so it would start duplicates of the running Pods.
    async fn pods_to_restart(&self) -> Result<Vec<Pod>, JobResult> {
        let pods: Vec<Pod> = PODS.into_iter().filter(|pod| self.host.exists(&pod.manifest())).collect();
        if pods.is_empty() {
            return Ok(pods);
        }
        let node = self.request_existing(&Request::get_node(&self.job.node_name)).await?;
        let running = api::text(&node["status"]["nodeInfo"]["kubeletVersion"]);
        Ok(if minor(&running) == minor(&self.target.version) { Vec::new() } else { pods })
    }

    async fn await_process(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while self.kubeadm.is_kubelet_down().await {
            self.pause(started_at, OUTAGE_TIMEOUT, Cause::KubeletUnhealthy, "the kubelet is not running").await?;
        }
        Ok(())
    }

    /// Waits until the kubelet is running, its Node reports the target version, and it passes the probe gate.
    async fn await_start(&self) -> Result<(), JobResult> {
        let reported = async {
            self.await_process().await?;
            self.await_node(false, READY_TIMEOUT).await.map(drop)
        };
        Box::pin(self.watch_kubelet(self.deadline().interrupt_wait("the new kubelet", Box::pin(reported)))).await?;
        self.deadline().interrupt_wait("a new Pod", Box::pin(self.pass_probe_gate())).await
    }

    /// Returns how many times systemd has restarted the kubelet after a crash, or `None` if systemd
    /// does not report the count.
    async fn kubelet_restarts(&self) -> Option<usize> {
        first_line(self.host, "systemctl", &["show", "kubelet", "--property=NRestarts", "--value"]).await.parse().ok()
    }

    /// Waits until the kubelet is crash-looping. Crashes from before this call do not count.
    async fn await_crash_loop(&self) {
        let mut before = None;
        loop {
            let now = self.kubelet_restarts().await;
            before = before.or(now);
            if now.zip(before).is_some_and(|(now, before)| now >= before + CRASH_LOOP_CRASHES) {
                return;
            }
            sleep(CRASH_POLL_INTERVAL).await;
        }
    }

    /// Awaits the future `wait`, but fails as soon as the kubelet is crash-looping. The error
    /// message includes log excerpts.
    pub(super) async fn watch_kubelet<T>(
        &self,
        wait: impl Future<Output = Result<T, JobResult>>,
    ) -> Result<T, JobResult> {
        let outcome = tokio::select! {
            outcome = Box::pin(wait) => Some(outcome),
            () = Box::pin(self.await_crash_loop()) => None,
        };
        match outcome {
            Some(Ok(value)) => Ok(value),
            Some(Err(ended)) => Err(Box::pin(self.with_log_excerpts(ended)).await),
            None => {
                let error = logs::kubelet_error(self.host, self.started_at_ms, &self.scrubber, self.reporter).await;
                let error = error.unwrap_or_else(|| "see `journalctl -u kubelet`".to_owned());
                Err(failed(Cause::KubeletUnhealthy, format!("the kubelet is crash-looping: {error}")))
            }
        }
    }

    /// Waits until a reconfigured kubelet has run for [`STABLE_TIME`] and its Node is Ready.
    pub(super) async fn await_reconfigured_kubelet(&self) -> Result<(), JobResult> {
        self.watch_kubelet(Box::pin(self.await_stable_and_ready())).await
    }

    /// Waits until the kubelet has the serving certificate that it now requests from the cluster.
    pub(super) async fn await_serving_certificate(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while time_without_serving_certificate(self.host).is_some() {
            let problem = "with serverTLSBootstrap, the kubelet gets no serving certificate, so `kubectl logs` would \
                           fail: declare the node's address in the cluster file, or approve its CSR during the update";
            self.pause(started_at, SERVING_TIMEOUT, Cause::KubeletUnhealthy, problem).await?;
        }
        Ok(())
    }

    async fn await_stable_and_ready(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        // The restart count of the running kubelet, and when it was first observed.
        let mut run: Option<(Option<usize>, Instant)> = None;
        loop {
            let restarts = self.kubelet_restarts().await;
            let is_up = !self.kubeadm.is_kubelet_down().await;
            run = is_up.then(|| run.filter(|(count, _)| *count == restarts).unwrap_or((restarts, Instant::now())));
            let problem = if run.is_none_or(|(_, since)| since.elapsed() < STABLE_TIME) {
                "the kubelet does not stay up".to_owned()
            } else {
                match api::observe_node(self.host, &self.job.node_name).await {
                    Ok(node) if node.ready => return Ok(()),
                    Ok(node) => format!("the Node is not Ready: {}", node.message),
                    Err(failure) => failure.message,
                }
            };
            self.pause(started_at, READY_TIMEOUT, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    /// Waits until this Node reports the target version and, if `ready` is set, is Ready.
    async fn await_node(&self, ready: bool, limit: Duration) -> Result<NodeObservation, JobResult> {
        let started_at = Instant::now();
        loop {
            let problem = match api::observe_node(self.host, &self.job.node_name).await {
                Err(failure) => failure.message,
                Ok(node) if !node.found => node.message,
                Ok(node) if !self.is_target(&node.kubelet_version) => {
                    format!("the Node reports kubelet version {}", node.kubelet_version)
                }
                Ok(node) if node.ready || !ready => return Ok(node),
                Ok(node) => format!("the Node is not Ready: {}", node.message),
            };
            self.pause(started_at, limit, Cause::NotReady, &problem).await?;
        }
    }

    /// Rolls back to the previous kubelet binary and configuration. Needs no API server.
    async fn roll_back_kubelet(&self) -> Result<(), JobResult> {
        let ended = self.read_checkpoint(PODS_TERMINATED).unwrap_or_default();
        let pods: Vec<Pod> = PODS.into_iter().filter(|pod| ended.iter().any(|name| name == pod.name)).collect();
        if !pods.is_empty() {
            self.await_other_members().await?;
        }
        let change = async {
            self.restore_old_settings().map_err(write_failure("the kubelet's settings"))?;
            self.replace(KUBELET, OLD_KUBELET).await
        };
        let leases = self.restart(&pods, change).await?.leases;
        self.releasing(leases, Box::pin(self.await_process())).await
    }
}
