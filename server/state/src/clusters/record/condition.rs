//! The observed status of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::condition::{CRASH_LOOPING, ClusterCondition, ConditionStatus};
use serde::{Deserialize, Serialize};

use crate::limits;

/// The health of a cluster's components, as last observed by the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterHealth {
    /// The probed conditions. Empty until the first observation.
    pub conditions: BTreeMap<ClusterCondition, Condition>,
    /// The version that each API server reports, by node name. The version is empty for an
    /// unreachable server.
    pub api_server_versions: BTreeMap<String, String>,
    /// The name and kubelet version of the oldest Node that Muster does not manage, if that kubelet
    /// is older than the API servers.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub outdated_unmanaged_node: Option<(String, String)>,
}

/// One aspect of the health of a cluster or a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Condition {
    /// The status of the condition.
    pub status: ConditionStatus,
    /// A machine-readable reason in upper camel case, such as `QuorumLost`.
    pub reason: String,
    /// A human-readable message, set when the condition last changed. It may contain text from the
    /// cluster.
    pub message: String,
    /// The names of the first few nodes that cause an unhealthy status.
    pub nodes: BTreeSet<String>,
    /// When the status last changed, in Unix milliseconds. 0 if unknown.
    pub since_ms: u64,
}

impl Condition {
    /// Creates a condition that names no node. The message is truncated to the storage limit.
    pub fn new(status: ConditionStatus, reason: &str, message: impl AsRef<str>) -> Self {
        let (reason, message) = (limits::clip_to(reason, limits::CLAIM_MAX), limits::clip(message.as_ref()));
        Self { status, reason, message, nodes: BTreeSet::new(), since_ms: 0 }
    }

    /// Sets the nodes that cause the condition. Only the first [`limits::CONDITION_NODES_MAX`] are
    /// kept.
    #[must_use]
    pub fn on_nodes(self, nodes: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let names = nodes.into_iter().take(limits::CONDITION_NODES_MAX);
        Self { nodes: names.map(|name| limits::clip_to(name.as_ref(), limits::CLAIM_MAX)).collect(), ..self }
    }

    /// Checks whether `other` has the same status, reason and nodes. Messages may differ between
    /// observations, and count only if just one of them reports a crash loop, which has the cause.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        (self.status, &self.reason, &self.nodes) == (other.status, &other.reason, &other.nodes)
            && self.message.contains(CRASH_LOOPING) == other.message.contains(CRASH_LOOPING)
    }
}
