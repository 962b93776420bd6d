//! Decides which Pods a drain evicts, and describes why a Pod still blocks it. Performs no I/O.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use muster_model::maintenance::drain::{DrainOptions, Obstacle};

use super::cordon;
use crate::kubernetes::http_calls::{JsonResponse, full_name, since_epoch};
use crate::maintenance::kubernetes::pod;

/// The time after a cordon during which the scheduler may still place a Pod on the Node.
const SCHEDULED_WITHIN: Duration = Duration::from_secs(5);
/// How long a drain refrains from evicting a Pod that was created on an already cordoned Node. Its
/// controller would only recreate such a Pod on the same Node.
const SUCCESSOR_FOR: Duration = Duration::from_secs(5 * 60);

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
pub(crate) enum BlockReason {
    TwoBudgets,
    NoController,
    EmptyDir,
    /// The Pod is stuck terminating. Contains its deletion timestamp.
    Stuck(String),
    /// A PodDisruptionBudget prevents the eviction. Contains the API server's message, which names
    /// the budget.
    Budget(String),
    Refused(String),
    /// The Pod is the last Ready DNS replica. Describes the replica that it waits for.
    LastDnsReplica(String),
    Terminating,
    /// The Pod has not been evicted yet, because the current pass over the draining Nodes reached
    /// its time limit or has already evicted a DNS replica.
    Deferred,
}

impl BlockReason {
    /// Classifies the response to a failed eviction. Returns `None` if the Pod no longer exists.
    pub(super) fn from_failed_eviction(answer: &JsonResponse) -> Option<Self> {
        let message = answer.message();
        match answer.code {
            404 if answer.body["kind"] == "Status" => None,
            429 if answer.body["details"]["causes"][0]["reason"] == "DisruptionBudget" => Some(Self::Budget(message)),
            // The Pod was replaced by another with the same name. The next sync finds out where it
            // runs.
            409 => Some(Self::Terminating),
            _ if message.contains("more than one PodDisruptionBudget") => Some(Self::TwoBudgets),
            _ => Some(Self::Refused(message)),
        }
    }

    /// Formats the reason as a message. `pod` is `namespace/name`.
    pub(crate) fn cause(&self, pod: &str) -> String {
        let namespace = pod.split('/').next().unwrap_or_default();
        match self {
            Self::TwoBudgets => format!(
                "Pod {pod} cannot be evicted because it has more than one PodDisruptionBudget: keep only one \
                 (`kubectl -n {namespace} get pdb -o wide`)"
            ),
            Self::NoController => {
                format!("Pod {pod} has no controller to recreate it: delete or move the Pod")
            }
            Self::EmptyDir => format!("Pod {pod} would lose its emptyDir data: delete or move the Pod"),
            Self::LastDnsReplica(awaited) => format!(
                "Pod {pod} is the last Ready DNS replica, and is kept until {awaited} is Ready; --skip-drain evicts nothing"
            ),
            Self::Stuck(at) => {
                format!("Pod {pod} should have terminated at {at}: check its finalizers and the kubelet")
            }
            Self::Budget(why) => format!("Pod {pod} may not be evicted now: {}", why.replacen("The ", "the ", 1)),
            Self::Refused(why) => format!("failed to evict Pod {pod}: {why}"),
            Self::Terminating => format!("Pod {pod} is terminating"),
            Self::Deferred => format!("Pod {pod} will be evicted next"),
        }
    }

    /// Formats the reason like [`Self::cause`], with the drain option that gets past it.
    pub(crate) fn describe(&self, pod: &str) -> String {
        let message = self.cause(pod);
        let obstacle = match self {
            Self::TwoBudgets => Obstacle::SeveralBudgets,
            Self::NoController => Obstacle::NoController,
            Self::EmptyDir => Obstacle::EmptyDir,
            Self::Stuck(_) => Obstacle::StuckTerminating,
            Self::Budget(_) => Obstacle::ExhaustedBudget,
            Self::Refused(_) | Self::LastDnsReplica(_) | Self::Terminating | Self::Deferred => return message,
        };
        format!("{message}; {} gets past it", obstacle.option())
    }
}

