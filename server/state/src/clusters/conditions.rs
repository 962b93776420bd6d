//! Derives the conditions of clusters and nodes from their records, and decides which conditions
//! block maintenance.

use muster_model::{
    claim,
    condition::{
        ClusterCondition,
        ConditionStatus::{False, NotApplicable, True, Unknown},
        NodeCondition,
    },
    facts::DISK_DEGRADED,
};
use strum::VariantArray as _;

use crate::{
    State,
    record::{Cluster, Condition, LinkCondition, Node},
};

/// The reason of a condition whose probe has no result yet.
pub(super) const NOT_OBSERVED: &str = "NotObserved";

impl Cluster {
    /// Returns the cluster's condition of the given kind, as last observed by the leader.
    pub fn condition(&self, kind: ClusterCondition) -> Condition {
        let of_link = self.link.as_ref().filter(|_| kind == ClusterCondition::ApiAccess).map(|link| {
            let status = if link.condition == LinkCondition::Connected { True } else { False };
            let condition = Condition::new(status, &format!("{:?}", link.condition), &link.message);
            Condition { since_ms: link.since_ms, ..condition }
        });
        of_link.or_else(|| self.health.conditions.get(&kind).cloned()).unwrap_or_else(not_observed)
    }

    /// Returns whether the leader can use the cluster's API.
    pub fn is_connected(&self) -> bool {
        self.link.as_ref().is_some_and(|link| link.condition == LinkCondition::Connected)
    }

    /// Returns the unhealthy cluster condition that blocks maintenance on the node `name`, if any.
    ///
    /// A node that causes such a condition is not blocked, because its maintenance may fix the
    /// problem. Unhealthy DNS counts only if the maintenance evicts Pods (`evicts`).
    pub fn blocking_condition(&self, name: &str, evicts: bool) -> Option<ClusterCondition> {
        let recorded = |kind: &ClusterCondition| self.health.conditions.get(kind);
        let is_named = |kind: ClusterCondition| recorded(&kind).is_some_and(|it| it.nodes.contains(name));
        let needs_dns = evicts && !is_named(ClusterCondition::DnsReady);
        let counts =
            |kind: ClusterCondition| kind.affects_control_plane() || (needs_dns && kind == ClusterCondition::DnsReady);
        let kinds = ClusterCondition::VARIANTS.iter().copied().filter(|kind| counts(*kind));
        let status = |kind: &ClusterCondition| recorded(kind).map_or(Unknown, |it| it.status);
        let bad = kinds.filter(|kind| !status(kind).is_healthy());
        let may_repair = bad.clone().any(is_named);
        bad.min_by_key(|kind| status(kind) != False).filter(|_| !may_repair)
    }
}

fn not_observed() -> Condition {
    Condition::new(Unknown, NOT_OBSERVED, "it has not been observed yet")
}

impl State {
    /// Returns a node's conditions. The list is empty until the node has joined. `generation` is
    /// the result of [`Cluster::generation_of`].
    pub fn node_conditions(&self, node: &Node, generation: u64) -> Vec<(NodeCondition, Condition)> {
        let cluster = node.placement().filter(|_| node.has_joined()).and_then(|it| self.clusters.get(&it.cluster));
        let Some(cluster) = cluster else { return Vec::new() };
        let mut all = vec![
            (NodeCondition::AgentConnected, agent_condition(node)),
            (NodeCondition::NodeReady, ready_condition(cluster, node)),
        ];
        if node.is_control_plane() {
            let name = node.label();
            let is_observed = cluster.health.api_server_versions.contains_key(&name);
            let api_server = condition_for_node(cluster, ClusterCondition::ApiServersReady, &name, is_observed);
            let has_member = self.member_of(node).is_some();
            let member = match self.may_run_etcd(cluster, node) {
                true => condition_for_node(cluster, ClusterCondition::EtcdMembersReady, &name, has_member),
                false => Condition::new(NotApplicable, "ExternalEtcd", "etcd runs on other machines"),
            };
            all.extend([
                (NodeCondition::StaticPodsReady, static_pods_condition(node)),
                (NodeCondition::ApiServerReady, api_server),
                (NodeCondition::EtcdMemberReady, member),
            ]);
        }
        all.push((NodeCondition::ConfigurationApplied, cluster.node_configuration_condition(generation)));
        all.extend(crate::configuration::node_drift_condition(node).map(|it| (NodeCondition::Drifted, it)));
        let degraded = node.preflight.as_ref().and_then(|report| report.finding(DISK_DEGRADED));
        all.extend(degraded.map(|it| (NodeCondition::DiskDegraded, Condition::new(True, "DiskMissing", &it.message))));
        all
    }
}

fn agent_condition(node: &Node) -> Condition {
    match (node.attached, node.disconnection()) {
        (Some(_), _) => Condition::new(True, "Connected", ""),
        (None, Some(disconnected)) => Condition {
            since_ms: disconnected.at_ms,
            ..Condition::new(False, "Disconnected", "the agent is not connected")
        },
        (None, None) => Condition::new(NotApplicable, "NotExpected", "no agent is expected to be connected"),
    }
}

fn ready_condition(cluster: &Cluster, node: &Node) -> Condition {
    if node.simulated && node.api.is_none() {
        return Condition::new(NotApplicable, "Simulated", "a simulated machine has no kubelet");
    }
    if !cluster.is_connected() {
        return Condition::new(Unknown, "APIUnavailable", "the cluster's API is not available");
    }
    let Some(seen) = &node.api else { return not_observed() };
    let condition = match &seen.node {
        Some(object) if object.ready => Condition::new(True, "Ready", ""),
        Some(object) => Condition::new(False, "NotReady", &object.message),
        None => Condition::new(False, "NodeMissing", "its Node was deleted"),
    };
    Condition { since_ms: seen.at_ms, ..condition }
}

fn static_pods_condition(node: &Node) -> Condition {
    let Some(report) = node.preflight.as_ref().filter(|_| node.attached.is_some()) else {
        return Condition::new(Unknown, "AgentDisconnected", "the agent is not connected");
    };
    let stopped = report.stopped_pods.iter().map(|pod| format!("{} is stopped", claim::word(pod)));
    let unready = report.unready_pods.iter().filter(|pod| !report.stopped_pods.contains(pod));
    let all: Vec<String> = stopped.chain(unready.map(|pod| format!("{} is not ready", claim::word(pod)))).collect();
    match (all.is_empty(), report.stopped_pods.is_empty()) {
        (true, _) => Condition::new(True, "Running", ""),
        (false, true) => Condition::new(False, "NotReady", all.join(", ")),
        (false, false) => Condition::new(False, "Stopped", all.join(", ")),
    }
}

/// Derives a condition of the control-plane node `name` from the cluster-wide condition of the same
/// kind.
fn condition_for_node(cluster: &Cluster, kind: ClusterCondition, name: &str, is_observed: bool) -> Condition {
    let whole = cluster.condition(kind);
    match whole.status {
        _ if whole.nodes.contains(name) => whole.on_nodes([name]),
        NotApplicable => whole,
        Unknown if whole.nodes.is_empty() => whole,
        True | False | Unknown if is_observed => Condition::new(True, "Ready", ""),
        True | False | Unknown => not_observed(),
    }
}
