//! Finds the Nodes on which Pods get no sandbox. Only the kubelet's events state the cause, and they outlast it by an
//! hour, so the Pods decide whether it still holds.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use k8s_openapi::api::core::v1::{Event, Pod, PodCondition};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::Client;
use muster_model::{
    claim::word,
    condition::ConditionStatus::{False, True},
};
use muster_state::record::Condition;

use super::{caused_by, components::unreadable, is_in_service};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{full_name, list, or_empty, percent_encode},
    task::Shared,
};

/// No API server caches events, so etcd reads all of them for this list.
const EVENTS: &str = "/api/v1/events?fieldSelector=reason%3DFailedCreatePodSandBox&limit=500";
/// The time for which a result is reused, unless it is unknown.
const INTERVAL: Duration = Duration::from_secs(20);
/// How long a Pod must have waited since a failure. The first ones are normal while a network plugin starts. The time
/// of the last event says nothing: after 25 for one Pod, a kubelet sends one in 5 minutes (client-go's spam filter).
const PERSISTENCE: SignedDuration = SignedDuration::from_secs(45);
/// The maximum number of Nodes whose Pods are listed in one round.
const NODES_MAX: usize = 5;

/// The state that the probe keeps between rounds.
#[derive(Default)]
pub(super) struct Sandboxes {
    last: Option<(Condition, Instant)>,
    /// The UIDs of the Pods that have recovered or are gone, each with the time of its last event.
    resolved: BTreeSet<(String, Timestamp)>,
}

/// The events of one Pod.
struct Failures {
    pod_uid: String,
    node: String,
    first: Timestamp,
    last: Timestamp,
    message: String,
}

impl Sandboxes {
    /// Returns the condition `PodSandboxesReady`.
    pub(super) async fn probe(&mut self, shared: &Shared, client: &Client) -> Condition {
        if let Some((condition, _)) = self.last.as_ref().filter(|(_, at)| at.elapsed() < INTERVAL) {
            return condition.clone();
        }
        let condition = Box::pin(self.evaluate(shared, client)).await.unwrap_or_else(|error| unreadable(&error));
        self.last = matches!(condition.status, True | False).then(|| (condition.clone(), Instant::now()));
        condition
    }

    async fn evaluate(&mut self, shared: &Shared, client: &Client) -> Result<Condition, LinkError> {
        let all = failures_by_pod(&list::<Event>(client, EVENTS).await?);
        let now = Timestamp::UNIX_EPOCH + Duration::from_millis(shared.server.store.now_ms());
        self.resolved.retain(|(uid, _)| all.iter().any(|it| it.pod_uid == *uid));
        let mut by_node = BTreeMap::<&str, Vec<&Failures>>::new();
        let lasting = all.iter().filter(|it| now.duration_since(it.first) >= PERSISTENCE);
        for failures in lasting.filter(|it| !self.resolved.contains(&(it.pod_uid.clone(), it.last))) {
            by_node.entry(&failures.node).or_default().push(failures);
        }
        shared.server.store.read(|state| by_node.retain(|name, _| is_in_service(state, &shared.id, name)));
        let mut found = Vec::new();
        for (node, failures) in by_node.into_iter().take(NODES_MAX) {
            let selector = format!("spec.nodeName%3D{},status.phase%21%3DFailed", percent_encode(node));
            let pods = list::<Pod>(client, &format!("/api/v1/pods?fieldSelector={selector}&resourceVersion=0")).await?;
            found.extend(failures.iter().find_map(|it| describe(it, &pods, now)).map(|why| (node.to_owned(), why)));
            let ended = failures.iter().filter(|it| waiting_pod(it, &pods).is_none());
            self.resolved.extend(ended.map(|it| (it.pod_uid.clone(), it.last)));
        }
        Ok(if found.is_empty() {
            Condition::new(True, "NoFailures", "no kubelet keeps failing to create a Pod's sandbox")
        } else {
            caused_by("SandboxFailed", &found)
        })
    }
}

fn failures_by_pod(events: &[Event]) -> Vec<Failures> {
    let mut by_pod = BTreeMap::<&str, Failures>::new();
    for event in events {
        let Some((first, last)) = event.first_timestamp.as_ref().zip(event.last_timestamp.as_ref()) else { continue };
        let (uid, node) =
            (or_empty(&event.involved_object.uid), event.source.as_ref().map_or("", |it| or_empty(&it.host)));
        let own = by_pod.entry(uid).or_insert_with(|| Failures {
            pod_uid: uid.to_owned(),
            node: node.to_owned(),
            first: first.0,
            last: last.0,
            message: String::new(),
        });
        own.first = own.first.min(first.0);
        if last.0 >= own.last {
            (own.last, own.message) = (last.0, without_sandbox_id(or_empty(&event.message)));
        }
    }
    by_pod.into_values().filter(|it| !it.node.is_empty()).collect()
}

