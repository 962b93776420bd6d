//! Conditions of clusters and nodes.

use jiff::Timestamp;
use muster_cluster::condition::ClusterCondition;
use muster_proto::admin::v1::{Cluster, Condition, condition::Status};

use crate::console::{Table, age, plain};
use crate::show::Fields;

/// Checks whether the condition was observed to be unhealthy: `True` for `Drifted`, and `False` for
/// all other types.
pub(crate) fn is_failing(condition: &Condition) -> bool {
    let is_inverted = condition.r#type == <&str>::from(ClusterCondition::Drifted);
    condition.status() == if is_inverted { Status::True } else { Status::False }
}

/// Checks whether the condition is healthy or does not apply. `Unknown` is never healthy.
pub(crate) fn is_healthy(condition: &Condition) -> bool {
    condition.status() != Status::Unknown && !is_failing(condition)
}

/// Checks whether the condition only says that a rollout is in progress, which is not a problem.
pub(crate) fn is_rolling_out(condition: &Condition) -> bool {
    condition.r#type == <&str>::from(ClusterCondition::ConfigurationApplied) && condition.reason == "RollingOut"
}

/// Finds the condition of the given type.
pub(crate) fn find_condition(all: &[Condition], kind: impl Into<&'static str>) -> Option<&Condition> {
    let kind = kind.into();
    all.iter().find(|condition| condition.r#type == kind)
}

/// Returns the cluster's unhealthy conditions with their types, ordered so that causes come before
/// their effects.
pub(crate) fn unhealthy(cluster: &Cluster) -> impl Iterator<Item = (ClusterCondition, &Condition)> {
    cluster.conditions.iter().filter(|it| !is_healthy(it)).filter_map(|it| Some((it.r#type.parse().ok()?, it)))
}

/// Formats a condition as `DNSReady is False (NoEndpoints)`, safe for a terminal.
pub(crate) fn condition_summary(condition: &Condition) -> String {
    plain(&format!("{} is {} ({})", condition.r#type, condition.status().as_str_name(), condition.reason))
}

/// Summarizes a cluster's conditions as `Healthy`, or as the first unhealthy condition, such as
/// `EtcdQuorum=False`. Returns an empty string if there are no conditions yet.
pub(crate) fn health(cluster: &Cluster) -> String {
    let unhealthy = cluster.conditions.iter().filter(|it| !is_healthy(it));
    match unhealthy.min_by_key(|it| (is_rolling_out(it), !is_failing(it))) {
        Some(first) => plain(&format!("{}={}", first.r#type, first.status().as_str_name())),
        None if cluster.conditions.is_empty() => String::new(),
        None => "Healthy".to_owned(),
    }
}

/// Adds a table of the status conditions in `all` to `fields`. Does nothing if `all` is empty.
pub(crate) fn add_conditions(fields: &mut Fields, all: &[Condition], now: Timestamp) {
    let mut table = Table::new(["TYPE", "STATUS", "REASON", "AGE", "NODES", "MESSAGE"]);
    for it in all {
        let (status, age) = (it.status().as_str_name().to_owned(), age(it.last_transition_time.as_ref(), now));
        table.row([it.r#type.clone(), status, it.reason.clone(), age, it.nodes.join(","), it.message.clone()]);
    }
    fields.table("Conditions", &table);
}
