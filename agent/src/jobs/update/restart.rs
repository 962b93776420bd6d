//! Restarts static Pods quickly: stops the kubelet, terminates the Pods' processes, and starts the
//! kubelet, which recreates the Pods immediately.
//!
//! A running kubelet would wait 30 s for the API server's watches to end, and another 10 to 15 s
//! before starting each replacement Pod.

use std::sync::atomic::Ordering;
use std::time::Duration;

use muster_model::Cause;
use tokio::time::{Instant, sleep};

use super::health::Restarted;
use super::{OUTAGE_TIMEOUT, Upgrade, etcd};
use crate::host::commands::run_checked;
use crate::host::content::read_text;
use crate::host::static_pods::{API, CONTROLLER_MANAGER, ETCD, PODS, Pod, SCHEDULER};
use crate::host::{Call, Host, PodProcess};
use crate::instruction::JobKind;
use crate::jobs::configuration::layout::ForeignKubelet;
use crate::jobs::configuration::render;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, kubelet_flag};
use crate::jobs::kubeadm::logs;
use crate::jobs::{failed, virtual_ip, write_failure};
use crate::report::JobResult;

/// A file that lists the PIDs of the static Pods to terminate. It exists while the agent has the
/// kubelet stopped. If the agent exits during that time, the agent's systemd unit sees this file
/// and starts the kubelet.
const STOPPED: &str = "/run/muster/kubelet-stopped";
/// The interval between checks on a terminating process.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The kubelet's grace period between SIGTERM and SIGKILL for a static Pod.
const GRACE: Duration = Duration::from_secs(30);
/// How long to let a terminating API server finish in-flight requests after it has closed its
/// listener.
const REQUEST_DRAIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the controller manager and the scheduler may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs `systemctl`. Ignores job cancellation, because a stopped kubelet must be started again.
pub(super) async fn systemctl(host: &dyn Host, arguments: &[&str]) -> Result<(), String> {
    run_checked(host, Call::new("systemctl", arguments, OUTAGE_TIMEOUT * 2)).await.map(drop)
}

