//! Which Pods have to leave a Node, and the words for why one is still there. Pure.

use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

use super::cordon;
use crate::kubernetes::call::{Answer, items, text};

/// A scheduler may place a Pod on a Node in the moment of its cordon, but not this much later.
const SCHEDULED_WITHIN: Duration = Duration::from_secs(5);
/// A Pod that came after the cordon is taken for the successor of an evicted one for this long.
const SUCCESSOR_FOR: Duration = Duration::from_secs(5 * 60);
/// How long after the end of its grace period a Pod counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// What a drain does with a Pod.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It does not hold the drain up.
    Stays,
    Evict,
    /// It would come back after an eviction. It stays, and holds the drain up only by its budget.
    AskBudget,
    /// It holds the drain up, and an eviction would not help.
    Waits(Held),
}

/// Why a Pod is still on its Node. First come the reasons that need a person.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Held {
    TwoBudgets,
    NoController,
    /// It should have ended at this time.
    Stuck(String),
    /// In the API server's words, which name the budget.
    Budget(String),
    Refused(String),
    Ending,
    /// The round had no time left for it.
    Next,
}

impl Held {
    /// Of an eviction that did not succeed; `None` if the Pod is gone.
    pub(super) fn of_refusal(answer: &Answer) -> Option<Self> {
        let message = answer.message();
        match answer.code {
            404 if answer.body["kind"] == "Status" => None,
            429 if answer.body["details"]["causes"][0]["reason"] == "DisruptionBudget" => Some(Self::Budget(message)),
            // The Pod of that name is another one by now. The next round sees where it runs.
            409 => Some(Self::Ending),
            _ if message.contains("more than one PodDisruptionBudget") => Some(Self::TwoBudgets),
            _ => Some(Self::Refused(message)),
        }
    }

    /// `pod` is `namespace/name`.
    pub(super) fn sentence(&self, pod: &str) -> String {
        let namespace = pod.split('/').next().unwrap_or_default();
        match self {
            Self::TwoBudgets => format!(
                "Pod {pod} has more than one PodDisruptionBudget, and Kubernetes never evicts such a Pod: leave it one \
                 (`kubectl -n {namespace} get pdb -o wide`)"
            ),
            Self::NoController => {
                format!("Pod {pod} has no controller that would make it again: delete it, or move it")
            }
            Self::Stuck(at) => format!("Pod {pod} should have ended at {at}: look at its finalizers and its kubelet"),
            Self::Budget(why) => format!("Pod {pod} may not be evicted now: {}", why.replacen("The ", "the ", 1)),
            Self::Refused(why) => format!("the eviction of Pod {pod} fails: {why}"),
            Self::Ending => format!("Pod {pod} is ending"),
            Self::Next => format!("Pod {pod} is evicted next"),
        }
    }
}

/// `node` is its Node, with a cordon. With `force` a Pod without a controller is evicted too.
pub(super) fn fate(pod: &Value, node: &Value, force: bool, now_ms: u64) -> Fate {
    let metadata = &pod["metadata"];
    let controller = items(&metadata["ownerReferences"]).iter().find(|owner| owner["controller"] == true);
    let is_mirror = metadata["annotations"]["kubernetes.io/config.mirror"].is_string();
    let has_ended = matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed");
    if is_mirror || has_ended || controller.is_some_and(|owner| owner["kind"] == "DaemonSet") {
        return Fate::Stays;
    }
    let (time, now) = (|text| humantime::parse_rfc3339(text).ok(), UNIX_EPOCH + Duration::from_millis(now_ms));
    if let Some(end) = metadata["deletionTimestamp"].as_str() {
        let is_stuck = time(end).is_some_and(|end| end + STUCK_AFTER < now);
        let conditions = items(&node["status"]["conditions"]);
        return match (is_stuck, conditions.iter().any(|it| it["type"] == "Ready" && it["status"] == "Unknown")) {
            (false, _) => Fate::Waits(Held::Ending),
            (true, false) => Fate::Waits(Held::Stuck(end.to_owned())),
            // Only the kubelet can say that a Pod has ended, and this one is silent.
            (true, true) => Fate::Stays,
        };
    }
    // A Pod that tolerates the cordon or names its Node comes back after each eviction.
    let times = time(cordon::since(node)).zip(time(text(&metadata["creationTimestamp"])));
    let is_successor =
        times.is_some_and(|(since, made)| made >= since + SCHEDULED_WITHIN && now < made + SUCCESSOR_FOR);
    match controller {
        Some(_) if is_successor => Fate::AskBudget,
        None if !force => Fate::Waits(Held::NoController),
        _ => Fate::Evict,
    }
}

pub(super) fn has_empty_dir(pod: &Value) -> bool {
    items(&pod["spec"]["volumes"]).iter().any(|volume| volume["emptyDir"].is_object())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Ten minutes after the cordon.
    const NOW_MS: u64 = 1_200_000;

    fn fate_on(ready: &str, force: bool, owner: &str, change: impl Fn(&mut Value)) -> Fate {
        let cordon = json!({ "time": "1970-01-01T00:10:00Z", "fieldsV1": { "f:spec": { "f:unschedulable": {} } } });
        let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
        let owners = json!([{ "kind": owner, "controller": !owner.is_empty() }]);
        let mut pod = json!({ "metadata": { "creationTimestamp": "1970-01-01T00:10:04Z", "ownerReferences": owners } });
        change(&mut pod);
        fate(&pod, &json!({ "metadata": { "managedFields": [cordon] }, "status": status }), force, NOW_MS)
    }

    #[test]
    fn pods_of_daemon_sets_and_static_and_finished_ones_stay_and_one_without_a_controller_needs_force() {
        assert_eq!(fate_on("True", false, "ReplicaSet", |_| {}), Fate::Evict);
        assert_eq!(fate_on("True", true, "DaemonSet", |_| {}), Fate::Stays);
        let mirror = |pod: &mut Value| pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "1".into();
        assert_eq!(fate_on("True", true, "Node", mirror), Fate::Stays);
        assert_eq!(fate_on("True", false, "", |pod| pod["status"]["phase"] = "Failed".into()), Fate::Stays);
        assert_eq!(fate_on("True", false, "", |_| {}), Fate::Waits(Held::NoController));
        assert_eq!(fate_on("True", true, "", |_| {}), Fate::Evict);
    }

    #[test]
    fn a_pod_that_has_just_come_back_to_the_cordoned_node_stays_and_an_older_one_is_evicted() {
        let made =
            |owner, at: &str| fate_on("True", false, owner, |pod| pod["metadata"]["creationTimestamp"] = at.into());
        assert_eq!(made("ReplicaSet", "1970-01-01T00:19:00Z"), Fate::AskBudget);
        assert_eq!(made("ReplicaSet", "1970-01-01T00:11:00Z"), Fate::Evict);
        assert_eq!(made("", "1970-01-01T00:19:00Z"), Fate::Waits(Held::NoController));
    }

    #[test]
    fn a_pod_that_does_not_end_is_named_unless_its_kubelet_is_silent() {
        let ending =
            |ready, at: &str| fate_on(ready, false, "Job", |pod| pod["metadata"]["deletionTimestamp"] = at.into());
        let (soon, long_ago) = ("1970-01-01T00:19:50Z", "1970-01-01T00:11:00Z");
        assert_eq!(ending("Unknown", soon), Fate::Waits(Held::Ending));
        assert_eq!(ending("False", long_ago), Fate::Waits(Held::Stuck(long_ago.to_owned())));
        assert_eq!(ending("Unknown", long_ago), Fate::Stays);
    }
}
