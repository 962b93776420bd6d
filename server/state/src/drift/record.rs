//! The timestamps of drift checks, which verify that the settings that Muster manages are still in
//! place.

use serde::{Deserialize, Serialize};

/// The timestamps of one kind of drift check, in Unix milliseconds. 0 means never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DriftCheck {
    /// When a change that requires a new drift check last occurred, in Unix milliseconds.
    pub changed_ms: u64,
    /// When the last successful check started.
    pub checked_ms: u64,
}

impl DriftCheck {
    /// Checks whether a new drift check is needed, because something changed after the last
    /// successful one started.
    pub fn is_outdated(&self) -> bool {
        self.changed_ms != 0 && self.changed_ms >= self.checked_ms
    }
}

/// The drift check state of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterDrift {
    /// The timestamps of the drift check for role bindings and add-ons. The check is triggered when
    /// a control-plane node reports a new version.
    pub settings: DriftCheck,
    /// When one of the cluster's API servers last reported a new version, in Unix milliseconds. 0
    /// means never.
    pub upgraded_ms: u64,
    /// Whether Muster changed the spec's Kubernetes version to match the control-plane nodes. If
    /// so, a user's cluster file may still have the old version.
    pub has_followed: bool,
}

/// The drift check state of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeDrift {
    /// The timestamps of the drift check for the node's kubeconfigs. `changed_ms` is when the node
    /// last reported a new version or a lost CA, and also triggers a check of its labels.
    pub settings: DriftCheck,
    /// When the last check of the Node's labels and taints started, in Unix milliseconds. 0 means
    /// never.
    pub labels_ms: u64,
}
