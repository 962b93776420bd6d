//! Observations of a Node object, made by its agent or by the leader.

use serde::{Deserialize, Serialize};

/// An agent's observation of its own Node object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observation {
    /// Whether the Node exists.
    pub found: bool,
    /// Whether the Node's Ready condition is True.
    pub ready: bool,
    /// The reason and message of the Ready condition.
    pub message: String,
    /// The kubelet version in the Node's status.
    pub kubelet_version: String,
    /// The UID of the Node object.
    pub uid: String,
}

/// The fields of a Node object that Muster uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiNode {
    /// The UID of the Node object.
    pub uid: String,
    /// Whether the Node's Ready condition is True.
    pub ready: bool,
    /// The reason and message of the Ready condition.
    pub message: String,
    /// The kubelet version in the Node's status.
    pub kubelet_version: String,
}

/// The leader's timestamped observation of a Node object in the cluster's API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiObservation {
    /// The Node object, or `None` if the Node was deleted from the cluster.
    pub node: Option<ApiNode>,
    /// When the observation was recorded, in Unix milliseconds.
    pub at_ms: u64,
}