async fn wait_while(limit: Duration, condition: impl Fn() -> bool) {
    let started_at = Instant::now();
    while condition() && started_at.elapsed() < limit {
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the PIDs that are listed in [`STOPPED`].
fn listed(host: &dyn Host) -> Vec<i32> {
    read_text(host, STOPPED).split(' ').filter_map(|pid| pid.parse().ok()).collect()
}

/// Returns the processes of `pod` among `pids` that are still running.
pub(super) fn left(host: &dyn Host, pod: Pod, pids: &[i32]) -> Vec<PodProcess> {
    let mut processes = host.pod_processes(&[pod.name]);
    processes.retain(|process| pids.contains(&process.pid));
    processes
}

/// Terminates a Pod's processes among `pids` with SIGTERM and then SIGKILL, as the kubelet would, but
/// with less time for in-flight requests.
pub(super) async fn end(host: &dyn Host, pod: Pod, pids: &[i32]) -> Result<(), String> {
    let runs = || !left(host, pod, pids).is_empty();
    let signal = |kill| left(host, pod, pids).iter().try_for_each(|it| host.end_pod_process(it, kill));
    let refused = |error| format!("cannot stop {}: {error}", pod.name);
    signal(false).map_err(refused)?;
    if pod == API {
        // With --shutdown-delay-duration, it keeps serving while load balancers remove it.
        let port = render::endpoint(host).map_or(API.port, |endpoint| endpoint.port());
        wait_while(GRACE, || runs() && host.port_in_use(port)).await;
    }
    // An etcd leader transfers leadership before it exits.
    let limit = [(API, REQUEST_DRAIN_TIMEOUT), (ETCD, GRACE)].into_iter().find(|(of, _)| *of == pod);
    wait_while(limit.map_or(EXIT_TIMEOUT, |(_, limit)| limit), runs).await;
    signal(true).map_err(refused)?;
    wait_while(GRACE, runs).await;
    Ok(())
}

/// Completes an interrupted restart of static Pods if the kubelet is still stopped. Otherwise does
/// nothing, so that Pods are not terminated unexpectedly long after the interruption.
pub(super) async fn take_over(host: &dyn Host) -> Result<(), String> {
    let is_stopped = host.exists(STOPPED) && systemctl(host, &["is-active", "kubelet"]).await.is_err();
    if is_stopped { finish(host).await } else { Ok(()) }
}

/// Terminates the processes listed in [`STOPPED`].
async fn end_all(host: &dyn Host) -> Result<(), String> {
    // Stop dependents first. An API server without its etcd would keep clients waiting.
    for pod in [SCHEDULER, CONTROLLER_MANAGER, API, ETCD] {
        end(host, pod, &listed(host)).await?;
    }
    Ok(())
}

/// Returns the paths of the CPU and memory managers' checkpoints that were written under another policy
/// than the configured one. The kubelet refuses to start with them.
fn outdated_checkpoints(host: &dyn Host) -> Vec<String> {
    let config = crate::jobs::configuration::manifest::parse(&read_text(host, KUBELET_CONFIG));
    // Drop-in files may override the policy.
    if !config.is_object() || kubelet_flag(host, "--config-dir").is_some() {
        return Vec::new();
    }
    let outdated = |manager: &str| {
        let path = format!("/var/lib/kubelet/{manager}_manager_state");
        let checkpoint: serde_json::Value = serde_json::from_str(&read_text(host, &path)).ok()?;
        let flag = kubelet_flag(host, &format!("--{manager}-manager-policy"));
        let policy = flag.as_deref().or(config[format!("{manager}ManagerPolicy")].as_str()).unwrap_or("none");
        (!checkpoint["policyName"].as_str()?.eq_ignore_ascii_case(policy)).then_some(path)
    };
    ["cpu", "memory"].into_iter().filter_map(outdated).collect()
}

async fn start_kubelet(host: &dyn Host) -> Result<(), String> {
    let reloaded = systemctl(host, &["daemon-reload"]).await;
    systemctl(host, &["start", "kubelet"]).await?;
    host.remove(STOPPED).map_err(|error| format!("cannot remove {STOPPED}: {error}"))?;
    reloaded
}

/// Terminates the processes listed in [`STOPPED`] and starts the kubelet.
async fn finish(host: &dyn Host) -> Result<(), String> {
    let ended = end_all(host).await;
    start_kubelet(host).await.and(ended)
}

impl Upgrade<'_> {
    /// Records the static Pods' current container logs and etcd's data fingerprint, so that a later
    /// health check can detect new container starts and changes to the data.
    pub(super) fn observe_start(&self) -> Restarted {
        let logs = PODS.iter().flat_map(|pod| logs::static_pod_logs(self.host, pod.name, &self.job.node_name));
        let etcd_data = if ETCD.process(self.host).is_none() { etcd::data_stamp(self.host) } else { None };
        Restarted { logs: logs.collect(), etcd_data, leases: Vec::new() }
    }

    /// Restarts static Pods: stops the kubelet, runs the future `change`, terminates the processes
    /// of `pods` and starts the kubelet. If `change` fails, no Pod is terminated.
    pub(in crate::jobs) async fn restart(
        &self,
        pods: &[Pod],
        change: impl Future<Output = Result<(), JobResult>>,
    ) -> Result<Restarted, JobResult> {
        self.check_checkpoints().await?;
        let mut names: Vec<&str> = pods.iter().map(|pod| pod.name).collect();
        if pods.contains(&ETCD) && !pods.contains(&API) {
            names.push(API.name);
        }
        let to_failure = |why| failed(Cause::KubeletUnhealthy, why);
        self.phase("restart");
        self.reporter.line(format!("[restart] {}", [&["kubelet"], &names[..]].concat().join(", ")));
        let leases = Box::pin(self.held_leases(pods)).await;
        if names.contains(&API.name) {
            virtual_ip::release(self.host, self.reporter).await;
        }
        // etcd drops the writes that arrive during a transfer, so choose a successor that needs no second one. If this
        // fails, etcd transfers its leadership as it exits.
        if pods.contains(&ETCD)
            && let Ok(Some(successor)) = Box::pin(self.host.move_etcd_leader()).await
        {
            self.reporter.line(format!("[restart] {successor} is etcd's leader"));
        }
        let mark =
            |pids: String| self.host.write_atomic(STOPPED, 0o600, pids.as_bytes()).map_err(write_failure(STOPPED));
        mark(String::new())?;
        let changed = async {
            systemctl(self.host, &["stop", "kubelet"]).await.map_err(to_failure)?;
            self.kubelet_stopped_ms.store(self.host.unix_ms(), Ordering::Relaxed);
            mark(self.host.pod_processes(&names).iter().map(|it| it.pid.to_string() + " ").collect())?;
            change.await?;
            self.remove_outdated_checkpoints()
        }
        .await;
        if changed.is_err() {
            // If this fails too, the Pods are restarted unnecessarily.
            drop(mark(String::new()));
        }
        let ended = end_all(self.host).await;
        let restarted = Restarted { leases, ..self.observe_start() };
        let started = start_kubelet(self.host).await;
        changed.and(started.and(ended).map_err(to_failure)).map(|()| restarted)
    }

    fn is_drained(&self) -> bool {
        matches!(self.job.kind, JobKind::UpdateKubelet | JobKind::LeaveControlPlane)
    }

    /// Deletes the outdated checkpoints of a drained node. On any other, running containers would lose
    /// their assigned CPUs and memory.
    fn remove_outdated_checkpoints(&self) -> Result<(), JobResult> {
        let paths = if self.is_drained() { outdated_checkpoints(self.host) } else { Vec::new() };
        paths.iter().try_for_each(|path| self.host.remove(path).map_err(write_failure(path)))
    }

    /// Fails if the running kubelet would not start again, because a manager's policy was edited by hand.
    async fn check_checkpoints(&self) -> Result<(), JobResult> {
        let Some(path) = outdated_checkpoints(self.host).pop().filter(|_| !self.is_drained()) else { return Ok(()) };
        // A kubelet that reads another file is not affected by that one.
        if ForeignKubelet::find(self.host).is_some() || systemctl(self.host, &["is-active", "kubelet"]).await.is_err() {
            return Ok(());
        }
        let message = format!(
            "the kubelet would not start again, because its configuration has another policy than {path}: revert \
             the edit, or drain the node, delete that file and restart the kubelet"
        );
        Err(failed(Cause::LocalChanges, message))
    }

    /// Completes an interrupted restart of static Pods, even if the kubelet has been started again
    /// in the meantime.
    pub(super) async fn resume_restart(&self) -> Result<(), JobResult> {
        let pids = listed(self.host);
        let pods: Vec<Pod> = PODS.into_iter().filter(|pod| !left(self.host, *pod, &pids).is_empty()).collect();
        if !self.host.exists(STOPPED) {
            return Ok(());
        } else if pods.is_empty() {
            return finish(self.host).await.map_err(|why| failed(Cause::KubeletUnhealthy, why));
        }
        self.await_other_members().await?;
        self.restart(&pods, async { Ok(()) }).await.map(drop)
    }

    /// Fails if the port of one of `pods` is in use but the agent cannot see the Pod's process, and
    /// so could not terminate it.
    pub(in crate::jobs) fn check_processes_visible(&self, pods: &[Pod]) -> Result<(), JobResult> {
        let is_hidden = |pod: &Pod| {
            self.host.exists(&pod.manifest()) && self.host.port_in_use(pod.port) && pod.process(self.host).is_none()
        };
        let Some(Pod { name, .. }) = pods.iter().copied().find(is_hidden) else { return Ok(()) };
        let message =
            format!("the agent can't see the process of {name}: run the agent in the machine's PID namespace");
        Err(failed(Cause::ControlPlaneUnhealthy, message))
    }

    /// Waits until all other etcd members respond, so that the local member can be restarted
    /// safely.
    pub(in crate::jobs) async fn await_other_members(&self) -> Result<(), JobResult> {
        self.check_processes_visible(&PODS)?;
        let started_at = Instant::now();
        // If the local member is not running, a restart cannot affect quorum.
        while ETCD.process(self.host).is_some() {
            let problem = match self.host.silent_etcd_members().await {
                Ok(silent) if silent.is_empty() => break,
                Ok(silent) => format!("etcd on {} does not answer", silent.join(", ")),
                Err(error) => error.to_string(),
            };
            let problem = format!("{problem}, so this node's control plane was not restarted");
            self.pause(started_at, OUTAGE_TIMEOUT, Cause::EtcdUnhealthy, &problem).await?;
        }
        Ok(())
    }
}
