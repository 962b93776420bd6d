//! Waits for the Pods of a node whose kubelet restarts without a drain.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::Upgrade;
use crate::clients::api::{self, KUBELET, Request};
use crate::report::JobResult;

/// How long a restarted kubelet may take to report a Pod as not Ready. It is the period of its status updates.
const STATUS_DELAY: Duration = Duration::from_secs(10);
/// How long to wait for such a Pod to be Ready again. It may be failing for another reason.
const PODS_TIMEOUT: Duration = Duration::from_secs(120);
const PODS_POLL_INTERVAL: Duration = Duration::from_secs(1);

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
    pub(in crate::jobs) async fn awaiting_pods<T>(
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
