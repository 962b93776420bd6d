//! Reads Pods, and the parts of their status that drains and health gates depend on.

use std::time::{Duration, UNIX_EPOCH};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt as _};
use muster_cluster::claim::clip_to;
use muster_cluster::maintenance::gates::DaemonPod;
use muster_state::limits::CLAIM_MAX;
use serde_json::Value;

use crate::kubernetes::http_calls::{items, percent_encode, text};

/// The field selector that excludes terminated Pods, of which a cluster may have any number.
pub(super) const NOT_TERMINATED: &str = "status.phase!%3DSucceeded,status.phase!%3DFailed";
/// The query for a list from the API server's cache, which is indexed by Node.
pub(super) const CACHED: &str = "resourceVersion=0";
/// How long a terminating Pod may outlast its grace period before it counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// Returns the path that lists the running Pods of a Node.
pub(super) fn on_node(name: &str) -> String {
    format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name},{NOT_TERMINATED}")
}

/// Returns the path that lists the running Pods that match a label selector.
pub(super) fn with_labels(namespace: &str, selector: &str) -> String {
    let selector = percent_encode(selector);
    format!("/api/v1/namespaces/{namespace}/pods?labelSelector={selector}&fieldSelector={NOT_TERMINATED}")
}

/// Returns the path that lists the replicas of the cluster's DNS.
pub(super) fn dns_replicas() -> String {
    with_labels("kube-system", "k8s-app=kube-dns")
}

pub(super) fn is_dns_replica(pod: &Value) -> bool {
    pod["metadata"]["namespace"] == "kube-system" && pod["metadata"]["labels"]["k8s-app"] == "kube-dns"
}

/// Returns the name of the Pod's Node, or an empty string if the Pod is not scheduled.
pub(super) fn node_name(pod: &Value) -> &str {
    text(&pod["spec"]["nodeName"])
}

pub(super) fn controller(pod: &Value) -> Option<&Value> {
    items(&pod["metadata"]["ownerReferences"]).iter().find(|owner| owner["controller"] == true)
}

pub(super) fn is_terminating(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_string()
}

/// Checks whether the Pod's deletion timestamp is more than `limit` in the past.
pub(super) fn is_overdue(pod: &Value, limit: Duration, now_ms: u64) -> bool {
    let end = humantime::parse_rfc3339(text(&pod["metadata"]["deletionTimestamp"]));
    end.is_ok_and(|end| end + limit < UNIX_EPOCH + Duration::from_millis(now_ms))
}

/// Checks whether the Pod is still terminating more than `STUCK_AFTER` past its grace period.
pub(super) fn is_stuck(pod: &Value, now_ms: u64) -> bool {
    is_overdue(pod, STUCK_AFTER, now_ms)
}

/// Checks whether the Pod is Ready and not terminating.
pub(super) fn is_ready(pod: &Value) -> bool {
    let mut conditions = items(&pod["status"]["conditions"]).iter();
    !is_terminating(pod) && conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
}

pub(super) fn is_unschedulable(pod: &Value) -> bool {
    let mut conditions = items(&pod["status"]["conditions"]).iter();
    conditions.any(|it| it["type"] == "PodScheduled" && it["reason"] == "Unschedulable")
}

/// Returns why a container of the Pod cannot run, such as `CrashLoopBackOff`. Returns `None` for a
/// Pod that is only starting.
pub(super) fn failure(pod: &Value) -> Option<&str> {
    let containers =
        ["initContainerStatuses", "containerStatuses"].into_iter().flat_map(|it| items(&pod["status"][it]));
    let mut reasons = containers.filter_map(|container| container["state"]["waiting"]["reason"].as_str());
    reasons.find(|reason| !matches!(*reason, "ContainerCreating" | "PodInitializing"))
}

/// Summarises a Pod that belongs to a DaemonSet. Returns `None` for any other Pod.
pub(super) fn of_daemon_set(pod: &Value) -> Option<DaemonPod> {
    let owner = controller(pod).filter(|owner| owner["kind"] == "DaemonSet" && owner["apiVersion"] == "apps/v1")?;
    let name = format!("{}/{}", text(&pod["metadata"]["namespace"]), text(&owner["name"]));
    // The API server does not validate an owner's name, which becomes part of a request path.
    let is_valid = muster_cluster::NodeName::parse(text(&owner["name"])).is_ok();
    is_valid.then(|| DaemonPod {
        daemon_set: name,
        container: clip_to(text(&pod["status"]["containerStatuses"][0]["containerID"]), CLAIM_MAX),
        is_ready: is_ready(pod),
    })
}

/// Parses a selector with `matchLabels` and `matchExpressions`. Returns `None` if it is null or has an
/// operator that label selectors do not have.
pub(super) fn parse_selector(selector: &Value) -> Option<Selector> {
    Selector::try_from(serde_json::from_value::<LabelSelector>(selector.clone()).ok()?).ok()
}

/// Checks whether `selector` matches the labels of a Pod or a Node.
pub(super) fn is_selected(object: &Value, selector: &Selector) -> bool {
    selector.matches(&serde_json::from_value(object["metadata"]["labels"].clone()).unwrap_or_default())
}
