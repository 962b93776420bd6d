//! The input and result of one round of cordons and evictions. See docs/clusters/drain-reboot.md.

use serde::{Deserialize, Serialize};

/// The annotation that marks a Node as cordoned by Muster. Muster uncordons only Nodes that have
/// it.
pub const CORDONED_BY: &str = "muster/cordoned";

/// The name of the preflight check that reports that a package update requires a reboot. The check
/// is only a warning.
pub const REBOOT_REQUIRED: &str = "RebootRequired";

/// A request to cordon Nodes and try once to evict their Pods, which takes a few seconds at most.
/// Muster's leader repeats the request until all Pods are evicted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drain {
    /// The Nodes to cordon and drain.
    pub drain: Vec<DrainedNode>,
    /// The names of the Nodes to uncordon, provided that Muster cordoned them.
    pub uncordon: Vec<String>,
}

/// A Node to drain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DrainedNode {
    /// The Node's name.
    pub name: String,
    /// The human-readable reason stored in [`CORDONED_BY`], such as `upgrade to v1.34.3`.
    pub why: String,
    /// Whether to also evict Pods that have no controller. Such Pods are not recreated.
    pub force: bool,
}

/// The result of one [`Drain`] request, which cordons Nodes and tries once to evict their Pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drained {
    /// One entry for each Node in [`Drain::drain`].
    pub nodes: Vec<PodsLeft>,
    /// The Nodes in [`Drain::uncordon`] that no longer have a cordon set by Muster.
    pub uncordoned: Vec<String>,
    /// The Nodes in `uncordoned` that remain unschedulable because someone other than Muster
    /// cordoned them.
    pub still_cordoned: Vec<String>,
    /// The names of all Nodes in the cluster that are not Ready.
    pub not_ready: Vec<String>,
    /// The names of all Nodes in the cluster that were cordoned by someone other than Muster.
    pub cordoned_by_others: Vec<String>,
}

/// The Pods that remain on a draining Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PodsLeft {
    /// The Node's name.
    pub node: String,
    /// The number of Pods still to be evicted, excluding DaemonSet and static Pods. 0 means that
    /// the Node is drained.
    pub pods: u32,
    /// A message naming the first remaining Pod, why it remains, and its PodDisruptionBudget. Empty
    /// if no Pod remains.
    pub waits_for: String,
}
