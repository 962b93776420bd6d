//! Conditions of clusters and nodes.

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, Condition};

use crate::console::{Table, age, plain};
use crate::show::{Fields, is_failing, is_healthy, is_rolling_out};

/// Formats a condition as `DNSReady is False (NoEndpoints)`, safe for a terminal.
pub(crate) fn condition_summary(condition: &Condition) -> String {
    plain(&muster_health::show::condition_summary(condition))
}

/// Summarizes a cluster's conditions as `Healthy`, or as the first unhealthy condition, such as
/// `EtcdQuorum=False`. Returns an empty string if there are no conditions yet.
pub fn health(cluster: &Cluster) -> String {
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
