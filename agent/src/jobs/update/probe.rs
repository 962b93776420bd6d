//! The probe gate: an updated kubelet must start a new Pod. Muster's leader keeps one probe Pod on the
//! node while the job runs, and creates it again when the agent deletes it.

use std::time::Duration;

use muster_model::Cause;
use muster_model::maintenance::gates::{PROBE_LABEL, PROBE_NAMESPACE, ProbeStatus};
use serde_json::Value;
use tokio::time::Instant;

use super::{READY_TIMEOUT, Upgrade};
use crate::clients::api::{self, Request};
use crate::jobs::failed;
use crate::report::JobResult;

/// The time in which a new probe Pod must start. It allows for a kubelet and a network plugin that
/// reconnect to a restarted API server.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// The probe Pods that the job has seen.
#[derive(Default)]
struct Seen {
    /// The UID of the Pod that existed when the update ended, or null. `None` until the first list.
    old: Option<Value>,
    /// When a Pod with another UID was first seen.
    new_since: Option<Instant>,
}

impl Upgrade<'_> {
    /// Waits until this node has started a new probe Pod, if the job asks for that.
    pub(super) async fn await_new_pod(&self) -> Result<(), JobResult> {
        if !self.target.probe {
            return Ok(());
        }
        self.phase("probe");
        let (started_at, mut seen) = (Instant::now(), Seen::default());
        loop {
            let why = match self.observe_probe(&mut seen).await {
                ProbeStatus::Running => return Ok(()),
                ProbeStatus::Failed(why) => {
                    return Err(failed(Cause::KubeletUnhealthy, format!("a new Pod fails on the node: {why}")));
                }
                ProbeStatus::Pending(why) => why,
            };
            let (since, limit, problem) = match seen.new_since {
                Some(since) => (since, START_TIMEOUT, format!("a new Pod does not start on the node: {why}")),
                None => (started_at, READY_TIMEOUT, format!("the update could not be tested with a new Pod: {why}")),
            };
            self.pause(since, limit, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    /// Deletes the old probe Pod if it still exists, and returns the status of the new one.
    async fn observe_probe(&self, seen: &mut Seen) -> ProbeStatus {
        let (pods, label) = (format!("/api/v1/namespaces/{PROBE_NAMESPACE}/pods"), PROBE_LABEL.replace('/', "%2F"));
        // A kubelet may list and delete only the Pods of its own Node.
        let path = format!("{pods}?labelSelector={label}&fieldSelector=spec.nodeName%3D{}", self.job.node_name);
        let pod = match api::call(self.host, api::KUBELET, &Request::get(path)).await {
            Ok(Some(list)) => list["items"][0].clone(),
            Ok(None) => return ProbeStatus::Pending("the API server does not serve Pods".to_owned()),
            Err(failure) => return ProbeStatus::Pending(failure.message),
        };
        let uid = &pod["metadata"]["uid"];
        let is_old = uid == seen.old.get_or_insert_with(|| uid.clone());
        if pod.is_null() {
            return ProbeStatus::Pending("Muster's leader has not created one".to_owned());
        } else if is_old {
            let request = Request::delete(format!("{pods}/{}", api::text(&pod["metadata"]["name"])));
            let refusal = api::call(self.host, api::KUBELET, &request).await.err();
            return ProbeStatus::Pending(
                refusal.map_or_else(|| "the earlier Pod still exists".to_owned(), |it| it.message),
            );
        }
        seen.new_since.get_or_insert_with(Instant::now);
        ProbeStatus::of(&pod)
    }
}
