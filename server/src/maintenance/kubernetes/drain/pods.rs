//! Decides which Pods a drain evicts, and describes why a Pod still blocks it. Performs no I/O.

use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

use super::cordon;
use crate::kubernetes::http_calls::{JsonResponse, items, text};

/// The time after a cordon during which the scheduler may still place a Pod on the Node.
const SCHEDULED_WITHIN: Duration = Duration::from_secs(5);
/// How long a drain refrains from evicting a Pod that was created on an already cordoned Node. Its
/// controller would only recreate such a Pod on the same Node.
const SUCCESSOR_FOR: Duration = Duration::from_secs(5 * 60);
/// The time after the end of its grace period at which a terminating Pod counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// The action that a drain takes for a Pod.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DrainAction {
    /// The Pod is ignored and does not block the drain.
    Ignore,
    Evict,
    /// The Pod would be recreated on this Node, so it is not evicted. It blocks the drain only if
    /// its PodDisruptionBudget rejects a dry-run eviction.
    DryRunEvict,
    /// The Pod blocks the drain, and an eviction would not help.
    Blocked(BlockReason),
}

/// The reason why a Pod is still on its Node. Reasons that need manual action sort first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum BlockReason {
    TwoBudgets,
    NoController,
    /// The Pod is stuck terminating. Contains its deletion timestamp.
    Stuck(String),
    /// A PodDisruptionBudget prevents the eviction. Contains the API server's message, which names
    /// the budget.
    Budget(String),
    Refused(String),
    Terminating,
    /// The Pod has not been evicted yet, because the current pass over the draining Nodes reached
    /// its time limit.
    Deferred,
}

impl BlockReason {
    /// Classifies the response to a failed eviction. Returns `None` if the Pod no longer exists.
    pub(super) fn from_failed_eviction(answer: &JsonResponse) -> Option<Self> {
        let message = answer.message();
        match answer.code {
            404 if answer.body["kind"] == "Status" => None,
            429 if answer.body["details"]["causes"][0]["reason"] == "DisruptionBudget" => Some(Self::Budget(message)),
            // The Pod was replaced by another with the same name. The next round finds out where it
            // runs.
            409 => Some(Self::Terminating),
            _ if message.contains("more than one PodDisruptionBudget") => Some(Self::TwoBudgets),
            _ => Some(Self::Refused(message)),
        }
    }

    /// Formats the reason as a message. `pod` is `namespace/name`.
    pub(super) fn describe(&self, pod: &str) -> String {
        let namespace = pod.split('/').next().unwrap_or_default();
        match self {
            Self::TwoBudgets => format!(
                "Pod {pod} cannot be evicted because it has more than one PodDisruptionBudget: keep only one \
                 (`kubectl -n {namespace} get pdb -o wide`)"
            ),
            Self::NoController => {
                format!("Pod {pod} has no controller to recreate it: delete or move the Pod")
            }
            Self::Stuck(at) => {
                format!("Pod {pod} should have terminated at {at}: check its finalizers and the kubelet")
            }
            Self::Budget(why) => format!("Pod {pod} may not be evicted now: {}", why.replacen("The ", "the ", 1)),
            Self::Refused(why) => format!("failed to evict Pod {pod}: {why}"),
            Self::Terminating => format!("Pod {pod} is terminating"),
            Self::Deferred => format!("Pod {pod} will be evicted next"),
        }
    }
}

