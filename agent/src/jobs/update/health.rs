//! Waits for restarted static Pods to become healthy. A crash loop ends the wait early, whereas a
//! slow start gets the full timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use muster_model::Cause;
use tokio::time::Instant;

use super::leases::HeldLease;
use super::{READY_TIMEOUT, Upgrade};
use crate::clients::api;
use crate::host::PodProcess;
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::jobs::kubeadm::logs;
use crate::jobs::{failed, map_failure_message};
use crate::report::JobResult;

/// How long a restarted component must keep running before the agent assumes that its new flags are
/// valid, in milliseconds.
const SETTLED_MS: u64 = 3_000;
/// The timeout for a static Pod to run again. It exceeds the kubelet's longest restart backoff of 5
/// minutes.
const START_TIMEOUT: Duration = Duration::from_secs(6 * 60);
/// The number of crashes that make a crash loop. A single crash may have a transient cause.
pub(super) const CRASH_LOOP_CRASHES: usize = 2;
/// The number of consecutive polls that must find no process before a container counts as exited.
/// One poll is not enough, because the runtime creates a container's log before it starts the
/// process.
const POLLS_UNTIL_EXITED: u32 = 2;

/// A snapshot of the node during a restart of static Pods, taken after their old processes exited
/// and before the kubelet started again.
pub(in crate::jobs) struct Restarted {
    /// The paths of the static Pods' container logs that existed before the kubelet started again.
    /// A log that is not in this set belongs to a restarted container.
    pub(in crate::jobs) logs: BTreeSet<String>,
    /// The fingerprint of etcd's data, if etcd was not running.
    pub(super) etcd_data: Option<u64>,
    /// The Leases that the terminated processes held.
    pub(in crate::jobs) leases: Vec<HeldLease>,
}

/// The static Pods that must become healthy.
#[derive(Clone, Copy)]
pub(in crate::jobs) enum Awaited<'a> {
    /// All of them.
    All,
    /// These must stay up, except those whose dependency is down, possibly because of other nodes.
    Running(&'a [Pod]),
}

/// The result of one health check of the control plane.
struct Health {
    /// The reason why the local etcd cannot serve a linearizable read, if any.
    etcd_error: Option<String>,
    is_api_ready: bool,
    processes: Vec<PodProcess>,
}

impl Health {
    fn process(&self, pod: Pod) -> Option<&PodProcess> {
        self.processes.iter().rfind(|process| process.program == pod.name)
    }

    /// Checks whether the dependency of `pod` is healthy. The API server depends on etcd; the
    /// controller manager and the scheduler depend on the API server.
    fn has_dependency(&self, pod: Pod) -> bool {
        pod == ETCD || if pod == API { self.etcd_error.is_none() } else { self.is_api_ready }
    }

    /// Returns the reason why `pod` is unhealthy, if any.
    fn problem(&self, pod: Pod, now_ms: u64, awaited: Awaited<'_>) -> Option<String> {
        let is_down = self.process(pod).is_none_or(|process| process.started_ms + SETTLED_MS > now_ms);
        let down = || format!("{} does not stay up", pod.name);
        if let Awaited::Running(pods) = awaited {
            (is_down && pods.contains(&pod) && self.has_dependency(pod)).then(down)
        } else if is_down {
            Some(down())
        } else if pod == ETCD {
            self.etcd_error.clone()
        } else {
            (pod == API && !self.is_api_ready).then(|| "the API server is not ready".to_owned())
        }
    }
}

/// The history of one static Pod's container starts since the agent restarted the Pod, used to
/// detect a crash loop.
struct Starts {
    pod: Pod,
    /// The paths of the container's logs, one per start, oldest first.
    logs: Vec<String>,
    /// Whether the component that this Pod depends on (etcd or the API server) was healthy at the
    /// previous poll.
    had_dependency: bool,
    /// Whether the component that this Pod depends on (etcd or the API server) was healthy both
    /// before and after the container last started.
    began_with_dependency: bool,
    polls_without_process: u32,
}

impl Starts {
    fn new(pod: Pod) -> Self {
        let had_dependency = pod == ETCD;
        Self { pod, logs: Vec::new(), had_dependency, began_with_dependency: false, polls_without_process: 0 }
    }

