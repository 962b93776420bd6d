//! Probes a cluster's components and records condition transitions.
//!
//! `api_servers` probes every API server and the endpoint, `components` checks the other components
//! through the Kubernetes API, `kubelets` and `sandboxes` check that nodes serve their Pods, and `etcd` evaluates the
//! observations of the etcd task. A healthy cluster produces no Raft log entries.

mod api_servers;
mod components;
mod etcd;
mod kubelets;
mod sandboxes;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use muster_model::condition::{
    ClusterCondition::{self, KubeletsReachable, PodSandboxesReady},
    ConditionStatus::{False, True, Unknown},
};
use muster_model::release::VersionNumbers;
use muster_state::{
    ClusterId, NodeName, State,
    command::RecordHealth,
    record::{ClusterHealth, Condition},
};
use parking_lot::Mutex;
use tokio::time::sleep;

pub(crate) use self::components::read_leases;
use self::{
    api_servers::{ApiServers, ReadyServer},
    components::Components,
    kubelets::Kubelets,
    sandboxes::Sandboxes,
};
use super::{etcd::Observed, nodes::Nodes, task::Shared};
use crate::{maintenance::cluster_version, store::Watch};

/// The minimum interval between probes, however often the cluster's record changes.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a condition must stay unhealthy before it is recorded. A single failure may
/// be a restart or an election.
const DEBOUNCE: Duration = Duration::from_secs(4);
/// The maximum number of node names or details listed in a condition's message.
const NAMED_MAX: usize = 3;

type Conditions = BTreeMap<ClusterCondition, Condition>;

/// Returns the interval between probes, which is shorter for an unhealthy cluster.
pub(crate) const fn interval(is_healthy: bool) -> Duration {
    Duration::from_secs(if is_healthy { 10 } else { 4 })
}

/// Waits until `interval` has passed or the cluster's record has changed.
pub(super) async fn wait_for_next_probe(interval: Duration, watch: &mut Watch) {
    sleep(MIN_INTERVAL).await;
    tokio::select! {
        () = sleep(interval.saturating_sub(MIN_INTERVAL)) => {}
        // A closed watch means that the server is stopping, which ends this task too.
        Ok(()) = watch.changed() => {}
    }
}

/// Probes one cluster until the future is dropped.
pub(super) async fn monitor(shared: &Shared) {
    let store = &shared.server.store;
    let (mut servers, mut components) = (ApiServers::default(), Components::default());
    let mut watch = store.watch_cluster_record(&shared.id);
    // The link usually connects within this time, so that the first probe can use it.
    let _ = tokio::time::timeout(MIN_INTERVAL, async {
        while shared.nodes.lock().current().is_none() {
            sleep(MIN_INTERVAL / 50).await;
        }
    })
    .await;
    let ready_servers = Mutex::new(Vec::new());
    let control_plane = async {
        loop {
            let pods = components.static_pods.clone();
            let (mut health, others) =
                tokio::join!(Box::pin(servers.probe(shared, &pods)), Box::pin(components.probe(shared)));
            *ready_servers.lock() = std::mem::take(&mut servers.ready);
            health.conditions.extend(others);
            let is_healthy = record(shared, health.conditions, Some(health.api_server_versions)).await;
            record_cluster_version(shared).await;
            wait_for_next_probe(interval(is_healthy), &mut watch).await;
        }
    };
    tokio::join!(Box::pin(control_plane), Box::pin(monitor_nodes(shared, &ready_servers)));
}

