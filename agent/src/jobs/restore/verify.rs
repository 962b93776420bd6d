//! Waits until the restored control plane serves the restored data, and registers its Node.

use std::time::Duration;

use muster_model::Cause;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::stop::replaced_dir;
use super::{Restore, pause};
use crate::clients::api::{self, Request};
use crate::host::boot::boot_id;
use crate::host::content::read_text;
use crate::host::manifests::flag_values;
use crate::jobs::failed;
use crate::jobs::kubeadm::change_detection::KUBELET_FLAGS;
use crate::jobs::kubeadm::{CRI_SOCKET_ANNOTATION, logs};
use crate::jobs::update::leases;
use crate::report::{EtcdMembers, Failure, JobResult, Observations};

/// How long the control plane may take to become ready. The kubelet's restart backoff is up to 5
/// minutes.
const READY_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// How often etcd's `NOSPACE` alarm is cleared. If it keeps returning, the data exceeds the quota.
const DEFRAGMENTATIONS_MAX: u32 = 3;
/// The Node annotation that records the time of the restore. Setting it proves that writes succeed.
const RESTORED_ANNOTATION: &str = "muster/restored-at";

/// The reason why the restored control plane is not ready.
enum Unready {
    /// A component may still be starting.
    Waiting(Failure),
    /// etcd has this alarm.
    Alarm(String),
}

impl From<Failure> for Unready {
    fn from(failure: Failure) -> Self {
        Self::Waiting(failure)
    }
}

fn waiting(cause: Cause, why: impl ToString) -> Unready {
    Unready::Waiting(Failure::untouched(cause, why.to_string()))
}