    fn record(&mut self, new_logs: Vec<String>, health: &Health) {
        let has_dependency = health.has_dependency(self.pod);
        if !new_logs.is_empty() {
            (self.began_with_dependency, self.polls_without_process) = (self.had_dependency && has_dependency, 0);
            self.logs.extend(new_logs);
        }
        self.had_dependency = has_dependency;
        self.polls_without_process =
            if health.process(self.pod).is_some() { 0 } else { self.polls_without_process + 1 };
    }

    fn is_crash_loop(&self) -> bool {
        self.logs.len() >= CRASH_LOOP_CRASHES
            && self.began_with_dependency
            && self.polls_without_process >= POLLS_UNTIL_EXITED
    }
}

impl Upgrade<'_> {
    /// Waits until this node's static Pods are healthy.
    pub(super) async fn await_healthy(&self) -> Result<(), JobResult> {
        Box::pin(self.await_static_pods(self.observe_start())).await
    }

    /// Waits until this node's static Pods are healthy after a restart. Meanwhile, releases the
    /// leader election Leases that their terminated processes held.
    pub(super) async fn await_static_pods(&self, Restarted { logs, leases, .. }: Restarted) -> Result<(), JobResult> {
        self.releasing(leases, Box::pin(self.poll_static_pods(logs, Awaited::All))).await
    }

    /// Checks the control plane's health by probing the components directly, because their Pods'
    /// Ready condition lags by 10 to 20 s.
    async fn health(&self) -> Health {
        let mut etcd_error = None;
        if self.host.exists(&ETCD.manifest()) {
            etcd_error = self.host.etcd_members(true).await.err().map(|error| error.to_string());
        }
        let is_api_ready = etcd_error.is_none() && api::own_api_ready(self.host).await;
        Health { etcd_error, is_api_ready, processes: self.host.pod_processes(&PODS.map(|pod| pod.name)) }
    }

    /// Waits for the `awaited` static Pods. `known_logs` are the container logs from before their restart.
    pub(in crate::jobs) async fn poll_static_pods(
        &self,
        mut known_logs: BTreeSet<String>,
        awaited: Awaited<'_>,
    ) -> Result<(), JobResult> {
        let mut all: Vec<Starts> =
            PODS.into_iter().filter(|pod| self.host.exists(&pod.manifest())).map(Starts::new).collect();
        let limit = if matches!(awaited, Awaited::All) { READY_TIMEOUT } else { START_TIMEOUT };
        let started_at = Instant::now();
        loop {
            let health = self.health().await;
            for starts in &mut all {
                let mut new_logs = logs::static_pod_logs(self.host, starts.pod.name, &self.job.node_name);
                new_logs.retain(|path| known_logs.insert(path.clone()));
                starts.record(new_logs, &health);
            }
            // The Pods are in dependency order, so the first problem is the cause of the others.
            let now_ms = self.host.unix_ms();
            let Some((starts, problem)) =
                all.iter().find_map(|it| Some((it, health.problem(it.pod, now_ms, awaited)?)))
            else {
                return Ok(());
            };
            if let Some(crashed) = all.iter().find(|it| it.is_crash_loop()) {
                let error = self.last_error(crashed).unwrap_or_else(|| "its log is empty".to_owned());
                return Err(failed(
                    Cause::ControlPlaneUnhealthy,
                    format!("{} is crash-looping: {error}", crashed.pod.name),
                ));
            }
            if let Err(outcome) = self.pause(started_at, limit, Cause::ControlPlaneUnhealthy, &problem).await {
                return Err(match self.last_error(starts) {
                    Some(error) => map_failure_message(outcome, |why| format!("{why}: {error}")),
                    // The container never started, so the cause is in the kubelet's or runtime's log.
                    None => Box::pin(self.with_log_excerpts(outcome)).await,
                });
            }
        }
    }

    fn last_error(&self, starts: &Starts) -> Option<String> {
        let name = starts.pod.name;
        starts
            .logs
            .iter()
            .rev()
            .find_map(|path| logs::container_error(self.host, name, path, &self.scrubber, self.reporter))
    }
}
