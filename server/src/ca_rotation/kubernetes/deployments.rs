//! Restarts a Deployment as `kubectl rollout restart` does, and completes a restart that has stalled.
//!
//! The progress is stored in the cluster, so that another leader can continue. Each write is conditional on
//! the resourceVersion, so a repeated or late one is refused.

use std::{collections::BTreeMap, time::Duration};

use http::Method;
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use muster_model::claim::word;
use serde_json::{Value, json};

use crate::kubernetes::{
    error::LinkError,
    http_calls::{JsonResponse, find, for_each, items, percent_encode, send, since_epoch, text},
};

/// The annotation of the Pod template that `kubectl rollout restart` sets.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// The annotation of a ReplicaSet that a restart replaces: `KEY-REVISION/GENERATION`, with the Deployment's
/// generation before the restart. It is not on the Deployment, whose owner might remove it.
const MARKER: &str = "muster/restart";
/// The field manager of the restart. It differs from that of add-ons, whose next apply keeps the annotation.
const MANAGER: &str = "muster-restart";
/// How long a new Pod may be unschedulable or refused. Another restart may use its room meanwhile.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a rollout may make no progress if its `progressDeadlineSeconds` is longer.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// How long a quota may count a Pod after its grace period. It does so until the kubelet has deleted the Pod.
const QUOTA_DELAY: Duration = Duration::from_secs(60);
/// The reason for an eviction when a ResourceQuota refuses one more Pod.
pub(super) const FULL_QUOTA: &str = "its quota is used up";

/// A ReplicaSet and the Deployment that controls it, as the API server returns them.
pub(super) struct ReplicaSet {
    object: Value,
    deployment: Value,
    /// The revision of the cluster's keys for which Pods are restarted.
    key_revision: u64,
}

/// What the Deployment does with the Pods of a ReplicaSet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It keeps them, because they have its template or it is paused.
    Kept,
    /// A rollout is replacing them.
    Replacing,
    /// Muster's restart has timed out.
    RestartStalled,
    /// Another rollout has timed out. Its template may be broken, so Muster must not complete it.
    RolloutStalled,
}

/// The result of a request to restart a Deployment.
pub(super) enum Restart {
    Started,
    /// An admission policy does not allow the restart.
    Refused,
    /// The request must be repeated. Contains the error.
    Failed(String),
}

/// Returns the UID of an object's controller, or an empty string.
fn controller_uid(object: &Value) -> &str {
    let owner = items(&object["metadata"]["ownerReferences"]).iter().find(|it| it["controller"] == true);
    owner.map_or("", |it| text(&it["uid"]))
}