impl Restore<'_> {
    /// Waits until the control plane is ready, clearing etcd's `NOSPACE` alarm, and marks the Node as a
    /// control plane.
    pub(super) async fn verify(&self) -> Result<Observations, JobResult> {
        self.phase("wait-control-plane");
        let (started_at, since_ms, stop) = (Instant::now(), self.host.unix_ms(), &self.job.stop);
        let (mut defragmentations, mut last) = (0, String::new());
        let members = loop {
            match stop.run_until_cancelled(Box::pin(self.observe())).await.ok_or(JobResult::Stopped)? {
                Ok(members) => break members,
                Err(Unready::Alarm(alarm)) if alarm == "NOSPACE" && defragmentations < DEFRAGMENTATIONS_MAX => {
                    defragmentations += 1;
                    self.reporter.line("[wait-control-plane] defragmenting etcd to clear its NOSPACE alarm".to_owned());
                    let cleared = stop.run_until_cancelled(self.host.clear_etcd_no_space()).await;
                    cleared.ok_or(JobResult::Stopped)?.map_err(|error| {
                        failed(Cause::EtcdUnhealthy, format!("cannot clear etcd's NOSPACE alarm: {error}"))
                    })?;
                }
                Err(Unready::Alarm(alarm)) => return Err(alarm_failure(&alarm)),
                Err(Unready::Waiting(Failure { cause, message, .. })) if started_at.elapsed() >= READY_TIMEOUT => {
                    let message = format!("the restored control plane is not ready: {message}");
                    let message =
                        logs::explain(self.host, (&message, 0), since_ms, &self.scrubber, self.reporter).await;
                    return Err(failed(cause, message));
                }
                Err(Unready::Waiting(Failure { message, .. })) if message != last => {
                    self.reporter.line(format!("[wait-control-plane] {message}"));
                    last = message;
                }
                Err(Unready::Waiting(_)) => {}
            }
            pause(stop).await?;
        };
        // Until a controller manager leads, the Pods of the stopped control planes remain endpoints.
        for name in Box::pin(leases::release_restored(self.host, self.target.revision)).await {
            self.reporter.line(format!("[wait-control-plane] released the snapshot's Lease of {name}"));
        }
        self.kubeadm_phase(&["mark-control-plane"]).await?;
        let (mut summary, replaced) =
            (format!("restored snapshot {}", self.target.snapshot), replaced_dir(&self.name()));
        if self.host.exists(&replaced) {
            summary += &format!("; the replaced data and files were moved to {replaced}");
        }
        Ok(Observations { members: Some(Box::new(members)), summary, ..Observations::default() })
    }

    async fn observe(&self) -> Result<EtcdMembers, Unready> {
        let members = self.observe_etcd().await?;
        if !api::own_api_ready(self.host).await {
            return Err(waiting(Cause::ControlPlaneUnhealthy, "the API server does not pass /readyz"));
        }
        self.read_secret().await?;
        self.claim_node().await?;
        Ok(members)
    }

    async fn observe_etcd(&self) -> Result<EtcdMembers, Unready> {
        let unhealthy = |why| waiting(Cause::EtcdUnhealthy, why);
        let report = self.host.etcd_report().await.map_err(|error| unhealthy(error.to_string()))?;
        let [member] = &report.members[..] else {
            return Err(unhealthy(format!("etcd has {} members instead of 1", report.members.len())));
        };
        let status = member.status.as_ref().ok_or_else(|| unhealthy("etcd does not return its status".to_owned()))?;
        if let Some(alarm) = status.alarms.first() {
            return Err(Unready::Alarm(alarm.clone()));
        }
        let members = self.host.etcd_members(true).await.map_err(|error| unhealthy(error.to_string()))?;
        if !members.self_is_voter() || members.members.iter().any(|member| member.name != self.job.node_name) {
            return Err(unhealthy(format!("etcd's member is not {}", self.job.node_name)));
        }
        let revision = self.host.etcd_revision().await.map_err(|error| unhealthy(error.to_string()))?;
        if revision < self.target.revision {
            return Err(unhealthy(format!("etcd is at revision {revision} instead of {}", self.target.revision)));
        }
        Ok(members)
    }

    /// Sends a request through the control plane endpoint, for an object that must exist.
    async fn request(&self, request: &Request) -> Result<Value, Unready> {
        let missing = || waiting(Cause::NotReady, format!("API object {} does not exist", request.path));
        api::call(self.host, api::ADMIN, request).await?.ok_or_else(missing)
    }

    /// Checks that the endpoint serves the restored data, and that the API server can decrypt a Secret.
    /// A list can come from a cache, so it is used only to find a name.
    async fn read_secret(&self) -> Result<(), Unready> {
        let list = self.request(&Request::get("/api/v1/secrets?limit=1")).await?;
        if !api::text(&list["metadata"]["resourceVersion"]).parse().is_ok_and(|it: u64| it >= self.target.revision) {
            let why = "the endpoint is served by an API server with old data: stop the old control planes";
            return Err(waiting(Cause::ApiServerUnreachable, why));
        }
        let Some(secret) = api::items(&list["items"]).first() else { return Ok(()) };
        let [namespace, name] = ["namespace", "name"].map(|field| api::text(&secret["metadata"][field]));
        self.request(&Request::get(format!("/api/v1/namespaces/{namespace}/secrets/{name}"))).await.map(drop)
    }

    /// Checks that this machine's kubelet runs the Node, and annotates the Node.
    async fn claim_node(&self) -> Result<(), Unready> {
        let (request, flags) = (Request::get_node(&self.job.node_name), read_text(self.host, KUBELET_FLAGS));
        let node = self.request(&request).await?;
        let (own, listed) = (flag_values(&flags, "provider-id").last(), node["spec"]["providerID"].as_str());
        // The snapshot's Node of this name is another machine's, and its provider ID is immutable.
        if own.zip(listed).is_some_and(|(own, listed)| own != listed) {
            self.request(&Request::delete(&request.path)).await?;
            // If this fails, the job times out, and its next run restarts the kubelet.
            drop(self.run("systemctl", &["restart", "kubelet"]).await);
            return Err(waiting(Cause::NotReady, "deleted the Node of the machine that had this name"));
        }
        if node["status"]["nodeInfo"]["bootID"] != boot_id(self.host) {
            return Err(waiting(Cause::KubeletUnhealthy, "the kubelet has not updated its Node"));
        }
        let now = std::time::UNIX_EPOCH + Duration::from_millis(self.host.unix_ms());
        let mut annotations = json!({ RESTORED_ANNOTATION: humantime::format_rfc3339_millis(now).to_string() });
        // kubeadm sets this flag in the versions that read the socket from the annotation.
        if let Some(socket) = flag_values(&flags, "container-runtime-endpoint").last() {
            annotations[CRI_SOCKET_ANNOTATION] = socket.into();
        }
        let patch = json!({ "metadata": { "annotations": annotations } });
        self.request(&Request::patch(&request.path, &patch)).await.map(drop)
    }
}

fn alarm_failure(alarm: &str) -> JobResult {
    let fix = match alarm {
        "NOSPACE" => {
            "its data exceeds the quota: raise --quota-backend-bytes in /etc/kubernetes/manifests/etcd.yaml, and \
             set the same value under kubeadm.cluster.etcd.local.extraArgs in the cluster file, from which other \
             control planes get it"
        }
        _ => "restore another snapshot, or run `etcdctl alarm disarm` if you trust this one",
    };
    failed(Cause::EtcdUnhealthy, format!("the restored etcd has the alarm {alarm}; {fix}"))
}