/// Checks whether drains always ignore this Pod, whatever their options.
pub(crate) fn is_never_evicted(pod: &Pod) -> bool {
    pod.annotations().contains_key("kubernetes.io/config.mirror")
        || matches!(pod::phase(pod), "Succeeded" | "Failed")
        || pod::controller(pod).is_some_and(|owner| owner.kind == "DaemonSet")
}

/// Decides what a drain with `options` does with `pod` on the cordoned `node`.
pub(super) fn drain_action(pod: &Pod, node: &Node, options: &DrainOptions, now_ms: u64) -> DrainAction {
    let is_selected = options.pod_selector.as_ref().is_none_or(|selector| selector.matches(pod.labels()));
    let wait_limit = options.skip_wait_for_delete_timeout.filter(|limit| limit.0 > 0);
    let is_overdue = wait_limit.is_some_and(|limit| pod::is_overdue(pod, Duration::from_secs(limit.0.into()), now_ms));
    if options.skip == Some(true) || !is_selected || is_overdue || is_never_evicted(pod) {
        return DrainAction::Ignore;
    }
    if let Some(end) = &pod.metadata.deletion_timestamp {
        let mut conditions = node.status.iter().flat_map(|status| status.conditions.iter().flatten());
        let is_unreachable = conditions.any(|it| it.type_ == "Ready" && it.status == "Unknown");
        return match (pod::is_stuck(pod, now_ms), is_unreachable) {
            (false, _) => DrainAction::Blocked(BlockReason::Terminating),
            (true, false) => DrainAction::Blocked(BlockReason::Stuck(end.0.to_string())),
            // Only the kubelet can confirm that a Pod has terminated, and this kubelet is
            // unreachable.
            (true, true) => DrainAction::Ignore,
        };
    }
    // A Pod that tolerates the cordon or sets `nodeName` is recreated on this Node after each
    // eviction.
    let [since, created] = [cordon::since(node), pod.metadata.creation_timestamp.as_ref()].map(|at| since_epoch(at?.0));
    let (times, now) = (since.zip(created), Duration::from_millis(now_ms));
    let is_successor =
        times.is_some_and(|(since, created)| created >= since + SCHEDULED_WITHIN && now < created + SUCCESSOR_FOR);
    match pod::controller(pod) {
        Some(_) if is_successor && options.bypasses(Obstacle::ExhaustedBudget) => DrainAction::Ignore,
        Some(_) if is_successor => DrainAction::DryRunEvict,
        None if !options.bypasses(Obstacle::NoController) => DrainAction::Blocked(BlockReason::NoController),
        _ if has_empty_dir(pod) && !options.bypasses(Obstacle::EmptyDir) => DrainAction::Blocked(BlockReason::EmptyDir),
        _ => DrainAction::Evict,
    }
}

/// Describes the DNS replica that must become Ready before `replica` is evicted. There is one only
/// if `replica` is the last Ready Pod in `all`, and another is expected to become Ready.
pub(super) fn awaited_dns_replica(replica: &Pod, all: &[Pod], now_ms: u64) -> Option<String> {
    let (own, others): (Vec<&Pod>, Vec<&Pod>) = all.iter().partition(|it| it.metadata.name == replica.metadata.name);
    if !own.into_iter().any(pod::is_ready) || others.iter().copied().any(pod::is_ready) {
        return None;
    }
    let (evicted, live): (Vec<&Pod>, Vec<&Pod>) = others.into_iter().partition(|it| pod::is_terminating(it));
    if let Some(starting) = live.iter().find(|it| !pod::is_unschedulable(it)) {
        return Some(format!("Pod {}", full_name(&starting.metadata)));
    }
    // If a replica is unschedulable, the replacement of an evicted one would be too.
    let replaced = evicted.into_iter().find(|it| live.is_empty() && !pod::is_stuck(it, now_ms))?;
    Some(format!("the replacement of Pod {}", full_name(&replaced.metadata)))
}