/// Probes the kubelets and the Pods' sandboxes. A silent kubelet must not delay the probes of the control plane.
async fn monitor_nodes(shared: &Shared, ready_servers: &Mutex<Vec<ReadyServer>>) {
    let (mut kubelets, mut sandboxes) = (Kubelets::default(), Sandboxes::default());
    loop {
        let (client, servers) = (shared.client.lock().clone(), ready_servers.lock().clone());
        let (reachable, starting) = match &client {
            Some(client) => tokio::join!(
                Box::pin(kubelets.probe(shared, client, &servers)),
                Box::pin(sandboxes.probe(shared, client))
            ),
            None => (api_unavailable(), api_unavailable()),
        };
        let is_known = reachable.status != Unknown;
        let is_healthy =
            record(shared, [(KubeletsReachable, reachable), (PodSandboxesReady, starting)].into(), None).await;
        // Without a client or an API server to ask, a round sends no request.
        let is_waiting = !is_known && (client.is_none() || servers.is_empty());
        // A round asks each API server, so more of them get fewer rounds.
        let rounds = if is_healthy { u32::try_from(servers.len()).unwrap_or(1).max(1) } else { 1 };
        sleep(if is_waiting { MIN_INTERVAL } else { interval(is_healthy) * rounds }).await;
    }
}

fn api_unavailable() -> Condition {
    Condition::new(Unknown, "APIUnavailable", "the cluster's API is not available")
}

/// Checks whether a node is expected to serve Pods now. Other conditions and problems cover the rest.
fn is_in_service(state: &State, cluster: &ClusterId, name: &str) -> bool {
    let node = NodeName::parse(name).ok().and_then(|name| state.node_named(cluster, &name));
    node.is_none_or(|node| {
        let is_adopting = !node.has_joined() && node.current_step().is_none();
        (node.has_joined() || is_adopting) && !node.is_restarted_by_muster() && node.maintenance.removal.is_none()
    })
}

/// Records the conditions derived from an etcd observation. Returns whether all of them are
/// healthy.
pub(super) async fn record_etcd(shared: &Shared, observed: &Observed) -> bool {
    let conditions = {
        let (quotas, nodes) = (shared.etcd_quotas.lock(), shared.nodes.lock());
        shared.server.store.read(|state| {
            let cluster = state.clusters.get(&shared.id)?;
            Some(etcd::conditions(state, cluster, observed, &quotas, nodes.current()))
        })
    };
    record(shared, conditions.unwrap_or_default(), None).await
}

/// Changes the cluster's True conditions to Unknown. Called when no Muster leader has probed the
/// cluster recently.
pub(super) async fn expire(shared: &Shared) {
    let store = &shared.server.store;
    let known = store.read(|state| Some(state.clusters.get(&shared.id)?.health.conditions.clone()));
    let observed = known.into_iter().flatten().filter(|(_, condition)| condition.status == True);
    let stale = || {
        Condition::new(
            Unknown,
            "Stale",
            "the last probe is outdated, because Muster had no leader for a \
        while",
        )
    };
    let conditions = observed.map(|(kind, _)| (kind, stale())).collect();
    propose(shared, ClusterHealth { conditions, ..ClusterHealth::default() }).await;
}

/// Checks whether a probe has ever found this condition to be True or False. A stale condition
/// counts, because it was True before.
fn was_observed(condition: &Condition) -> bool {
    matches!(condition.status, True | False) || condition.reason == "Stale"
}

/// Debounces unhealthy conditions.
#[derive(Default)]
pub(super) struct Recorder {
    /// The last observation of each unhealthy condition, and the time at which it became unhealthy.
    unhealthy: BTreeMap<ClusterCondition, (Condition, Instant)>,
}

impl Recorder {
    /// Checks whether the newly observed condition `new` may replace the `recorded` one. A healthy
    /// condition may do so immediately, and an unhealthy one only after it has persisted for
    /// `DEBOUNCE`.
    fn admits(&mut self, kind: ClusterCondition, new: &Condition, recorded: Option<&Condition>, now: Instant) -> bool {
        let last = self.unhealthy.remove(&kind);
        if new.status.is_healthy() {
            return true;
        }
        self.unhealthy.insert(kind, (new.clone(), last.as_ref().map_or(now, |(_, since)| *since)));
        last.is_some_and(|(last, since)| {
            // A crash loop reports a different reason at each probe, which must not flood the Raft
            // log.
            let is_settled = last.is_equivalent(new) || recorded.is_none_or(|it| it.status != new.status);
            is_settled && now.duration_since(since) >= DEBOUNCE
        })
    }
}

