//! Releases the leader election Leases of a terminated controller manager and scheduler.
//!
//! These components do not release their Lease when they exit, so no controller would run until it
//! expires after 15 s. Releasing a Lease is best effort, and never fails a job.

use std::time::{Duration, UNIX_EPOCH};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{POLL_INTERVAL_RANGE, Upgrade};
use crate::clients::ClusterHost;
use crate::clients::api::{self, Request};
use crate::host::content::read_text;
use crate::host::static_pods::{CONTROLLER_MANAGER, Pod, SCHEDULER};
use crate::report::JobResult;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
/// The timeout for one request. It is short, because the API may be down during a rollback.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a Lease must go without renewal before the agent releases it. A live holder renews it
/// every 2 s, so this protects a holder on another machine with the same host name.
const IDLE_TIME: Duration = Duration::from_secs(3);
/// How long the agent keeps trying to release leader election Leases after the restarted components
/// are healthy.
const FINISH_TIMEOUT: Duration = Duration::from_secs(4);

/// A Lease that a process on this machine held before a restart.
pub(in crate::jobs) struct HeldLease {
    pod: Pod,
    pid: Option<i32>,
    holder: String,
    renew_time: String,
    /// The time at which the agent first saw the Lease's current `renew_time`.
    seen_at: Instant,
}

impl Upgrade<'_> {
    /// Returns the Leases that this machine's instances of `pods` hold.
    pub(super) async fn held_leases(&self, pods: &[Pod]) -> Vec<HeldLease> {
        let prefix = format!("{}_", read_text(self.host, "/proc/sys/kernel/hostname").trim());
        let mut held = Vec::new();
        for pod in [CONTROLLER_MANAGER, SCHEDULER] {
            if !pods.contains(&pod) {
                continue;
            }
            let Some(lease) = lease_request(self.host, &Request::get(format!("{LEASES}/{}", pod.name))).await else {
                continue;
            };
            let (holder, renew_time) =
                (api::text(&lease["spec"]["holderIdentity"]), api::text(&lease["spec"]["renewTime"]));
            if holder.starts_with(&prefix) {
                let pid = pod.process(self.host).map(|process| process.pid);
                held.push(HeldLease { pod, pid, holder, renew_time, seen_at: Instant::now() });
            }
        }
        held
    }

    /// Awaits the future `wait` while concurrently releasing the leader election Leases in
    /// `leases`.
    pub(in crate::jobs) async fn releasing(
        &self,
        leases: Vec<HeldLease>,
        mut wait: impl Future<Output = Result<(), JobResult>> + Unpin,
    ) -> Result<(), JobResult> {
        let mut releases = Vec::new();
        for lease in leases {
            releases.push(Box::pin(self.release(lease)));
        }
        let mut released = Box::pin(join_all(releases));
        let outcome = tokio::select! {
            outcome = &mut wait => outcome,
            _ = &mut released => return wait.await,
        };
        if outcome.is_ok() {
            drop(timeout(FINISH_TIMEOUT, released).await);
        }
        outcome
    }

    /// Polls a Lease until it is released or has another holder.
    async fn release(&self, mut held: HeldLease) {
        let path = format!("{LEASES}/{}", held.pod.name);
        loop {
            let is_dead = self.host.pod_processes(&[held.pod.name]).iter().all(|it| Some(it.pid) != held.pid);
            if is_dead && let Some(lease) = lease_request(self.host, &Request::get(path.as_str())).await {
                let renew_time = api::text(&lease["spec"]["renewTime"]);
                if lease["spec"]["holderIdentity"] != held.holder.as_str() {
                    return;
                } else if renew_time != held.renew_time {
                    (held.renew_time, held.seen_at) = (renew_time, Instant::now());
                } else if held.seen_at.elapsed() >= IDLE_TIME && release_unchanged(self.host, held.pod, &lease).await {
                    return self.reporter.line(format!("[restart] released the Lease of {}", held.pod.name));
                }
            }
            sleep(POLL_INTERVAL_RANGE.0).await;
        }
    }
}

async fn lease_request(host: &dyn ClusterHost, request: &Request) -> Option<Value> {
    timeout(REQUEST_TIMEOUT, api::call(host, api::ADMIN, request)).await.ok()?.ok()?
}

/// Releases the Lease of `pod`, as client-go's `ReleaseOnCancel` does, unless it has changed since it was read as
/// `lease`. Returns whether it was released.
async fn release_unchanged(host: &dyn ClusterHost, pod: Pod, lease: &Value) -> bool {
    let now = humantime::format_rfc3339_micros(UNIX_EPOCH + Duration::from_millis(host.unix_ms())).to_string();
    let spec = json!({ "holderIdentity": "", "leaseDurationSeconds": 1, "acquireTime": now, "renewTime": now });
    let patch = json!({ "metadata": { "resourceVersion": lease["metadata"]["resourceVersion"] }, "spec": spec });
    lease_request(host, &Request::patch(format!("{LEASES}/{}", pod.name), &patch)).await.is_some()
}

/// Releases the Leases that a restored snapshot contains, and returns their components' names. Their holders have
/// been stopped. `revision` is the first etcd revision after the restore.
pub(in crate::jobs) async fn release_restored(host: &dyn ClusterHost, revision: u64) -> Vec<&'static str> {
    let mut released = Vec::new();
    for pod in [CONTROLLER_MANAGER, SCHEDULER] {
        if let Some(lease) = lease_request(host, &Request::get(format!("{LEASES}/{}", pod.name))).await
            && was_written_before(&lease, revision)
            && release_unchanged(host, pod, &lease).await
        {
            released.push(pod.name);
        }
    }
    released
}

/// Checks whether `lease` was last written before the etcd `revision`. A holder that runs has written it since.
fn was_written_before(lease: &Value, revision: u64) -> bool {
    api::text(&lease["metadata"]["resourceVersion"]).parse().is_ok_and(|written: u64| written < revision)
}
