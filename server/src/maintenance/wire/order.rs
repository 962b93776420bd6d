//! Renders a cluster's part in the order of clusters. Nothing here names another cluster or shows its state, because
//! the reader may be limited to this one.

use std::time::Duration;

use muster_model::{duration, enums::OsUpdates, maintenance::patch::Package, release::VersionNumbers};
use muster_proto::admin::v1::ClusterOrder;
use muster_state::{
    State,
    order::record::{Health, Soak},
    record::Cluster,
};

/// Renders the order of a cluster, or returns `None` if it neither follows nor is followed.
pub(super) fn render(state: &State, cluster: &Cluster, now_ms: u64) -> Option<ClusterOrder> {
    let (after, soak) = (cluster.spec.after.as_ref(), cluster.maintenance.soak.as_deref());
    if after.is_none() && soak.is_none() {
        return None;
    }
    let patched: Vec<_> = cluster.spec.pools.iter().filter(|pool| pool.os_updates != OsUpdates::None).collect();
    let overdue = if patched.is_empty() { Vec::new() } else { state.overdue_updates(cluster, now_ms) };
    let packages = overdue.iter().filter_map(|update| Package::parse(&update.package));
    let pools = patched.iter().filter(|_| !overdue.is_empty());
    Some(ClusterOrder {
        soak: soak.map(|soak| describe_soak(soak, now_ms)).unwrap_or_default(),
        selector: after.map(|after| after.clusters.as_str().to_owned()).unwrap_or_default(),
        matches_nothing: state.follows_nothing(cluster),
        overdue_updates: packages.map(|package| format!("{} {}", package.name, package.version)).collect(),
        patched_pools: pools.map(|pool| (pool.name.clone(), pool.os_updates.to_string())).collect(),
    })
}

/// Describes the soak time of the cluster's version as of its last observation, so that the text changes only with
/// the record.
fn describe_soak(soak: &Soak, now_ms: u64) -> String {
    let health = match soak.health_at(now_ms) {
        Health::Healthy => "counting",
        Health::InMaintenance => "not counting during maintenance",
        Health::Unknown => "not counting while the health is unknown",
        Health::Unhealthy => "starts again when the cluster is healthy",
    };
    let time = soak.versions.last().and_then(|last| {
        let time_ms = soak.version_time_ms(VersionNumbers::of(&last.version)?, soak.observed_ms)?;
        Some(format!("{} for {}; ", last.version, duration::format(Duration::from_secs(time_ms / 1000))))
    });
    format!("{}{health}", time.unwrap_or_default())
}

/// Describes what the cluster's upgrade waits for.
pub(super) fn describe_wait(state: &State, cluster: &Cluster) -> String {
    let blocker = state.order_blocker(cluster, state.now_ms);
    blocker.map_or_else(|| "waiting for the clusters in spec.after".to_owned(), |blocker| blocker.to_string())
}