/// Lists the ReplicaSets of Deployments whose UID `is_wanted`, by that UID.
pub(super) async fn replica_sets(
    client: &Client,
    key_revision: u64,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<BTreeMap<String, ReplicaSet>, LinkError> {
    let (mut by_controller, mut found) = (BTreeMap::<String, Vec<Value>>::new(), BTreeMap::new());
    let visit_replica_set = |object: &Value| {
        if is_wanted(text(&object["metadata"]["uid"])) {
            by_controller.entry(controller_uid(object).to_owned()).or_default().push(object.clone());
        }
    };
    for_each(client, "/apis/apps/v1/replicasets?", visit_replica_set).await?;
    let visit_deployment = |deployment: &Value| {
        for object in by_controller.remove(text(&deployment["metadata"]["uid"])).unwrap_or_default() {
            let uid = text(&object["metadata"]["uid"]).to_owned();
            found.insert(uid, ReplicaSet { object, deployment: deployment.clone(), key_revision });
        }
    };
    for_each(client, "/apis/apps/v1/deployments?", visit_deployment).await?;
    Ok(found)
}

/// Returns the Pod template of `object` without the label that the Deployment controller adds, and without
/// the annotation of a restart.
fn bare_template(object: &Value) -> Value {
    let mut template = object["spec"]["template"].clone();
    for (field, key) in [("labels", "pod-template-hash"), ("annotations", RESTARTED_AT)] {
        let mut entries = template["metadata"][field].as_object().cloned().unwrap_or_default();
        entries.remove(key);
        template["metadata"][field] = entries.into();
    }
    template
}

fn restarted_at(object: &Value) -> &Value {
    &object["spec"]["template"]["metadata"]["annotations"][RESTARTED_AT]
}

/// Converts `maxSurge` or `maxUnavailable` to hundredths of a Pod.
fn hundredths(limit: &Value, replicas: u64) -> u64 {
    let percent = text(limit).strip_suffix('%').and_then(|it| it.parse::<u64>().ok());
    percent.map_or(limit.as_u64().unwrap_or_default().saturating_mul(100), |it| it.saturating_mul(replicas))
}

/// Sends a merge patch of `object`, one of `resource` in `apps/v1`, unless it has changed since it was read.
async fn patch(client: &Client, resource: &str, object: &Value, mut body: Value) -> Result<JsonResponse, LinkError> {
    let [namespace, name] = ["namespace", "name"].map(|field| percent_encode(text(&object["metadata"][field])));
    body["metadata"]["resourceVersion"] = object["metadata"]["resourceVersion"].clone();
    let path = format!("/apis/apps/v1/namespaces/{namespace}/{resource}/{name}?fieldManager={MANAGER}");
    send(client, Method::PATCH, &path, &body).await
}

impl ReplicaSet {
    pub(super) fn namespace(&self) -> &str {
        text(&self.deployment["metadata"]["namespace"])
    }

    pub(super) fn deployment_uid(&self) -> &str {
        text(&self.deployment["metadata"]["uid"])
    }

    /// Returns `Deployment NAMESPACE/NAME`.
    pub(super) fn deployment_name(&self) -> String {
        format!("Deployment {}/{}", word(self.namespace()), word(text(&self.deployment["metadata"]["name"])))
    }

    /// Returns the number of Pods that the ReplicaSet wants.
    pub(super) fn replicas(&self) -> u64 {
        self.object["spec"]["replicas"].as_u64().unwrap_or_default()
    }

    /// Returns the number of Pods that the Deployment wants.
    pub(super) fn deployment_replicas(&self) -> u64 {
        self.deployment["spec"]["replicas"].as_u64().unwrap_or_default()
    }

    fn generation(&self) -> u64 {
        self.deployment["metadata"]["generation"].as_u64().unwrap_or_default()
    }

    /// Returns the Deployment's generation before Muster restarted it for the current keys, if it has.
    fn marked_generation(&self) -> Option<u64> {
        let (revision, generation) = text(&self.object["metadata"]["annotations"][MARKER]).split_once('/')?;
        generation.parse().ok().filter(|_| revision.parse::<u64>() == Ok(self.key_revision))
    }

    fn is_paused(&self) -> bool {
        self.deployment["spec"]["paused"] == true
    }

    fn has_same_bare_template(&self) -> bool {
        bare_template(&self.object) == bare_template(&self.deployment)
    }

    fn has_same_restart(&self) -> bool {
        restarted_at(&self.object) == restarted_at(&self.deployment)
    }

    /// Checks whether Muster's restart, and no other change, is replacing the ReplicaSet.
    pub(super) fn is_restarting(&self) -> bool {
        self.marked_generation().is_some()
            && !self.is_paused()
            && !self.has_same_restart()
            && self.has_same_bare_template()
    }

    fn condition(&self, kind: &str) -> &Value {
        items(&self.deployment["status"]["conditions"]).iter().find(|it| it["type"] == kind).unwrap_or(&Value::Null)
    }

    /// Returns when the Deployment's last rollout began or made progress, since the Unix epoch.
    fn last_progress(&self) -> Duration {
        let times = [&self.condition("Progressing")["lastUpdateTime"], restarted_at(&self.deployment)];
        times.into_iter().filter_map(|at| since_epoch(text(at).parse().ok()?)).max().unwrap_or_default()
    }

    /// Checks whether a quota may still count an old Pod of the Deployment's last rollout at `now_ms`.
    pub(super) fn may_release_quota(&self, now_ms: u64) -> bool {
        let grace = Duration::from_secs(self.pod_spec()["terminationGracePeriodSeconds"].as_u64().unwrap_or_default());
        let (now, progressed) = (Duration::from_millis(now_ms), self.last_progress());
        now.abs_diff(progressed) < grace.min(PROGRESS_TIMEOUT) + QUOTA_DELAY
    }

    /// Returns the phase at `now_ms`, in Unix milliseconds. `has_unschedulable_pod` concerns the whole Deployment.
    pub(super) fn phase(&self, has_unschedulable_pod: bool, now_ms: u64) -> Phase {
        if self.is_paused() || (self.has_same_restart() && self.has_same_bare_template()) {
            return Phase::Kept;
        }
        let status = &self.deployment["status"];
        let is_blocked = has_unschedulable_pod || self.condition("ReplicaFailure")["status"] == "True";
        let deadline = self.last_progress() + if is_blocked { BLOCKED_TIMEOUT } else { PROGRESS_TIMEOUT };
        let has_timed_out =
            self.condition("Progressing")["status"] == "False" || deadline < Duration::from_millis(now_ms);
        // Until the controller has seen the template, the conditions are those of the previous rollout.
        if !has_timed_out || status["observedGeneration"].as_u64() < Some(self.generation()) {
            Phase::Replacing
        } else if self.is_restarting() {
            Phase::RestartStalled
        } else {
            Phase::RolloutStalled
        }
    }

    /// Returns why a restart would not start the new Pod first, as far as the two objects and the number of
    /// `serving` Pods show.
    fn why_not_restartable(&self, serving: u64) -> Option<&'static str> {
        let (strategy, replicas) = (&self.deployment["spec"]["strategy"], self.deployment_replicas());
        let [surge, unavailable] =
            ["maxSurge", "maxUnavailable"].map(|limit| hundredths(&strategy["rollingUpdate"][limit], replicas));
        let reasons = [
            (self.is_paused(), "paused"),
            (strategy["type"] != "RollingUpdate", "Recreate strategy"),
            // Kubernetes rounds maxSurge up, and maxUnavailable down.
            (surge == 0, "maxSurge is 0"),
            (unavailable >= 100, "maxUnavailable is not 0"),
            // An operator may revert the template, or report it as drift.
            (!items(&self.deployment["metadata"]["ownerReferences"]).is_empty(), "owned by an operator"),
            (self.marked_generation().is_some_and(|it| it != self.generation()), "its restart was reverted"),
            (serving < replicas, "a replica is not ready"),
        ];
        reasons.into_iter().find(|(applies, _)| *applies).map(|(_, why)| why)
    }

    /// Returns why the Pods must be evicted instead of restarted, if there is a reason. `serving` is their number.
    pub(super) async fn why_evicted(&self, client: &Client, serving: u64) -> Result<Option<&'static str>, LinkError> {
        if let Some(why) = self.why_not_restartable(serving) {
            return Ok(Some(why));
        }
        // On another Node the new Pod would not start, and on the same Node both would write to the volume.
        if self.has_exclusive_volume(client).await? {
            return Ok(Some("ReadWriteOnce volume"));
        }
        Ok((self.has_quota(client).await? && self.exceeds_quota(client).await?).then_some(FULL_QUOTA))
    }

    fn pod_spec(&self) -> &Value {
        &self.object["spec"]["template"]["spec"]
    }

    fn namespace_path(&self) -> String {
        format!("/api/v1/namespaces/{}", percent_encode(self.namespace()))
    }

    async fn has_exclusive_volume(&self, client: &Client) -> Result<bool, LinkError> {
        for volume in items(&self.pod_spec()["volumes"]) {
            let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str() else { continue };
            let path = format!("{}/persistentvolumeclaims/{}", self.namespace_path(), percent_encode(name));
            let claim = find(client, &path).await?.unwrap_or_default();
            if !items(&claim["spec"]["accessModes"]).iter().any(|mode| text(mode).ends_with("Many")) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks whether the namespace has a ResourceQuota.
    pub(super) async fn has_quota(&self, client: &Client) -> Result<bool, LinkError> {
        let quotas = find(client, &format!("{}/resourcequotas?limit=1", self.namespace_path())).await?;
        Ok(!items(&quotas.unwrap_or_default()["items"]).is_empty())
    }

    /// Checks with a dry run whether a quota refuses one more Pod.
    async fn exceeds_quota(&self, client: &Client) -> Result<bool, LinkError> {
        let template = &self.object["spec"]["template"]["metadata"];
        let metadata =
            json!({ "generateName": "muster-", "labels": template["labels"], "annotations": template["annotations"] });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": self.pod_spec() });
        let answer = send(client, Method::POST, &format!("{}/pods?dryRun=All", self.namespace_path()), &pod).await?;
        Ok(answer.code == 403 && answer.message().contains("exceeded quota"))
    }

    /// Returns why two of the Pods may be unable to share a Node, if there is a reason.
    pub(super) fn why_second_node_is_needed(&self) -> Option<&'static str> {
        let spec = self.pod_spec();
        let containers = items(&spec["containers"]).iter().chain(items(&spec["initContainers"]));
        let has_host_port = containers.flat_map(|it| items(&it["ports"])).any(|it| it["hostPort"].as_u64() > Some(0));
        if has_host_port || spec["hostNetwork"] == true {
            return Some("host port");
        }
        let terms = items(&spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]);
        (!terms.is_empty()).then_some("anti-affinity")
    }

    /// Restarts the Deployment. The marker comes first, so a restart that is reverted is never repeated.
    pub(super) async fn restart(&self, client: &Client, now_ms: u64) -> Restart {
        let now = Timestamp::from_millisecond(i64::try_from(now_ms).unwrap_or_default()).unwrap_or_default();
        let marker = format!("{}/{}", self.key_revision, self.generation());
        let mark = json!({ "metadata": { "annotations": { MARKER: marker } } });
        let restart =
            json!({ "spec": { "template": { "metadata": { "annotations": { RESTARTED_AT: now.to_string() } } } } });
        let answer = match patch(client, "replicasets", &self.object, mark).await {
            Ok(marked) if marked.is_ok() => patch(client, "deployments", &self.deployment, restart.clone()).await,
            other => other,
        };
        match answer {
            Ok(answer) if answer.is_ok() && restarted_at(&answer.body) == restarted_at(&restart) => {
                tracing::info!(workload = ?self.deployment_name(), "restarted a Deployment");
                Restart::Started
            }
            // A mutating webhook can remove the annotation.
            Ok(answer) if answer.is_ok() || matches!(answer.code, 400 | 403 | 422) => Restart::Refused,
            Ok(answer) => Restart::Failed(answer.message()),
            Err(error) => Restart::Failed(error.to_string()),
        }
    }

    /// Removes one Pod. After an eviction, this ReplicaSet would create a Pod that competes with the new one
    /// for its room, and the rollout might never end.
    ///
    /// # Errors
    /// Returns the API server's message.
    pub(super) async fn scale_down(&self, client: &Client) -> Result<(), String> {
        let body = json!({ "spec": { "replicas": self.replicas().saturating_sub(1) } });
        let answer = patch(client, "replicasets", &self.object, body).await.map_err(|error| error.to_string())?;
        if !answer.is_ok() {
            return Err(answer.message());
        }
        tracing::info!(workload = ?self.deployment_name(), "removed an old Pod, because the restart has stalled");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: &str = "1970-01-01T00:00:00Z";

    /// Returns the ReplicaSet of a Deployment with the defaults, after `change` was merged into the Deployment.
    fn replica_set(marker: &str, change: &Value) -> ReplicaSet {
        let template = |labels| json!({ "metadata": { "labels": labels }, "spec": { "containers": [{}] } });
        let object = json!({
            "metadata": { "annotations": { MARKER: marker } },
            "spec": { "replicas": 1, "template": template(json!({ "app": "a", "pod-template-hash": "1" })) },
        });
        let strategy =
            json!({ "type": "RollingUpdate", "rollingUpdate": { "maxSurge": "25%", "maxUnavailable": "25%" } });
        let mut deployment = json!({
            "metadata": { "generation": 2 },
            "spec": { "replicas": 1, "strategy": strategy, "template": template(json!({ "app": "a" })) },
            "status": { "observedGeneration": 2 },
        });
        merge(&mut deployment, change);
        ReplicaSet { object, deployment, key_revision: 7 }
    }

    fn merge(target: &mut Value, change: &Value) {
        match change.as_object() {
            Some(fields) => fields.iter().for_each(|(key, value)| merge(&mut target[key], value)),
            None => *target = change.clone(),
        }
    }

    fn restarted(marker: &str, change: &Value) -> ReplicaSet {
        let mut all = json!({ "spec": { "template": { "metadata": { "annotations": { RESTARTED_AT: EPOCH } } } } });
        merge(&mut all, change);
        replica_set(marker, &all)
    }

    fn with_condition(kind: &str, status: &str, at: &str) -> Value {
        json!({ "status": { "conditions": [{ "type": kind, "status": status, "lastUpdateTime": at }] } })
    }

    #[test]
    fn deployment_is_restarted_only_if_the_new_pod_starts_first() {
        let why = |spec: Value| replica_set("", &json!({ "spec": spec })).why_not_restartable(4);
        let limits = |limits: Value| why(json!({ "strategy": { "rollingUpdate": limits } }));
        assert_eq!(why(json!({})), None);
        assert_eq!(why(json!({ "replicas": 3 })), None);
        assert_eq!(limits(json!({ "maxSurge": 1, "maxUnavailable": "99%" })), None);
        for unavailable in [json!(1), json!("100%")] {
            assert_eq!(limits(json!({ "maxUnavailable": unavailable })), Some("maxUnavailable is not 0"));
        }
        assert_eq!(why(json!({ "replicas": 4 })), Some("maxUnavailable is not 0"));
        assert_eq!(limits(json!({ "maxSurge": "0%" })), Some("maxSurge is 0"));
        assert_eq!(why(json!({ "strategy": { "type": "Recreate" } })), Some("Recreate strategy"));
        assert_eq!(why(json!({ "paused": true })), Some("paused"));
        assert_eq!(replica_set("", &json!({})).why_not_restartable(0), Some("a replica is not ready"));
        let owned = replica_set("", &json!({ "metadata": { "ownerReferences": [{}] } }));
        assert_eq!(owned.why_not_restartable(1), Some("owned by an operator"));
    }

    #[test]
    fn restart_is_repeated_only_if_it_never_reached_the_deployment() {
        let why = |marker| replica_set(marker, &json!({})).why_not_restartable(1);
        assert_eq!(why("7/2"), None, "the leader stopped after the marker");
        assert_eq!(why("7/1"), Some("its restart was reverted"));
        assert_eq!(why("6/1"), None, "the marker is from an earlier rotation");
        assert_eq!(replica_set("7/1", &json!({})).phase(true, u64::MAX), Phase::Kept);
        assert_eq!(restarted("7/1", &json!({})).phase(false, 1), Phase::Replacing);
    }

    #[test]
    fn restart_stalls_at_its_deadline_or_sooner_if_the_new_pod_is_blocked() {
        let phase = |change: &Value, is_unschedulable, seconds: u64| {
            restarted("7/1", change).phase(is_unschedulable, seconds * 1000)
        };
        let progressing = with_condition("Progressing", "True", "1970-01-01T00:01:00Z");
        assert_eq!(phase(&progressing, true, 120), Phase::Replacing);
        assert_eq!(phase(&progressing, true, 121), Phase::RestartStalled);
        assert_eq!(phase(&progressing, false, 1860), Phase::Replacing);
        assert_eq!(phase(&progressing, false, 1861), Phase::RestartStalled);
        assert_eq!(phase(&with_condition("ReplicaFailure", "True", EPOCH), false, 61), Phase::RestartStalled);
        let mut exceeded = with_condition("Progressing", "False", EPOCH);
        assert_eq!(phase(&exceeded, false, 1), Phase::RestartStalled);
        exceeded["status"]["observedGeneration"] = 1.into();
        assert_eq!(phase(&exceeded, false, 1), Phase::Replacing, "the condition is from the previous rollout");
    }

    #[test]
    fn only_musters_own_restart_is_completed() {
        let phase = |marker, spec: Value| restarted(marker, &json!({ "spec": spec })).phase(true, 61_000);
        assert_eq!(phase("7/1", json!({})), Phase::RestartStalled);
        assert_eq!(phase("", json!({})), Phase::RolloutStalled);
        let image = json!({ "template": { "spec": { "containers": [{ "image": "broken" }] } } });
        assert_eq!(phase("7/1", image), Phase::RolloutStalled);
        assert_eq!(phase("7/1", json!({ "paused": true })), Phase::Kept);
    }
}
