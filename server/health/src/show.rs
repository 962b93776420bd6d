//! Reads and formats API messages, for both the rules and the CLI. No result is escaped.

use muster_model::condition::{ClusterCondition, NodeCondition};
use muster_model::facts::CLUSTER_MEMBER;
use muster_proto::admin::v1::{Cluster, Condition, Node, Rollout, condition::Status, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;

/// Maximum number of names in a list of nodes. Any further nodes are only counted.
const NAMES_SHOWN: usize = 40;

/// Returns the cluster's name, or its ID if it has none.
pub fn cluster_name(cluster: &Cluster) -> String {
    cluster.spec.as_ref().map(|spec| &spec.name).filter(|name| !name.is_empty()).unwrap_or(&cluster.id).clone()
}

/// Returns the control plane endpoint that the cluster uses now, as `HOST:PORT`.
pub fn endpoint(cluster: &Cluster) -> String {
    let in_effect = cluster.configuration.as_ref().map(|it| &it.endpoint).filter(|it| !it.is_empty());
    in_effect.or_else(|| Some(&cluster.spec.as_ref()?.kubernetes.as_ref()?.endpoint)).cloned().unwrap_or_default()
}

/// Formats a condition as `DNSReady is False (NoEndpoints)`.
pub fn condition_summary(condition: &Condition) -> String {
    format!("{} is {} ({})", condition.r#type, condition.status().as_str_name(), condition.reason)
}

/// Checks whether the condition was observed to be unhealthy: `True` for `Drifted` and `DiskDegraded`,
/// and `False` for all other types.
pub fn is_failing(condition: &Condition) -> bool {
    let inverted: [&str; 2] = [ClusterCondition::Drifted.into(), NodeCondition::DiskDegraded.into()];
    let is_inverted = inverted.contains(&condition.r#type.as_str());
    condition.status() == if is_inverted { Status::True } else { Status::False }
}

/// Checks whether the condition is healthy or does not apply. `Unknown` is never healthy.
pub fn is_healthy(condition: &Condition) -> bool {
    condition.status() != Status::Unknown && !is_failing(condition)
}

/// Checks whether the condition only says that a rollout is in progress, which is not a problem.
pub fn is_rolling_out(condition: &Condition) -> bool {
    condition.r#type == <&str>::from(ClusterCondition::ConfigurationApplied) && condition.reason == "RollingOut"
}

/// Finds the condition of the given type.
pub fn find_condition(all: &[Condition], kind: impl Into<&'static str>) -> Option<&Condition> {
    let kind = kind.into();
    all.iter().find(|condition| condition.r#type == kind)
}

/// Returns the cluster's unhealthy conditions with their types, ordered so that causes come before
/// their effects.
pub(crate) fn unhealthy(cluster: &Cluster) -> impl Iterator<Item = (ClusterCondition, &Condition)> {
    cluster.conditions.iter().filter(|it| !is_healthy(it)).filter_map(|it| Some((it.r#type.parse().ok()?, it)))
}

/// Returns the cluster's rollout if one is in progress.
pub fn running_rollout(cluster: &Cluster) -> Option<&Rollout> {
    cluster.maintenance.as_ref()?.rollout.as_ref().filter(|rollout| rollout.ended.is_none())
}

/// Checks whether a rollout upgrades Kubernetes, rather than only changing the configuration.
pub fn is_upgrade(rollout: &Rollout) -> bool {
    !rollout.rotates_ca && (rollout.generation == 0 || rollout.from != rollout.to)
}

/// Returns the past participle for what a rollout does to a cluster: `upgraded` or `reconfigured`.
pub fn rollout_participle(rollout: &Rollout) -> &'static str {
    if is_upgrade(rollout) { "upgraded" } else { "reconfigured" }
}

/// Returns the current step of a machine's drain, reboot or update.
pub fn step(node: &Node) -> Step {
    node.maintenance.as_ref().map_or(Step::Idle, |maintenance| maintenance.step())
}

/// Returns the node's name, or its ID if it has no name yet.
pub fn label(node: &Node) -> &str {
    if node.name.is_empty() { &node.id } else { &node.name }
}

/// Returns the maintenance status message of a Ready machine.
pub fn in_maintenance(node: &Node) -> Option<&str> {
    Some(node.maintenance.as_ref()?.message.as_str()).filter(|it| !it.is_empty() && node.phase() == Phase::Ready)
}

/// Returns a node's status message without the suggested command at its end. The result is not
/// escaped for the terminal.
pub fn phase_reason(node: &Node) -> &str {
    let separator = match node.phase() {
        Phase::PendingApproval => ", ",
        Phase::Locked | Phase::Denied => "; ",
        _ => return in_maintenance(node).unwrap_or(&node.message),
    };
    match node.message.rsplit_once(separator) {
        Some((reason, last)) if last.contains(&format!("{}`", node.id)) || node.keys_contested => reason,
        _ => &node.message,
    }
}

/// Checks whether the node's removal has started and not finished.
pub fn is_being_removed(node: &Node) -> bool {
    node.maintenance.as_ref().is_some_and(|maintenance| !maintenance.removal_stage.is_empty())
}

/// Returns the message that the preflight check named `check` reported for `node`, if any. Returns
/// `None` if the node has started to join or to be adopted.
pub fn finding(node: &Node, check: &str) -> Option<String> {
    let report = node.preflight.as_deref().filter(|_| node.steps.is_empty())?;
    report.finding(check).map(ToString::to_string)
}

/// Checks whether the machine can be adopted: it reports that it is already running as the
/// Kubernetes Node for which it was approved.
pub fn is_adoptable(node: &Node) -> bool {
    finding(node, CLUSTER_MEMBER).is_some()
}

/// Formats the first `max` names and counts the rest, as in `a, b, c and 4 more`.
pub fn first_names<'a>(names: impl ExactSizeIterator<Item = &'a str>, max: usize) -> String {
    let more = names.len().saturating_sub(max);
    let shown = names.take(max).collect::<Vec<_>>().join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} more") }
}

/// Formats a duration in seconds with 1 or 2 units: `45s`, `5m`, `5m30s`, `3h20m`, `2d4h`, `30d`.
pub fn span(seconds: u64) -> String {
    let (minute, hour, day) = (60, 3600, 86_400);
    let pair = |large: u64, name: char, small: u64, small_name: char| match seconds % large / small {
        0 => format!("{}{name}", seconds / large),
        rest => format!("{}{name}{rest}{small_name}", seconds / large),
    };
    match seconds {
        s if s < 2 * minute => format!("{s}s"),
        s if s < 10 * minute => pair(minute, 'm', 1, 's'),
        s if s < 3 * hour => format!("{}m", s / minute),
        s if s < 8 * hour => pair(hour, 'h', minute, 'm'),
        s if s < 2 * day => format!("{}h", s / hour),
        s if s < 8 * day => pair(day, 'd', hour, 'h'),
        s => format!("{}d", s / day),
    }
}

/// Formats the names of `nodes` as `w1, w2`, followed by `and 7 more` if the list is long.
pub fn node_names<'a>(nodes: impl ExactSizeIterator<Item = &'a Node>) -> String {
    first_names(nodes.map(label), NAMES_SHOWN)
}
