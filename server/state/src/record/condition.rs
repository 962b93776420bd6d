//! The observed status of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::condition::{ClusterCondition, ConditionStatus};
use serde::{Deserialize, Serialize};

use crate::limits;

/// What the leader last observed of a cluster's components.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterHealth {
    /// The probed conditions. Empty until the first observation.
    pub conditions: BTreeMap<ClusterCondition, Condition>,
    /// The version that each API server reports, by node name; empty for one that does not answer.
    pub api_server_versions: BTreeMap<String, String>,
}

/// One aspect of the health of a cluster or a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Condition {
    /// Whether it is healthy.
    pub status: ConditionStatus,
    /// One word in upper camel case, such as `QuorumLost`.
    pub reason: String,
    /// For people, as of the last transition. It may quote the cluster.
    pub message: String,
    /// The names of the first few nodes that cause an unhealthy status.
    pub nodes: BTreeSet<String>,
    /// When the status last changed, in milliseconds since 1970; 0 if that is not known.
    pub since_ms: u64,
}

impl Condition {
    /// Creates a condition that names no node. The message is clipped to the length that is stored.
    pub fn new(status: ConditionStatus, reason: &str, message: impl AsRef<str>) -> Self {
        let (reason, message) = (limits::clip_to(reason, limits::CLAIM_MAX), limits::clip(message.as_ref()));
        Self { status, reason, message, nodes: BTreeSet::new(), since_ms: 0 }
    }

    /// Names the nodes that cause it. Only the first [`limits::CONDITION_NODES_MAX`] are kept.
    #[must_use]
    pub fn on_nodes(self, nodes: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let names = nodes.into_iter().take(limits::CONDITION_NODES_MAX);
        Self { nodes: names.map(|name| limits::clip_to(name.as_ref(), limits::CLAIM_MAX)).collect(), ..self }
    }

    /// Returns whether `other` is no transition from this one. Messages are not compared, because
    /// they may differ at each observation.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        (self.status, &self.reason, &self.nodes) == (other.status, &other.reason, &other.nodes)
    }
}