/// Removes what differs between the attempts, so that the condition does not change with each, and the prefixes that
/// would push the cause out of a short quotation.
fn without_sandbox_id(message: &str) -> String {
    let is_id = |word: &str| word.trim_matches(['"', ':']).len() == 64 && word.starts_with('"');
    let cause = message.rsplit_once(" desc = ").map_or(message, |(_, cause)| cause);
    let cause = cause.trim_start_matches("(combined from similar events): ");
    cause.split(' ').filter(|word| !is_id(word)).collect::<Vec<_>>().join(" ")
}

/// Describes the failures if their Pod, among the `pods` of its Node, has waited for [`PERSISTENCE`].
fn describe(failures: &Failures, pods: &[Pod], now: Timestamp) -> Option<String> {
    let pod = waiting_pod(failures, pods)?;
    // A Pod that has lost its sandbox in a reboot may have had failures long before.
    let lost = sandbox_condition(pod).and_then(|it| it.last_transition_time.as_ref());
    let since = lost.map_or(failures.first, |at| at.0.max(failures.first));
    let subject = format!("Pod {} gets no sandbox on {}", full_name(&pod.metadata), word(&failures.node));
    (now.duration_since(since) >= PERSISTENCE).then(|| format!("{subject}: {}", failures.message))
}

/// Returns the Pod of these failures if it still has no sandbox, and its Node may be the cause.
fn waiting_pod<'a>(failures: &Failures, pods: &'a [Pod]) -> Option<&'a Pod> {
    let pod = pods.iter().find(|pod| or_empty(&pod.metadata.uid) == failures.pod_uid)?;
    let is_waiting = pod.metadata.deletion_timestamp.is_none() && sandbox_started(pod).is_none();
    // If a later Pod has its network, the cause is in this Pod, and is its owner's concern.
    let is_later = |other: &Pod| {
        other.spec.as_ref().is_some_and(|spec| spec.host_network != Some(true))
            && sandbox_started(other).is_some_and(|at| at > failures.first)
    };
    let is_system = or_empty(&pod.metadata.namespace) == "kube-system";
    (is_waiting && (is_system || !pods.iter().any(is_later))).then_some(pod)
}

fn sandbox_condition(pod: &Pod) -> Option<&PodCondition> {
    pod.status.as_ref()?.conditions.iter().flatten().find(|it| it.type_ == "PodReadyToStartContainers")
}

/// Returns when the Pod's sandbox became ready, or `None` if it has none. A Pod that has completed had one.
fn sandbox_started(pod: &Pod) -> Option<Timestamp> {
    let status = pod.status.as_ref()?;
    match sandbox_condition(pod) {
        Some(it) if it.status == "True" => Some(it.last_transition_time.as_ref()?.0),
        _ if or_empty(&status.phase) == "Succeeded" => Some(status.start_time.as_ref()?.0),
        Some(_) => None,
        // Before 1.29, there is no such condition.
        None => status.start_time.as_ref().filter(|_| status.pod_ip.is_some()).map(|at| at.0),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn time(seconds: i64) -> String {
        Timestamp::from_second(seconds).unwrap().to_string()
    }

    fn event(seconds: i64) -> Event {
        let id = format!("{seconds:064}");
        let message =
            format!("Failed to create pod sandbox: rpc error: code = Unknown desc = sandbox \"{id}\": no IP left");
        let (at, pod) = (time(seconds), json!({ "uid": "a" }));
        let event = json!({ "involvedObject": pod, "source": { "host": "n1" }, "message": message, "firstTimestamp": at, "lastTimestamp": at });
        parse(event).unwrap()
    }

    fn pod(namespace: &str, uid: &str, started: Option<i64>) -> Pod {
        let status = if started.is_some() { "True" } else { "False" };
        let condition =
            json!({ "type": "PodReadyToStartContainers", "status": status, "lastTransitionTime": started.map(time) });
        let metadata = json!({ "namespace": namespace, "name": uid, "uid": uid });
        parse(json!({ "metadata": metadata, "spec": { "containers": [] }, "status": { "conditions": [condition] } }))
            .unwrap()
    }

    #[test]
    fn lasting_failure_counts_while_its_pod_waits_and_the_node_is_to_blame() {
        let failures = failures_by_pod(&[event(125), event(100)]).remove(0);
        let found_at = |pods: &[Pod], seconds| describe(&failures, pods, Timestamp::from_second(seconds).unwrap());
        assert_eq!(found_at(&[pod("shop", "a", None)], 140), None);
        let found = |pods: &[Pod]| found_at(pods, 150);
        let message = found(&[pod("shop", "a", None), pod("shop", "b", Some(90))]).unwrap();
        assert!(
            message.starts_with("Pod shop/a gets no sandbox on n1") && message.contains("sandbox no IP left"),
            "{message}"
        );
        assert_eq!([found(&[]), found(&[pod("shop", "a", Some(170))])], [None, None]);
        assert_eq!(found(&[pod("shop", "a", None), pod("shop", "b", Some(120))]), None);
        assert!(found(&[pod("kube-system", "a", None), pod("shop", "b", Some(120))]).is_some());
    }
}