/// Records changes to the cluster's conditions and API server versions. Returns whether all
/// `observed` conditions are healthy. If `versions` is `None`, the recorded versions are kept.
async fn record(shared: &Shared, observed: Conditions, versions: Option<BTreeMap<String, String>>) -> bool {
    // Held until the commit, so that the probing tasks do not overwrite each other's versions.
    let mut recorder = shared.recorder.lock().await;
    let is_healthy = observed.values().all(|condition| condition.status.is_healthy());
    let known =
        shared.server.store.read(|state| Some(state.clusters.get(&shared.id)?.health.clone())).unwrap_or_default();
    let now = Instant::now();
    let admitted =
        observed.into_iter().filter(|(kind, new)| recorder.admits(*kind, new, known.conditions.get(kind), now));
    let conditions = admitted.collect();
    let api_server_versions = versions.unwrap_or(known.api_server_versions);
    let outdated_unmanaged_node = shared.nodes.lock().current().map_or(known.outdated_unmanaged_node, |nodes| {
        shared.server.store.read(|state| find_outdated_unmanaged_node(state, &shared.id, nodes, &api_server_versions))
    });
    propose(shared, ClusterHealth { conditions, api_server_versions, outdated_unmanaged_node }).await;
    is_healthy
}

/// Returns the name and kubelet version of the oldest Node that has neither joined through Muster
/// nor been adopted, if that kubelet is older than all API servers.
fn find_outdated_unmanaged_node(
    state: &State,
    cluster: &ClusterId,
    nodes: &Nodes,
    api_server_versions: &BTreeMap<String, String>,
) -> Option<(String, String)> {
    let running = api_server_versions.values().filter_map(|version| VersionNumbers::of(version)).min()?;
    let is_managed = |name: &str| {
        NodeName::parse(name).is_ok_and(|name| state.node_named(cluster, &name).is_some_and(|node| node.has_joined()))
    };
    let outdated = nodes.iter().filter_map(|(name, node)| {
        let version = VersionNumbers::of(&node.status.kubelet_version)?;
        (version < running && !is_managed(name)).then_some((version, name, &node.status.kubelet_version))
    });
    outdated.min().map(|(_, name, version)| (name.clone(), version.clone()))
}

async fn propose(shared: &Shared, health: ClusterHealth) {
    let (store, command) = (&shared.server.store, RecordHealth { cluster: shared.id.clone(), health });
    if store.read(|state| command.changes_state(state))
        && let Err(err) = store.propose(command).await
    {
        tracing::debug!(cluster = %shared.id, %err, "failed to record cluster conditions");
    }
}

/// Updates the Kubernetes version in the cluster's spec to match the oldest API server.
async fn record_cluster_version(shared: &Shared) {
    let kubelets: Option<BTreeMap<String, String>> = shared.nodes.lock().current().map(|nodes| {
        let planes = nodes.iter().filter(|(_, node)| node.is_control_plane);
        planes.map(|(name, node)| (name.clone(), node.status.kubelet_version.clone())).collect()
    });
    let store = &shared.server.store;
    let due = store.read(|state| cluster_version::follow(state, state.clusters.get(&shared.id)?, &kubelets?));
    if let Some(command) = due
        && let Err(err) = store.propose(command).await
    {
        tracing::debug!(cluster = %shared.id, %err, "failed to record the cluster version");
    }
}

/// Creates a False condition from `(node, description)` pairs, one for each affected node.
fn caused_by(reason: &str, details: &[(String, String)]) -> Condition {
    let texts: Vec<&str> = details.iter().map(|(_, text)| text.as_str()).collect();
    let nodes = details.iter().map(|(node, _)| node).filter(|node| !node.is_empty());
    Condition::new(False, reason, join_truncated(&texts, "; ")).on_nodes(nodes)
}

/// Joins the first `NAMED_MAX` texts and appends "and N more" for the rest.
fn join_truncated(texts: &[&str], separator: &str) -> String {
    let shown = texts[..texts.len().min(NAMED_MAX)].join(separator);
    if texts.len() > NAMED_MAX { format!("{shown} and {} more", texts.len() - NAMED_MAX) } else { shown }
}

#[cfg(test)]
mod tests;
