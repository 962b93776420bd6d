//! Reports an order of clusters that holds back versions for good.

use muster_model::enums::OsUpdates;
use muster_proto::admin::v1::{Cluster, ClusterOrder};
use muster_proto::fix;

use crate::show::{self, cluster_name};
use crate::{Kind, Problem, Severity, truncated_list};

/// Returns the problems of the cluster's `after`.
pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let Some(order) = cluster.maintenance.as_ref().and_then(|it| it.order.as_ref()) else { return Vec::new() };
    unmatched_selector(cluster, order).into_iter().chain(withheld_updates(cluster, order)).collect()
}

/// Returns a problem if the selector matches no cluster. It is a notice until an upgrade waits.
fn unmatched_selector(cluster: &Cluster, order: &ClusterOrder) -> Option<Problem> {
    if !order.matches_nothing {
        return None;
    }
    let name = cluster_name(cluster);
    let what = format!("{name} follows the clusters {}, but no cluster has such labels", order.selector);
    let reason = "its upgrades wait, and its automatic patches install nothing";
    let fix = fix!["correct spec.after, or the labels of another cluster" => "muster cluster apply -f FILE"];
    let is_upgrading = show::running_rollout(cluster).is_some_and(show::is_upgrade);
    let severity = if is_upgrading { Severity::Broken } else { Severity::Notice };
    Some(Problem { severity: severity.into(), ..Problem::new(Kind::MaintenanceWaiting, &name, &what, reason, fix) })
}

fn withheld_updates(cluster: &Cluster, order: &ClusterOrder) -> Option<Problem> {
    if order.overdue_updates.is_empty() {
        return None;
    }
    let (name, selector) = (cluster_name(cluster), &order.selector);
    let what = format!("updates have been withheld from {name} for twice the soak time");
    let updates = truncated_list(order.overdue_updates.iter().map(String::as_str));
    let reason = format!("the clusters {selector} have not soaked {updates}");
    let mut fix = fix!["patch those clusters, and keep them healthy"];
    for (pool, updates) in &order.patched_pools {
        let option = if updates == OsUpdates::Security.word() { " --security" } else { "" };
        fix.extend(fix!["to install the updates now" => "muster node patch --cluster {name} --pool {pool}{option}"]);
    }
    Some(Problem::new(Kind::UpdatesWithheld, &name, &what, &reason, fix))
}
