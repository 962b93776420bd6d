//! Restarts the kubelet of a node that is not drained, as for `muster node restart-kubelet`.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_model::maintenance::upgrade::Target;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::Upgrade;
use crate::clients::api::{self, KUBELET, Request};
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{Job, JobReporter, done};
use crate::report::JobResult;

/// How long a restarted kubelet may take to report a Pod as not Ready. It is the period of its status updates.
const STATUS_DELAY: Duration = Duration::from_secs(10);
/// How long to wait for such a Pod to be Ready again. It may be failing for another reason.
const PODS_TIMEOUT: Duration = Duration::from_secs(120);
const PODS_POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Kubeadm {
    /// Restarts the kubelet, and waits until the cluster shows that it is running.
    pub(crate) async fn restart_kubelet(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let (host, scrubber, target) = (self.host.as_ref(), Scrubber::new(&job.payload.scrub), Target::default());
        let upgrade = Upgrade { kubeadm: self, host, job, reporter, scrubber, target, started_at_ms: host.unix_ms() };
        let restart = async {
            upgrade.run("systemctl", &["restart", "kubelet"]).await?;
            let problem = "the restarted kubelet does not renew its Lease: see `journalctl -u kubelet`";
            upgrade.await_heartbeat(problem).await
        };
        let outcome = Box::pin(upgrade.awaiting_pods(Box::pin(restart))).await;
        outcome.map_or_else(|outcome| outcome, |()| JobResult::Succeeded(done("the kubelet was restarted".to_owned())))
    }
}

impl Upgrade<'_> {
    /// Returns the Ready condition of each of this node's Pods that has a readiness probe, by UID.
    async fn probed_pods(&self) -> Option<BTreeMap<String, Value>> {
        let request = Request::get(format!(
            "/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%3D{}",
            self.job.node_name
        ));
        let list = api::call(self.host, KUBELET, &request).await.ok()??;
        let counts = |pod: &&Value| {
            api::items(&pod["spec"]["containers"]).iter().any(|it| it["readinessProbe"].is_object())
                && pod["metadata"]["deletionTimestamp"].is_null()
                && !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))
                && pod["metadata"]["annotations"]["kubernetes.io/config.mirror"].is_null()
        };
        let entry = |pod: &Value| (api::text(&pod["metadata"]["uid"]), api::ready_condition(pod).clone());
        Some(api::items(&list["items"]).iter().filter(counts).map(entry).collect())
    }

    /// Awaits `restart`, and then the Pods that were Ready, so that the next node does not take a Service's last endpoint.
    ///
    /// Before Kubernetes 1.35, a kubelet that starts reports Pods as not Ready until their next readiness probe (KEP-4781).
    pub(super) async fn awaiting_pods<T>(
        &self,
        restart: impl Future<Output = Result<T, JobResult>> + Unpin,
    ) -> Result<T, JobResult> {
        let before = self.probed_pods().await;
        let (outcome, restarted) = (restart.await?, Instant::now());
        while restarted.elapsed() < PODS_TIMEOUT {
            let is_reported = restarted.elapsed() >= STATUS_DELAY;
            let are_back = match &before {
                None => is_reported,
                Some(before) => self.probed_pods().await.is_some_and(|now| {
                    let mut pods = before.iter().filter(|(_, old)| old["status"] == "True");
                    pods.all(|(uid, old)| {
                        now.get(uid).is_none_or(|new| new["status"] == "True" && (is_reported || new != old))
                    })
                }),
            };
            if are_back {
                return Ok(outcome);
            }
            self.job.stop.run_until_cancelled(sleep(PODS_POLL_INTERVAL)).await.ok_or(JobResult::Stopped)?;
        }
        self.reporter.line("[restart] not all Pods that were Ready are Ready again".to_owned());
        Ok(outcome)
    }
}