/// Decides what a drain does with `pod` on the cordoned `node`. With `force`, Pods without a
/// controller are also evicted.
pub(super) fn drain_action(pod: &Value, node: &Value, force: bool, now_ms: u64) -> DrainAction {
    let metadata = &pod["metadata"];
    let controller = items(&metadata["ownerReferences"]).iter().find(|owner| owner["controller"] == true);
    let is_mirror = metadata["annotations"]["kubernetes.io/config.mirror"].is_string();
    let is_terminated = matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed");
    if is_mirror || is_terminated || controller.is_some_and(|owner| owner["kind"] == "DaemonSet") {
        return DrainAction::Ignore;
    }
    let (time, now) = (|text| humantime::parse_rfc3339(text).ok(), UNIX_EPOCH + Duration::from_millis(now_ms));
    if let Some(end) = metadata["deletionTimestamp"].as_str() {
        let is_stuck = time(end).is_some_and(|end| end + STUCK_AFTER < now);
        let conditions = items(&node["status"]["conditions"]);
        return match (is_stuck, conditions.iter().any(|it| it["type"] == "Ready" && it["status"] == "Unknown")) {
            (false, _) => DrainAction::Blocked(BlockReason::Terminating),
            (true, false) => DrainAction::Blocked(BlockReason::Stuck(end.to_owned())),
            // Only the kubelet can confirm that a Pod has terminated, and this kubelet is
            // unreachable.
            (true, true) => DrainAction::Ignore,
        };
    }
    // A Pod that tolerates the cordon or sets `nodeName` is recreated on this Node after each
    // eviction.
    let times = time(cordon::since(node)).zip(time(text(&metadata["creationTimestamp"])));
    let is_successor =
        times.is_some_and(|(since, created)| created >= since + SCHEDULED_WITHIN && now < created + SUCCESSOR_FOR);
    match controller {
        Some(_) if is_successor => DrainAction::DryRunEvict,
        None if !force => DrainAction::Blocked(BlockReason::NoController),
        _ => DrainAction::Evict,
    }
}

pub(super) fn has_empty_dir(pod: &Value) -> bool {
    items(&pod["spec"]["volumes"]).iter().any(|volume| volume["emptyDir"].is_object())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The current time in these tests: 10 minutes after the cordon.
    const NOW_MS: u64 = 1_200_000;

    fn action_for(ready: &str, force: bool, owner: &str, change: impl Fn(&mut Value)) -> DrainAction {
        let cordon = json!({ "time": "1970-01-01T00:10:00Z", "fieldsV1": { "f:spec": { "f:unschedulable": {} } } });
        let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
        let owners = json!([{ "kind": owner, "controller": !owner.is_empty() }]);
        let mut pod = json!({ "metadata": { "creationTimestamp": "1970-01-01T00:10:04Z", "ownerReferences": owners } });
        change(&mut pod);
        drain_action(&pod, &json!({ "metadata": { "managedFields": [cordon] }, "status": status }), force, NOW_MS)
    }

    #[test]
    fn drain_skips_daemonset_static_and_finished_pods() {
        assert_eq!(action_for("True", false, "ReplicaSet", |_| {}), DrainAction::Evict);
        assert_eq!(action_for("True", true, "DaemonSet", |_| {}), DrainAction::Ignore);
        let mirror = |pod: &mut Value| pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "1".into();
        assert_eq!(action_for("True", true, "Node", mirror), DrainAction::Ignore);
        assert_eq!(action_for("True", false, "", |pod| pod["status"]["phase"] = "Failed".into()), DrainAction::Ignore);
        assert_eq!(action_for("True", false, "", |_| {}), DrainAction::Blocked(BlockReason::NoController));
        assert_eq!(action_for("True", true, "", |_| {}), DrainAction::Evict);
    }

    #[test]
    fn recently_recreated_pod_is_not_evicted_again() {
        let created =
            |owner, at: &str| action_for("True", false, owner, |pod| pod["metadata"]["creationTimestamp"] = at.into());
        assert_eq!(created("ReplicaSet", "1970-01-01T00:19:00Z"), DrainAction::DryRunEvict);
        assert_eq!(created("ReplicaSet", "1970-01-01T00:11:00Z"), DrainAction::Evict);
        assert_eq!(created("", "1970-01-01T00:19:00Z"), DrainAction::Blocked(BlockReason::NoController));
    }

    #[test]
    fn stuck_pod_blocks_drain_unless_kubelet_is_unreachable() {
        let ending =
            |ready, at: &str| action_for(ready, false, "Job", |pod| pod["metadata"]["deletionTimestamp"] = at.into());
        let (soon, long_ago) = ("1970-01-01T00:19:50Z", "1970-01-01T00:11:00Z");
        assert_eq!(ending("Unknown", soon), DrainAction::Blocked(BlockReason::Terminating));
        assert_eq!(ending("False", long_ago), DrainAction::Blocked(BlockReason::Stuck(long_ago.to_owned())));
        assert_eq!(ending("Unknown", long_ago), DrainAction::Ignore);
    }
}
