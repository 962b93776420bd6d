//! Derives the health and the version of a followed cluster from what its nodes and its API report.

use muster_model::{
    condition::{ClusterCondition, ConditionStatus},
    release::VersionNumbers,
};
use strum::VariantArray as _;

use super::record::{CONFIRMATION_INTERVAL_MS, Health, Soak};
use crate::{
    State,
    maintenance::record::{Cycle, Publication},
    record::{AddonPhase, Cluster, Node},
};

/// How long after Muster's own work the conditions may still show its outage, in milliseconds.
const SETTLING_MS: u64 = 60_000;

/// What a followed cluster shows now.
pub(super) struct Observation {
    pub(super) health: Health,
    /// The version of its oldest API server or kubelet, or `None` if one is unknown.
    pub(super) version: Option<String>,
}

impl Observation {
    /// Checks whether the record lacks this observation.
    pub(super) fn differs_from(&self, soak: &Soak) -> bool {
        self.health != soak.health || self.version.as_ref().is_some_and(|version| !soak.has_reached(version))
    }
}

/// Checks whether Muster is working on the node in a way that can make it or its components unready.
fn is_worked_on(node: &Node) -> bool {
    let is_joining = node.current_step().is_some() && node.failure.is_none();
    let restarts = node.open_jobs().any(|job| job.is_maintenance() || job.kind.lock().is_some());
    is_joining || restarts || node.maintenance.cycle.as_ref().is_some_and(Cycle::is_active)
}

fn has_failed_publication(cluster: &Cluster) -> bool {
    cluster.maintenance.running().is_some_and(|rollout| matches!(rollout.publication, Publication::Failed(_)))
}

/// Returns the version of the oldest API server or kubelet. `nodes` must have a node of each kubelet version.
fn oldest_version(cluster: &Cluster, nodes: &[&Node]) -> Option<String> {
    let health = &cluster.health;
    let of_nodes = nodes.iter().map(|node| node.preflight.as_ref().map_or("", |report| &report.kubelet_version));
    let unmanaged = health.outdated_unmanaged_node.iter().map(|(_, version)| version);
    let all = health.api_server_versions.values().chain(unmanaged).map(String::as_str).chain(of_nodes);
    // An unknown version sorts first.
    let oldest = all.min_by_key(|text| VersionNumbers::of(text))?;
    let version = VersionNumbers::of(oldest);
    (version.is_some() && nodes.iter().all(|node| node.runs_at_least(version))).then(|| oldest.to_owned())
}

/// Returns the health of a cluster in which nothing has failed, and Muster restarts nothing.
fn health_of_components(cluster: &Cluster, nodes: &[&Node]) -> Health {
    let probed = ClusterCondition::VARIANTS.iter().filter(|kind| kind.is_probed());
    let statuses: Vec<ConditionStatus> = probed.map(|kind| cluster.condition(*kind).status).collect();
    let addons = || cluster.addons.iter().map(|addon| cluster.addon_phase(addon));
    let is_unhealthy = statuses.contains(&ConditionStatus::False)
        || nodes.iter().any(|node| node.lacks_kubelet())
        || addons().any(|phase| matches!(phase, AddonPhase::Failed | AddonPhase::Degraded));
    let is_known = cluster.is_connected()
        && statuses.iter().all(|status| status.is_healthy())
        && nodes.iter().all(|node| node.counts_as_ready());
    if is_unhealthy {
        Health::Unhealthy
    } else if is_known {
        Health::Healthy
    } else {
        Health::Unknown
    }
}

impl State {
    /// Observes a followed cluster, whose record is `soak`. It reads only one of each kind of steady node.
    pub(super) fn soak_observation(&self, cluster: &Cluster, soak: &Soak, now_ms: u64) -> Observation {
        let mut nodes: Vec<&Node> = self.active_nodes_of(&cluster.id).collect();
        let has_failed = cluster.safety_pause().is_some()
            || has_failed_publication(cluster)
            || nodes.iter().any(|node| node.maintenance.failure.is_some());
        let is_in_maintenance = nodes.iter().copied().any(is_worked_on);
        nodes.retain(|node| node.has_joined() && !node.has_left());
        nodes.extend(self.steady_sample(&cluster.id, |_| 1));
        let version = oldest_version(cluster, &nodes);
        let is_settling = soak.health == Health::InMaintenance || now_ms < soak.maintained_ms + SETTLING_MS;
        let health = match health_of_components(cluster, &nodes) {
            _ if has_failed => Health::Unhealthy,
            _ if is_in_maintenance => Health::InMaintenance,
            Health::Unhealthy if is_settling => Health::Unknown,
            Health::Healthy if version.is_none() => Health::Unknown,
            health @ (Health::Healthy | Health::InMaintenance | Health::Unknown | Health::Unhealthy) => health,
        };
        Observation { health, version }
    }

    /// Checks whether the leader must update the cluster's [`Soak`]. It is `false` for a cluster that nobody follows.
    pub fn is_soak_outdated(&self, cluster: &Cluster, now_ms: u64) -> bool {
        cluster.maintenance.soak.as_deref().is_some_and(|soak| {
            soak.needs_confirmation(now_ms) || self.soak_observation(cluster, soak, now_ms).differs_from(soak)
        })
    }
}

impl Soak {
    /// Checks whether followers would soon stop trusting the record.
    pub(super) const fn needs_confirmation(&self, now_ms: u64) -> bool {
        self.health.allows_followers() && now_ms.saturating_sub(self.observed_ms) >= CONFIRMATION_INTERVAL_MS
    }
}