pub(crate) fn has_empty_dir(pod: &Pod) -> bool {
    pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten()).any(|volume| volume.empty_dir.is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::http_calls::parse;

    /// The current time in these tests: 10 minutes after the cordon.
    const NOW_MS: u64 = 1_200_000;

    fn action_for(ready: &str, force: bool, owner: &str, change: impl Fn(&mut Value)) -> DrainAction {
        action_with(ready, json!({ "force": force }), owner, change)
    }

    fn action_with(ready: &str, options: Value, owner: &str, change: impl Fn(&mut Value)) -> DrainAction {
        let options: DrainOptions = serde_json::from_value(options).unwrap();
        let cordon = json!({ "time": "1970-01-01T00:10:00Z", "fieldsV1": { "f:spec": { "f:unschedulable": {} } } });
        let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
        let owners = json!([{ "kind": owner, "controller": !owner.is_empty() }]);
        let mut pod = json!({ "metadata": { "creationTimestamp": "1970-01-01T00:10:04Z", "ownerReferences": owners } });
        change(&mut pod);
        let node = json!({ "metadata": { "managedFields": [cordon] }, "status": status });
        drain_action(&parse(pod).unwrap(), &parse(node).unwrap(), &options, NOW_MS)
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
    fn drain_options_select_pods_as_in_kubectl() {
        let action = |options: Value| {
            action_with("True", options, "Job", |pod| {
                pod["metadata"]["labels"]["app"] = "web".into();
                pod["spec"]["volumes"] = json!([{ "emptyDir": {} }]);
            })
        };
        assert_eq!(action(json!({ "podSelector": "app=web" })), DrainAction::Evict);
        assert_eq!(action(json!({ "podSelector": "app=db" })), DrainAction::Ignore);
        assert_eq!(action(json!({ "skip": true })), DrainAction::Ignore);
        assert_eq!(action(json!({ "deleteEmptydirData": false })), DrainAction::Blocked(BlockReason::EmptyDir));
        let terminating = |limit: &str| {
            let options = json!({ "skipWaitForDeleteTimeout": limit });
            action_with("True", options, "Job", |pod| {
                pod["metadata"]["deletionTimestamp"] = "1970-01-01T00:19:50Z".into()
            })
        };
        assert_eq!(terminating("5s"), DrainAction::Ignore);
        assert_eq!(terminating("0s"), DrainAction::Blocked(BlockReason::Terminating));
    }

    #[test]
    fn last_ready_dns_replica_is_not_evicted_while_its_replacement_is_starting() {
        let replica = |name: &str, condition: Value| {
            parse::<Pod>(json!({ "metadata": { "name": name }, "status": { "conditions": [condition] } })).unwrap()
        };
        let ready = |name| replica(name, json!({ "type": "Ready", "status": "True" }));
        let evicted = |at: &str| parse::<Pod>(json!({ "metadata": { "name": "c", "deletionTimestamp": at } })).unwrap();
        let unschedulable = replica("b", json!({ "type": "PodScheduled", "reason": "Unschedulable" }));
        let is_kept =
            |others: Vec<Pod>| awaited_dns_replica(&ready("a"), &[vec![ready("a")], others].concat(), NOW_MS).is_some();
        assert!(is_kept(vec![replica("b", json!({}))]) && is_kept(vec![evicted("1970-01-01T00:20:00Z")]));
        assert!(!is_kept(vec![]) && !is_kept(vec![ready("b")]) && !is_kept(vec![evicted("1970-01-01T00:01:00Z")]));
        assert!(!is_kept(vec![unschedulable, evicted("1970-01-01T00:20:00Z")]));
        let starting = [replica("a", json!({})), replica("b", json!({}))];
        assert_eq!(awaited_dns_replica(&starting[0], &starting, NOW_MS), None);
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
