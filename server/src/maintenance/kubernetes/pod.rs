//! Reads Pods, and the parts of their status that drains and health gates depend on.

use std::time::Duration;

use k8s_openapi::{
    api::core::v1::{ContainerStatus, Pod, PodCondition},
    apimachinery::pkg::apis::meta::v1::{LabelSelector, OwnerReference},
};
use kube::{ResourceExt as _, core::Selector};
use muster_model::claim::clip_to;
use muster_model::drift::DNS_NAMES;
use muster_model::maintenance::gates::DaemonPod;
use muster_state::limits::CLAIM_MAX;

use crate::kubernetes::http_calls::{or_empty, percent_encode, since_epoch};

/// The field selector that excludes terminated Pods, of which a cluster may have any number.
pub(crate) const NOT_TERMINATED: &str = "status.phase!%3DSucceeded,status.phase!%3DFailed";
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
    with_labels("kube-system", &format!("k8s-app in ({})", DNS_NAMES.join(",")))
}

pub(super) fn is_dns_replica(pod: &Pod) -> bool {
    or_empty(&pod.metadata.namespace) == "kube-system" && DNS_NAMES.contains(&label(pod, "k8s-app"))
}

/// Returns the value of a label, or an empty string if the Pod does not have it.
pub(super) fn label<'a>(pod: &'a Pod, key: &str) -> &'a str {
    pod.labels().get(key).map_or("", String::as_str)
}

/// Returns the name of the Pod's Node, or an empty string if the Pod is not scheduled.
pub(crate) fn node_name(pod: &Pod) -> &str {
    pod.spec.as_ref().map_or("", |spec| or_empty(&spec.node_name))
}

pub(super) fn phase(pod: &Pod) -> &str {
    pod.status.as_ref().map_or("", |status| or_empty(&status.phase))
}

pub(crate) fn controller(pod: &Pod) -> Option<&OwnerReference> {
    pod.owner_references().iter().find(|owner| owner.controller == Some(true))
}

pub(crate) fn container_statuses(pod: &Pod) -> &[ContainerStatus] {
    pod.status.as_ref().and_then(|status| status.container_statuses.as_deref()).unwrap_or_default()
}

fn conditions(pod: &Pod) -> &[PodCondition] {
    pod.status.as_ref().and_then(|status| status.conditions.as_deref()).unwrap_or_default()
}

pub(crate) fn is_terminating(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_some()
}

/// Checks whether the Pod's deletion timestamp is more than `limit` in the past.
pub(super) fn is_overdue(pod: &Pod, limit: Duration, now_ms: u64) -> bool {
    let end = pod.metadata.deletion_timestamp.as_ref().and_then(|at| since_epoch(at.0));
    end.is_some_and(|end| end + limit < Duration::from_millis(now_ms))
}

/// Checks whether the Pod is still terminating more than `STUCK_AFTER` past its grace period.
pub(super) fn is_stuck(pod: &Pod, now_ms: u64) -> bool {
    is_overdue(pod, STUCK_AFTER, now_ms)
}

/// Checks whether the Pod's `Ready` condition is true, which it can be while the Pod terminates.
pub(super) fn has_ready_condition(pod: &Pod) -> bool {
    conditions(pod).iter().any(|it| it.type_ == "Ready" && it.status == "True")
}

/// Checks whether the Pod is Ready and not terminating.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    !is_terminating(pod) && has_ready_condition(pod)
}

pub(crate) fn is_unschedulable(pod: &Pod) -> bool {
    conditions(pod).iter().any(|it| it.type_ == "PodScheduled" && or_empty(&it.reason) == "Unschedulable")
}

/// Returns why a container of the Pod cannot run, such as `CrashLoopBackOff`. Returns `None` for a
/// Pod that is only starting.
pub(super) fn failure(pod: &Pod) -> Option<&str> {
    let containers = pod.status.as_ref()?.init_container_statuses.iter().flatten().chain(container_statuses(pod));
    let mut reasons = containers.filter_map(|it| it.state.as_ref()?.waiting.as_ref()?.reason.as_deref());
    reasons.find(|reason| !matches!(*reason, "ContainerCreating" | "PodInitializing"))
}

/// Summarises a Pod that belongs to a DaemonSet. Returns `None` for any other Pod.
pub(super) fn of_daemon_set(pod: &Pod) -> Option<DaemonPod> {
    let owner = controller(pod).filter(|owner| owner.kind == "DaemonSet" && owner.api_version == "apps/v1")?;
    // The API server does not validate an owner's name, which becomes part of a request path.
    let is_valid = muster_model::NodeName::parse(owner.name.as_str()).is_ok();
    is_valid.then(|| DaemonPod {
        daemon_set: format!("{}/{}", or_empty(&pod.metadata.namespace), owner.name),
        container: clip_to(container_statuses(pod).first().map_or("", |it| or_empty(&it.container_id)), CLAIM_MAX),
        is_ready: is_ready(pod),
    })
}

/// Parses a selector. Returns `None` if it has an operator that label selectors do not have.
pub(super) fn parse_selector(selector: &LabelSelector) -> Option<Selector> {
    Selector::try_from(selector.clone()).ok()
}
