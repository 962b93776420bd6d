//! When Muster last checked that what it has set is still so.

use serde::{Deserialize, Serialize};

/// The times of one kind of check, in milliseconds since 1970; 0: never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Checked {
    /// When something last happened that calls for a check.
    pub changed_ms: u64,
    /// When the last check that succeeded was begun.
    pub checked_ms: u64,
}

impl Checked {
    /// Something has happened that no check has seen.
    pub fn is_outdated(&self) -> bool {
        self.changed_ms != 0 && self.changed_ms >= self.checked_ms
    }
}

/// The checks of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterUpkeep {
    /// Of bindings and add-ons. A control plane that says another version calls for one.
    pub settings: Checked,
    /// When one of its API servers last said another version; 0: never.
    pub upgraded_ms: u64,
    /// The version in the spec has followed the control planes, so a cluster file may lag behind.
    pub has_followed: bool,
}

/// The checks of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeUpkeep {
    /// Of patches and kubeconfigs. Another version calls for one.
    pub settings: Checked,
    /// When the last check of its Node's labels and taints was begun; 0: never.
    pub labels_ms: u64,
}
